/**
 * Defines the rows of a run and its eight regions. The boundaries fall among the accounts, among the recorded rows, and
 * just after one of those.
 */
const numbered = (prefix: string, count: number): readonly string[] =>
  Array.from({ length: count }, (_, i) => prefix + String(i).padStart(4, '0'));

export const ACCOUNTS = numbered('kbank', 64);
export const ROWS = numbered('kt', 8000);

/** The split keys, in ascending order. */
export const CUTS = ['kbank0020', 'kbank0040', 'kt', 'kt2000', 'kt4000.15', 'kt5600', 'kt6800'] as const;

/** Returns the index of a key's region, starting at 0. */
export const regionOf = (key: string): number => CUTS.filter((cut) => cut <= key).length;
