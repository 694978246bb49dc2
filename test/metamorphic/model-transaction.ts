/**
 * A simple model of a transaction. It overlays the transaction's writes on a snapshot of the model, records everything
 * that the transaction reads, and decides whether a later write by another caller prevents the commit.
 */

import type { Isolation } from '../../src/engine/txn/transaction.js';
import type {
  Model,
  ModelFamily,
  ModelPut,
  ModelRange,
  ModelRow,
  ModelSnapshot,
  ModelWrite,
} from '../support/model.js';
import { ModelIterator } from './model-iterator.js';
import type { Move } from './program.js';

/** The range [start, end) of a family. An undefined `end` means no bound. */
export interface ModelSpan {
  readonly family: ModelFamily;
  readonly start: string;
  readonly end: string | undefined;
}

/** The outcome is 'either' if the database may count a neighbouring key as part of the read set. */
export type Forecast = 'commit' | 'conflict' | 'either';

type Point = Exclude<ModelWrite, { type: 'deleteRange' }>;

/** The transaction's writes. The object is immutable, so a savepoint is simply an earlier instance. */
interface OwnWrites {
  readonly points: ReadonlyMap<string, Point>;
  readonly ranges: readonly (ModelSpan & { readonly version: number })[];
}

/** Sorts after every key. */
const BEHIND_ALL = '\xff'.repeat(65_536);

const NOTHING: OwnWrites = { points: new Map(), ranges: [] };

export interface ModelTransactionOptions {
  readonly isolation: Isolation;
  readonly isReadOnly: boolean;
  readonly detectsConflicts: boolean;
}

export class ModelTransaction {
  readonly snapshot: ModelSnapshot;
  readonly options: ModelTransactionOptions;
  iterator: ModelTransactionIterator | undefined;
  readonly #model: Model;
  #own: OwnWrites;
  readonly #savepoints: OwnWrites[];
  /** The ranges that must be unchanged at commit. Empty if only writes are validated. */
  readonly #reads: ModelSpan[];

  constructor(model: Model, snapshot: ModelSnapshot, options: ModelTransactionOptions) {
    this.#model = model;
    this.snapshot = snapshot;
    this.options = options;
    this.iterator = undefined;
    this.#own = NOTHING;
    this.#savepoints = [];
    this.#reads = [];
  }

  write(write: ModelWrite): void {
    const { points, ranges } = this.#own;
    const changed = new Map(points);
    if (write.type !== 'deleteRange') {
      changed.set(pointName(write.family, write.key), write);
      this.#own = { points: changed, ranges };
      return;
    }
    const { family, start, end, version } = write;
    const range = { family, start, end, version };
    for (const [name, point] of points) if (holds(range, point)) changed.delete(name);
    this.#own = { points: changed, ranges: [...ranges, range] };
  }

  get(family: ModelFamily, key: string): string | undefined {
    const own = this.#ownValue(family, key);
    if (own !== undefined) return own.value;
    this.noteRead({ family, start: key, end: `${key}\0` });
    return this.#model.get(key, { family, snapshot: this.snapshot });
  }

  /** Returns all rows of a range in ascending order, without recording a read. */
  rows(family: ModelFamily, range: ModelRange): ModelRow[] {
    const { snapshot } = this;
    const isCovered = ({ key }: ModelRow): boolean => this.#ownValue(family, key) !== undefined;
    const rows = this.#model.scan({ family, snapshot, ...range }).filter((row) => !isCovered(row));
    for (const point of this.#own.points.values()) {
      if (point.family !== family || !isWithin(point.key, range)) continue;
      const value = this.#shownValue(point);
      if (value !== undefined) rows.push({ key: point.key, value });
    }
    return rows.sort((a, b) => (a.key < b.key ? -1 : 1));
  }

  /** Scans to the end of the range or to the limit. */
  scan(family: ModelFamily, range: ModelRange, isReverse: boolean, limit: number): ModelRow[] {
    const rows = this.rows(family, range);
    if (isReverse) rows.reverse();
    if (limit === 0) return [];
    const { start, end } = spanOf(family, range);
    const shown = limit < 0 ? rows : rows.slice(0, limit);
    const last = shown.at(-1);
    if (shown.length < limit || limit < 0 || last === undefined) {
      this.noteRead({ family, start, end });
    } else if (isReverse) {
      this.noteRead({ family, start: last.key, end });
    } else {
      this.noteRead({ family, start, end: `${last.key}\0` });
    }
    return shown;
  }

  noteRead(span: ModelSpan): void {
    if (this.options.isolation === 'serializable') this.#reads.push(span);
  }

  savepoint(): void {
    this.#savepoints.push(this.#own);
  }

  /** The number of savepoints that can be rolled back to. */
  get savepoints(): number {
    return this.#savepoints.length;
  }

  /** Rolls back to a savepoint, which stays, and drops later ones. Requires index < savepoints. */
  rollbackTo(index: number): void {
    this.#own = this.#savepoints[index] as OwnWrites;
    this.#savepoints.length = index + 1;
  }

