/** A table as the cache knows it. `slots` belongs to the cache between attach and drop. */
export class CachedTable {
  /** Slot of each block, -1 when it is not cached. */
  slots: Int32Array = new Int32Array(0);
  /** 0 for tables of L0, 1 for the other levels; for metrics. */
  levelClass: number;
  /** The cache's number for it, -1 when not attached. */
  id = -1;
  /** True if the table's blocks hold pointers to values of many times their own size. */
  readonly isDense: boolean;
  /** True while the table is resident (residency.ts). The cache then treats its blocks like those of a dense table. */
  isResident = false;

  constructor(levelClass: number, isDense = false) {
    this.levelClass = levelClass;
    this.isDense = isDense;
  }
}
