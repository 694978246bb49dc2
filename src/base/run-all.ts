/**
 * Runs all steps in order, even if some fail, as cleanup code needs. Afterwards it rethrows a single error as it is,
 * and several errors as an AggregateError with `message`, which has the code of the first error as its `code`.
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
  if (errors.length === 0) return;
  const { code = 'NOKV_INTERNAL' } = (errors[0] ?? {}) as { readonly code?: unknown };
  throw Object.assign(new AggregateError(errors, message), { code });
}
