/** Generates a random cluster id, which distinguishes the workdirs of one cluster from those of another. */
export function newClusterId(random: { u32(): number }): string {
  const word = (): string => random.u32().toString(16).padStart(8, '0');
  return word() + word();
}
