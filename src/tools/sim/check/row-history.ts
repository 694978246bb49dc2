/**
 * One history of all reads and writes on a set of rows, checked as it grows against a model with real-time order and
 * expiry.
 *
 * Each written value is unique, so a read names the write that it saw. From the times of the calls, the model derives
 * for each version a window in which it can have been the current one. A read is valid if one instant of the call lies
 * in a window of every row that it returned, and if it shows no write in part. These conditions are necessary for
 * strict serializability, and they need no search.
 */

import type { Outcome } from '../counts.js';
import { Violation } from '../violation.js';
import type { Value } from './register.js';

/** The result of a read that returns no values, for a row that exists. */
export const PRESENT = Symbol('present');
export type Observed = ReadonlyMap<string, Value | typeof PRESENT>;

/** All times in this file are microseconds of the simulated world. */
export interface Span {
  readonly from: number;
  readonly to: number;
}

export interface RowWrite {
  readonly name: string;
  /** An undefined value deletes the row. */
  readonly rows: ReadonlyMap<string, Value>;
  /** Infinity if the rows do not expire. */
  readonly ttl: number;
  readonly begin: number;
  /** The write had taken effect by this time, because it was acknowledged or read. Infinity until then. */
  visibleBy: number;
  outcome: 'open' | Outcome;
}

/** A span in which a row can have had a value, because of `write` or because `write` had expired. */
interface Window extends Span {
  readonly write: RowWrite;
  readonly value: Value;
}

const INITIAL: RowWrite = {
  name: 'the empty cluster',
  rows: new Map(),
  ttl: Infinity,
  begin: -2,
  visibleBy: -1,
  outcome: 'done',
};
/** Separates two calls of `now` within one event. */
const TICK = 0.001;
const WRITES_SHOWN = 5;

export class RowHistory {
  readonly #nowUs: () => number;
  readonly #clockErrorUs: () => number;
  /** By key, in the order in which the writes began. */
  readonly #writes = new Map<string, RowWrite[]>();
  /** The write that replaced a value on condition that it was current, by key and value. */
  readonly #successors = new Map<string, RowWrite>();
  #last = 0;

  /**
   * `clockErrorUs` returns how far the cluster's time may be from the world's. With Infinity, rows may expire at any
   * time.
   */
  constructor(nowUs: () => number, clockErrorUs: () => number) {
    this.#nowUs = nowUs;
    this.#clockErrorUs = clockErrorUs;
  }

