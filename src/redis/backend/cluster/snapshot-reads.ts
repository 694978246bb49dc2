/**
 * What was read of the cluster as of one moment, and what a body has asked for and did not find here: then MISSING is thrown
 * through it, what it wants is fetched, and it runs again.
 */
import type { KeyCounts, StoredValue } from '../../backend.js';
import type { ReadMoment } from '../../../rpc/messages/calls.js';

/** Thrown by a view. It has no stack worth having: one for all. */
export const MISSING = new Error('not read yet');

/** Live keys from a place on, without the empty key. */
export interface KeyRun {
  readonly keys: Uint8Array[];
  isEnd: boolean;
}

export interface RunStart {
  readonly db: number;
  /** undefined: from the first key on. */
  readonly after: Uint8Array | undefined;
}

/** Names (`watchName`) stand for keys. */
export class MomentReads {
  /** The leader's time, wall milliseconds; 0: unknown. */
  nowMs: number;
  readonly rows: Map<string, StoredValue | undefined>;
  /** By their database and the key that they come after. */
  readonly runs: Map<string, KeyRun>;
  /** By database. */
  readonly counts: Map<number, KeyCounts>;
  /** A key by chance, by database; undefined when it has none. */
  readonly drawn: Map<number, Uint8Array | undefined>;
  /** How the rows of new collections begin: nothing is stored there. */
  readonly unused: Set<string>;
  /** Of values. */
  bytes: number;
  /** True once a store has answered one of these reads. */
  hasAnswer: boolean;
  readonly #onMoment: () => void;
  #at: ReadMoment | undefined;

  /** `onMoment` is called when the moment is known. */
  constructor(nowMs: number, onMoment: () => void) {
    this.#onMoment = onMoment;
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

  /** undefined: nothing was read yet. */
  get at(): ReadMoment | undefined {
    return this.#at;
  }

  /** The moment of the first answer. */
  begin(at: ReadMoment, nowMs: number): void {
    this.#at = at;
    this.nowMs = nowMs;
    this.#onMoment();
  }
}

export class Wants {
  /** By name. */
  readonly keys: Map<string, Uint8Array>;
  /** Runs that have to be longer, by their names. */
  readonly runs: Map<string, RunStart>;
  hasTime: boolean;
  /** Databases. */
  readonly counts: Set<number>;
  /** Of who wants a key by chance, by database. */
  readonly draws: Map<number, () => number>;

  constructor() {
    this.keys = new Map();
    this.runs = new Map();
    this.hasTime = false;
    this.counts = new Set();
    this.draws = new Map();
  }
}
