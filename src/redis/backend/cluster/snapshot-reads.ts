/**
 * The data that a batch has fetched at one snapshot (SnapshotReads), and the data that its command closures still need (Wants). A
 * closure that needs something else is aborted with MISSING, and runs again after the fetch.
 */
import type { KeyCounts, StoredValue } from '../../backend.js';
import type { ReadSnapshot } from '../../../rpc/messages/kv.js';

/** A view throws this to abort a closure. One shared instance avoids the cost of capturing a stack trace. */
export const MISSING = new Error('not read yet');

/** Consecutive live keys of a database, without the empty key. `isEnd` is true if the database has no further keys. */
export interface KeyRun {
  readonly keys: Uint8Array[];
  isEnd: boolean;
}

export interface RunStart {
  readonly db: number;
  /** The run starts after this key, or at the first key if it is undefined. */
  readonly after: Uint8Array | undefined;
}

/** The fetched data. Rows are indexed by key name (`watchName`), and an undefined value means that the row is absent. */
export class SnapshotReads {
  /** The leader's wall time in milliseconds, or 0 if it is not known yet. */
  nowMs: number;
  readonly rows: Map<string, StoredValue | undefined>;
  /** The key runs, by their database and the key after which they start. */
  readonly runs: Map<string, KeyRun>;
  /** The key counts, by database. */
  readonly counts: Map<number, KeyCounts>;
  /** A random key for each database, or undefined for an empty database. */
  readonly drawn: Map<number, Uint8Array | undefined>;
  /** The row prefixes of newly created collections. Nothing is stored under them, so their rows need no fetch. */
  readonly unused: Set<string>;
  /** The total size of the fetched values. */
  bytes: number;
  /** True once a store has answered one of these reads. */
  hasAnswer: boolean;
  readonly #onSnapshot: () => void;
  #at: ReadSnapshot | undefined;

  /** `onSnapshot` is called once the snapshot is fixed. */
  constructor(nowMs: number, onSnapshot: () => void) {
    this.#onSnapshot = onSnapshot;
    this.#at = undefined;
    this.nowMs = nowMs;
    this.rows = new Map();
    this.runs = new Map();
    this.counts = new Map();
    this.drawn = new Map();
    this.unused = new Set();
    this.bytes = 0;
    this.hasAnswer = false;
  }

  /** The snapshot, or undefined before the first fetch. */
  get at(): ReadSnapshot | undefined {
    return this.#at;
  }

  /** Fixes the snapshot and the current time of these reads. */
  begin(at: ReadSnapshot, nowMs: number): void {
    this.#at = at;
    this.nowMs = nowMs;
    this.#onSnapshot();
  }
}

/** The data to fetch before the closures run again. */
export class Wants {
  /** The rows, by key name. */
  readonly keys: Map<string, Uint8Array>;
  /** The key runs that must be extended, by run name. */
  readonly runs: Map<string, RunStart>;
  hasTime: boolean;
  /** The databases whose keys must be counted. */
  readonly counts: Set<number>;
  /** The databases from which a random key is needed, each with the random source of the command. */
  readonly draws: Map<number, () => number>;

  constructor() {
    this.keys = new Map();
    this.runs = new Map();
    this.hasTime = false;
    this.counts = new Set();
    this.draws = new Map();
  }
}
