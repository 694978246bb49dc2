/** What tells the disks of one cluster from those of another: drawn for each. */
export function newClusterId(random: { u32(): number }): string {
  const word = (): string => random.u32().toString(16).padStart(8, '0');
  return word() + word();
}
