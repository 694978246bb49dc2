/** As engine/digest/row-digest.ts has them. */
export interface DigestTotals {
  readonly low: number;
  readonly high: number;
  readonly rows: number;
  readonly bytes: number;
  readonly maxVersion: number;
}