  /** Returns the batch of the commit: the range deletes in order, then one write per key in any order. */
  batch(): ModelWrite[] {
    const ranges = this.#own.ranges.map(({ family, start, end, version }): ModelWrite => ({
      type: 'deleteRange',
      family,
      start,
      end: end as string,
      version,
    }));
    return [...ranges, ...this.#own.points.values()];
  }

  /** Predicts the outcome of a commit now. A transaction without writes always commits. */
  forecast(): Forecast {
    const { points, ranges } = this.#own;
    if (points.size + ranges.length === 0 || !this.options.detectsConflicts) return 'commit';
    const written = [...points.values()].map(({ family, key }) => {
      return { family, start: key, end: `${key}\0` };
    });
    let isNear = false;
    this.iterator?.noteReads();
    for (const span of [...written, ...ranges, ...this.#reads]) {
      const since = this.#model.writtenSince(span, this.snapshot.seq);
      if (since === 'inside') return 'conflict';
      isNear ||= since === 'beside';
    }
    return isNear ? 'either' : 'commit';
  }

  /** Returns undefined if the transaction has not written the key. An absent `value` hides the row. */
  #ownValue(family: ModelFamily, key: string): { value: string | undefined } | undefined {
    const point = this.#own.points.get(pointName(family, key));
    if (point !== undefined) return { value: this.#shownValue(point) };
    const isDeleted = this.#own.ranges.some((range) => holds(range, { family, key }));
    return isDeleted ? { value: undefined } : undefined;
  }

  #shownValue(point: Point): string | undefined {
    if (point.type === 'del') return undefined;
    const { value, expiresAt }: ModelPut = point;
    return expiresAt !== 0 && expiresAt <= this.snapshot.createdMs ? undefined : value;
  }
}

/** Iterates over the rows as they were when it was opened, and records the ranges that it reads. */
export class ModelTransactionIterator {
  readonly #iterator: ModelIterator;
  readonly #bounds: ModelSpan;
  readonly #transaction: ModelTransaction;
  #isForward: boolean;
  /** The range from the last seek to the last key that was returned. */
  #span: ModelSpan | undefined;

  constructor(transaction: ModelTransaction, family: ModelFamily, range: ModelRange) {
    this.#iterator = new ModelIterator(transaction.rows(family, range));
    this.#bounds = spanOf(family, range);
    this.#transaction = transaction;
    this.#isForward = true;
    this.#span = undefined;
  }

  /** Moves like ModelIterator.move, and tracks the range that was read. */
  move(move: Move): (string | null)[] {
    const wasValid = this.#iterator.isValid;
    const shown = this.#iterator.move(move);
    switch (move.to) {
      case 'first':
        this.#begin(this.#bounds.start, true);
        break;
      case 'last':
        this.#begin(this.#bounds.end, false);
        break;
      case 'seek':
        this.#begin(move.key, true);
        break;
      case 'seekForPrev':
        this.#begin(move.key === '' ? '' : `${move.key}\0`, false);
        break;
      case 'next':
      case 'prev':
        if (!wasValid) return shown;
        this.#isForward = move.to === 'next';
    }
    this.#widen(shown[0] ?? undefined);
    return shown;
  }

  /** Adds the range since the last seek to the read set. */
  noteReads(): void {
    if (this.#span !== undefined) this.#transaction.noteRead(this.#span);
  }

  #begin(target: string | undefined, isForward: boolean): void {
    this.noteReads();
    const { family, start, end } = this.#bounds;
    let at = target;
    if (at !== undefined && at < start) at = start;
    if (at === undefined || (end !== undefined && at > end)) at = end;
    this.#isForward = isForward;
    this.#span = { family, start: at ?? BEHIND_ALL, end: at };
  }

  #widen(key: string | undefined): void {
    const span = this.#span as ModelSpan;
    const { family, start, end } = this.#bounds;
    if (this.#isForward) {
      const edge = key === undefined ? end : `${key}\0`;
      this.#span = { family, start: span.start, end: laterEnd(span.end, edge) };
    } else {
      const edge = key ?? start;
      this.#span = { family, start: edge < span.start ? edge : span.start, end: span.end };
    }
  }
}

function laterEnd(a: string | undefined, b: string | undefined): string | undefined {
  if (a === undefined || b === undefined) return undefined;
  return a > b ? a : b;
}

function pointName(family: ModelFamily, key: string): string {
  return `${family} ${key}`;
}

function holds(span: ModelSpan, at: { readonly family: ModelFamily; readonly key: string }): boolean {
  if (span.family !== at.family || at.key < span.start) return false;
  return span.end === undefined || at.key < span.end;
}

function isWithin(key: string, range: ModelRange): boolean {
  const { start, end } = spanOf('default', range);
  return key >= start && (end === undefined || key < end);
}

/** Converts the bounds of a scan to one span. */
function spanOf(family: ModelFamily, range: ModelRange): ModelSpan {
  const { gte = '', gt, lte, lt, prefix = '' } = range;
  const starts = [gte, gt === undefined ? '' : `${gt}\0`, prefix];
  const ends = [lt, lte === undefined ? undefined : `${lte}\0`, prefixEnd(prefix)];
  const start = starts.reduce((max, one) => (one > max ? one : max), '');
  const end = ends.reduce((min, one) => {
    return one === undefined || (min !== undefined && min < one) ? min : one;
  }, undefined);
  return { family, start, end };
}

/** Returns the first key after all keys with this prefix, or undefined if there is none. */
function prefixEnd(prefix: string): string | undefined {
  const kept = prefix.replace(/\xff+$/, '');
  if (kept === '') return undefined;
  const last = kept.charCodeAt(kept.length - 1);
  return kept.slice(0, -1) + String.fromCharCode(last + 1);
}
