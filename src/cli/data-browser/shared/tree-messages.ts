/** What the server tells the page about the storage of a workdir. */

/**
 * A half-open range of keys, as the indexes of its bounds in `Tree.positions`. Two ranges overlap exactly if their
 * indexes do.
 */
export interface Span {
  readonly lower: number;
  readonly upper: number;
}

/** A table in one level. A table that has moved to another level appears twice. */
export interface TreeTable extends Span {
  readonly number: number;
  readonly level: number;
  /** The indexes of the edits that added the table to the level, and removed it. */
  readonly added: number;
  readonly removed?: number | undefined;
  /** The size of the file, and of the table's values in the value log. */
  readonly bytes: number;
  /** The part of `bytes` that lies in the value log. */
  readonly valueBytes: number;
  readonly entries: number;
  readonly deletes: number;
  readonly rangeDeletes: number;
  readonly maxSeq: number;
  /** Says why the file of a current table is unusable. */
  readonly fault?: string | undefined;
}

export interface TreeEdit {
  readonly timeMs: number;
  readonly reason: string;
  /** Says in sentences which logs and segments of the value log the edit has begun, sealed or removed. */
  readonly logs: string;
}

/** The keys of a region in one column family. */
export interface TreeRegion extends Span {
  readonly id: number;
}

export interface Damage {
  /** One line for each corrupt or missing file. */
  readonly faults: readonly string[];
  /** The hint that the commands print for these faults. It is empty if there are none. */
  readonly advice: string;
}

/** The history of the levels, since the manifest was created or last rewritten. */
export interface Tree extends Damage {
  /** The name of the manifest's file. */
  readonly manifest: string;
  /**
   * The first edit is the state with which the manifest began. There is none if the start of the manifest is corrupt.
   */
  readonly edits: readonly TreeEdit[];
  /** Ordered by their lower bounds. */
  readonly tables: readonly TreeTable[];
  /** The current regions of a store, ordered by their lower bounds. */
  readonly regions: readonly TreeRegion[];
  /** Says why the regions of a store could not be read. */
  readonly regionsFault?: string | undefined;
  /** The position of each bound on the key axis, ascending from 0 to 1, and its key. */
  readonly positions: readonly number[];
  readonly keys: readonly string[];
  /** True if corruption hides the later edits. */
  readonly isCutShort: boolean;
}

/** What `sst inspect` knows. */
export interface TableDetail extends Damage {
  readonly name: string;
  /** Pairs of a label and a text. */
  readonly facts: readonly (readonly [string, string])[];
  /** True if the database no longer has the table, so that only the facts in the manifest are known. */
  readonly isRemoved: boolean;
}

export interface TableCheck extends Damage {
  /** The number of tables that were read. */
  readonly tables: number;
  /** The first fault of each damaged table, by its number. */
  readonly damaged: Readonly<Record<number, string>>;
}

export interface Segment {
  readonly name: string;
  readonly bucket: number;
  readonly bytes: number;
  readonly liveBytes: number;
  readonly garbageBytes: number;
  /** From 0 to 1. */
  readonly garbageShare: number;
  readonly verdict: string;
}

/** What `vlog` knows. */
export interface ValueLog {
  readonly segments: readonly Segment[];
  /** The meaning of each verdict that a segment has. */
  readonly verdicts: readonly (readonly [string, string])[];
  /** Says what the garbage leaves out, or why there are no segments. */
  readonly remark: string | undefined;
  readonly faults: readonly string[];
}