  /** The present time. Each call returns a later one. */
  now(): number {
    return (this.#last = Math.max(this.#last + TICK, this.#nowUs()));
  }

  /** Records a write that is about to be sent. */
  begin(name: string, rows: ReadonlyMap<string, Value>, ttlMs = Infinity): RowWrite {
    const times = { ttl: ttlMs * 1000, begin: this.now(), visibleBy: Infinity };
    const write: RowWrite = { name, rows, ...times, outcome: 'open' };
    for (const key of rows.keys()) this.#writesOf(key).push(write);
    return write;
  }

  /** Records what the client was told. @throws Violation if a write that was reported as not done has been read */
  end(write: RowWrite, outcome: Outcome): void {
    write.outcome = outcome;
    if (outcome === 'done') write.visibleBy = Math.min(write.visibleBy, this.now());
    if (outcome === 'none' && write.visibleBy < Infinity) {
      throw new Violation('outcomes', `${write.name} has the outcome "none", but it was read`);
    }
  }

  /** Records that a committed write depended on values that it overwrote. @throws Violation for a lost update */
  replaced(write: RowWrite, observed: Observed): void {
    for (const [key, value] of observed) {
      if (typeof value !== 'string' || !write.rows.has(key)) continue;
      const other = this.#successors.get(`${key}=${value}`);
      if (other !== undefined) {
        const text = `${other.name} and ${write.name} both replaced ${key}=${value}`;
        throw new Violation('transactions', text);
      }
      this.#successors.set(`${key}=${value}`, write);
    }
  }

  /** Checks a read that must show the state of one instant in `span`. @throws Violation */
  read(name: string, span: Span, observed: Observed): void {
    const seen = new Map<string, RowWrite>();
    for (const [key, value] of observed) {
      if (typeof value === 'string') seen.set(key, this.writeOf(name, key, value));
    }
    const windows = [...observed].map(([key, value]) => {
      const fitting = this.#windows(key, span).filter((window) => shows(window, value));
      if (fitting.length === 0) this.#fail(name, span, 'is stale or expired', observed, [key]);
      const whole = fitting.filter(({ write }) => !isTorn(key, write, seen));
      if (whole.length === 0) this.#fail(name, span, 'shows part of a write', observed, [key]);
      return whole;
    });
    if (!instantsOf(span, windows).some((at) => windows.every((some) => covers(some, at)))) {
      this.#fail(name, span, 'shows no single instant', observed, [...observed.keys()]);
    }
    const now = this.now();
    for (const write of seen.values()) write.visibleBy = Math.min(write.visibleBy, now);
  }

  /** Checks that exactly `count` of the rows can have existed at one instant in `span`. @throws Violation */
  count(name: string, span: Span, keys: readonly string[], count: number): void {
    const windows = keys.map((key) => this.#windows(key, span));
    const rowsThatCanBe = (value: undefined | typeof PRESENT, at: number): number =>
      windows.filter((some) => some.some((one) => shows(one, value) && covers([one], at))).length;
    const fits = (at: number): boolean =>
      count <= rowsThatCanBe(PRESENT, at) && keys.length - count <= rowsThatCanBe(undefined, at);
    if (instantsOf(span, windows).some(fits)) return;
    this.#fail(name, span, `counts ${count} rows`, new Map(), keys);
  }

  /** Checks that one of the conditions of a refused write can have been false in `span`. @throws Violation */
  refused(name: string, span: Span, expected: Observed): void {
    for (const [key, value] of expected) {
      if (this.#windows(key, span).some((window) => !shows(window, value))) return;
    }
    const keys = [...expected.keys()];
    this.#fail(name, span, 'was refused although its conditions held', expected, keys);
  }

  /** The write that stored a value which `reader` received. @throws Violation if no such write can have taken effect */
  writeOf(reader: string, key: string, value: string): RowWrite {
    const write = this.#writesOf(key).findLast(({ rows }) => rows.get(key) === value);
    if (write !== undefined && write.outcome !== 'none') return write;
    const why = write === undefined ? 'was never written' : 'was reported as not written';
    throw new Violation('outcomes', `${reader} got ${key}=${value}, which ${why}`);
  }

  /** The writes of a row that have or may have taken effect. */
  possibleWrites(key: string): readonly RowWrite[] {
    return this.#writesOf(key).filter(({ outcome }) => outcome !== 'none');
  }

  #writesOf(key: string): RowWrite[] {
    return this.#writes.getOrInsertComputed(key, () => [INITIAL]);
  }

  /** The windows of a row that overlap `span`. */
  #windows(key: string, span: Span): readonly Window[] {
    const all = this.possibleWrites(key);
    // A write that was visible before this one began had been overwritten before the span.
    const newest = all.findLast(({ visibleBy }) => visibleBy < span.from) ?? INITIAL;
    const writes = all.filter(({ visibleBy }) => visibleBy >= newest.begin);
    const error = this.#clockErrorUs();
    const windows = writes.flatMap((write): Window[] => {
      const { begin, visibleBy, ttl } = write;
      const later = writes.filter((other) => other.begin > visibleBy);
      const to = Math.min(...later.map((other) => other.visibleBy));
      const value = write.rows.get(key);
      if (ttl === Infinity) return [{ write, value, from: begin, to }];
      return [
        { write, value, from: begin, to: Math.min(to, visibleBy + ttl + error) },
        { write, value: undefined, from: begin + Math.max(0, ttl - error), to },
      ];
    });
    return windows.filter(({ from, to }) => Math.max(from, span.from) <= Math.min(to, span.to));
  }

  #fail(name: string, span: Span, what: string, got: Observed, keys: readonly string[]): never {
    const rows = [...got].map(([key, value]) => `${key}=${textOf(value)}`);
    const lines = keys.flatMap((key) =>
      this.possibleWrites(key)
        .filter(({ begin }) => begin <= span.to)
        .slice(-WRITES_SHOWN)
        .map((write) => `  ${key}=${textOf(write.rows.get(key))} by ${describe(write)}`),
    );
    const head = `${name} (${seconds(span.from)} to ${seconds(span.to)}) ${what}: ${rows.join(' ')}`;
    throw new Violation('fresh-reads', [head, ...lines].join('\n'));
  }
}

const shows = ({ value }: Window, observed: Value | typeof PRESENT): boolean =>
  observed === PRESENT ? value !== undefined : value === observed;

const covers = (windows: readonly Span[], at: number): boolean =>
  windows.some(({ from, to }) => from <= at && at <= to);

/** If some windows share an instant in the span, they share one of these. */
function instantsOf(span: Span, windows: readonly (readonly Span[])[]): readonly number[] {
  return [...new Set([span.from, ...windows.flat().map(({ from }) => Math.max(from, span.from))])];
}

/** True if the read saw, in another row, a write that also wrote `key` and that must be newer than `write`. */
function isTorn(key: string, write: RowWrite, seen: ReadonlyMap<string, RowWrite>): boolean {
  return [...seen].some(
    ([otherKey, other]) =>
      other !== write && other.rows.has(key) && (write.visibleBy < other.begin || write.rows.has(otherKey)),
  );
}

const textOf = (value: Value | typeof PRESENT): string => (value === PRESENT ? 'present' : (value ?? 'absent'));

const seconds = (us: number): string => (Number.isFinite(us) ? (us / 1e6).toFixed(6) : '?');

function describe({ name, begin, visibleBy, outcome, ttl }: RowWrite): string {
  const expiry = ttl === Infinity ? '' : `, TTL ${ttl / 1000} ms`;
  return `${name} (${seconds(begin)} to ${seconds(visibleBy)}, ${outcome}${expiry})`;
}
