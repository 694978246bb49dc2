/**
 * Runs all steps in order, even if some fail, as cleanup code needs. Afterwards it rethrows a single error as it is, and several
 * errors as an AggregateError with `message`.
 */
export async function runAll(
  message: string,
  steps: readonly (() => Promise<void> | void | undefined)[],
): Promise<void> {
  const errors: unknown[] = [];
  for (const step of steps) {
    try {
      await step();
    } catch (error) {
      errors.push(error);
    }
  }
  if (errors.length === 1) throw errors[0];
  if (errors.length > 1) throw new AggregateError(errors, message);
}
