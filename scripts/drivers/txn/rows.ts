/** The rows that a run uses, and where its eight regions begin: among the accounts, among the recorded rows, and behind one of these. */
const numbered = (prefix: string, count: number): readonly string[] =>
  Array.from({ length: count }, (_, i) => prefix + String(i).padStart(4, '0'));

export const ACCOUNTS = numbered('kbank', 64);
export const ROWS = numbered('kt', 8000);

/** First keys of all regions but the first, ascending. */
export const CUTS = [
  'kbank0020',
  'kbank0040',
  'kt',
  'kt2000',
  'kt4000.15',
  'kt5600',
  'kt6800',
] as const;

/** From 0. */
export const regionOf = (key: string): number => CUTS.filter((cut) => cut <= key).length;
