/**
 * A Backend over a Map, for tests of commands and of the gateway. Command closures run at once, and the test controls
 * when the reply comes:
 * `commit` is called after every closure that changed something, and a promise that it returns delays the reply.
 */

import { Prng } from '../../src/base/prng.js';
import {
  ALL_KEYS,
  type Backend,
  CHANGED,
  type KeyspaceView,
  NO_EXPIRY,
  type RowPage,
  type Stamp,
  type StoredValue,
  type View,
  watchName,
} from '../../src/redis/backend.js';
import { type BoundedSpan, databaseOf } from '../../src/redis/rows/row-keys.js';

export interface MemoryBackendOptions {
  /** Returns the wall time in milliseconds. By default, time does not advance. */
  readonly nowMs?: () => number;
  /** By default, commits complete at once. A rejection is a failed commit, whose changes still remain. */
  readonly commit?: () => Promise<void> | undefined;
}

const EXPIRED_AT_ONCE_MAX = 16;

export class MemoryBackend implements Backend {
  readonly #rows = new Map<string, StoredValue>();
  /** Incremented by every write and delete of a key, and kept after its deletion. */
  readonly #versions = new Map<string, number>();
  readonly #nowMs: () => number;
  readonly #commit: () => Promise<void> | undefined;
  readonly #random = new Prng(1);
  #lastVersion = 0;
  syncs = 0;
  isClosed = false;
  expiredKeys = 0;
  /** The last value that was passed to setDurability. */
  durability: 'os' | 'disk' = 'os';

  constructor(options: MemoryBackendOptions = {}) {
    this.#nowMs = options.nowMs ?? (() => 1_700_000_000_000);
    this.#commit = options.commit ?? (() => undefined);
  }

  update<T>(keys: readonly Uint8Array[], body: (view: View) => T): T | Promise<T>;
  update<T>(keys: typeof ALL_KEYS, body: (view: KeyspaceView) => T): T | Promise<T>;
  update<T>(_keys: unknown, body: (view: KeyspaceView) => T): T | Promise<T> {
    const view = new MemoryView(this.#rows, this.#nowMs(), () => this.#random.fraction());
    const result = body(view);
    const { changes } = view;
    if (changes === undefined) return result;
    for (const [name, value] of changes) {
      this.#versions.set(name, ++this.#lastVersion);
      if (value === undefined) this.#rows.delete(name);
      else this.#rows.set(name, value);
    }
    const committed = this.#commit();
    return committed === undefined ? result : committed.then(() => result);
  }

  updateUnchanged<T>(
    watched: ReadonlyMap<string, Stamp>,
    body: (view: KeyspaceView) => T,
  ): T | typeof CHANGED | Promise<T | typeof CHANGED> {
    for (const [name, stamp] of watched) if (this.#stampOf(name) !== stamp) return CHANGED;
    return this.update(ALL_KEYS, body);
  }

  stamp(key: Uint8Array): Stamp {
    return this.#stampOf(watchName(key));
  }

  #stampOf(name: string): Stamp {
    const version = this.#versions.get(name) ?? 0;
    const row = this.#rows.get(name);
    return row !== undefined && isLive(row, this.#nowMs()) ? version : `gone ${version}`;
  }

  setDurability(durability: 'os' | 'disk'): void {
    this.durability = durability;
  }

  sync(): Promise<void> {
    this.syncs++;
    return Promise.resolve();
  }

  expireSome(): boolean {
    const nowMs = this.#nowMs();
    let removed = 0;
    for (const [name, row] of this.#rows) {
      if (isLive(row, nowMs)) continue;
      this.#rows.delete(name);
      if (++removed === EXPIRED_AT_ONCE_MAX) break;
    }
    this.expiredKeys += removed;
    return removed > 0;
  }

  listRows(span: BoundedSpan, max: number): Promise<RowPage> {
    const keys = this.#namesIn(span).map((name) => Buffer.from(name, 'latin1'));
    const page = keys.slice(0, max);
    const expiries = page.map((key) => this.#rows.get(watchName(key))!.expiresAt);
    return Promise.resolve({ keys: page, expiries, next: keys[max] });
  }

  dropRows(spans: readonly BoundedSpan[]): Promise<void> {
    for (const name of spans.flatMap((span) => this.#namesIn(span))) this.#rows.delete(name);
    return Promise.resolve();
  }

  #namesIn(span: BoundedSpan): string[] {
    const [start, end] = [watchName(span.start), watchName(span.end)];
    return [...this.#rows.keys()].filter((name) => name >= start && name < end).sort(compareNames);
  }

  /** Rows in memory, expired ones included. */
  get rowCount(): number {
    return this.#rows.size;
  }

  close(): Promise<void> {
    this.isClosed = true;
    return Promise.resolve();
  }
}

function isLive(row: StoredValue, nowMs: number): boolean {
  return row.expiresAt === NO_EXPIRY || row.expiresAt > nowMs;
}

class MemoryView implements KeyspaceView {
  readonly nowMs: number;
  readonly #rows: ReadonlyMap<string, StoredValue>;
  /** An undefined value marks a deleted key. */
  changes: Map<string, StoredValue | undefined> | undefined;

  constructor(
    rows: ReadonlyMap<string, StoredValue>,
    nowMs: number,
    readonly random: () => number,
  ) {
    this.#rows = rows;
    this.nowMs = nowMs;
    this.changes = undefined;
  }

  get(key: Uint8Array): StoredValue | undefined {
    return this.#getNamed(watchName(key));
  }

  #getNamed(name: string): StoredValue | undefined {
    const row = this.changes?.has(name) === true ? this.changes.get(name) : this.#rows.get(name);
    return row !== undefined && isLive(row, this.nowMs) ? row : undefined;
  }

  peek(key: Uint8Array): StoredValue | undefined {
    return this.get(key);
  }

  getRow(key: Uint8Array): Uint8Array | undefined {
    return this.get(key)?.bytes;
  }

  putRow(key: Uint8Array, value: Uint8Array): void {
    this.set(key, value, NO_EXPIRY);
  }

  deleteRow(key: Uint8Array): void {
    this.delete(key);
  }

  has(key: Uint8Array): boolean {
    return this.get(key) !== undefined;
  }

  set(key: Uint8Array, value: Uint8Array, expiresAt: number): void {
    this.changes ??= new Map();
    const row = { bytes: Buffer.from(value), expiresAt };
    this.changes.set(watchName(key), isLive(row, this.nowMs) ? row : undefined);
  }

  delete(key: Uint8Array): boolean {
    const name = watchName(key);
    if (this.#getNamed(name) === undefined) return false;
    this.changes ??= new Map();
    this.changes.set(name, undefined);
    return true;
  }

  #names(db: number): string[] {
    const names = new Set([...this.#rows.keys(), ...(this.changes?.keys() ?? [])]);
    return [...names]
      .filter((name) => databaseOf(Buffer.from(name, 'latin1')) === db)
      .filter((name) => this.#getNamed(name) !== undefined)
      .sort(compareNames);
  }

  size(db: number): number {
    return this.#names(db).length;
  }

  expiring(db: number): number {
    return this.#names(db).filter((name) => this.#getNamed(name)?.expiresAt !== NO_EXPIRY).length;
  }

  *keysAfter(db: number, after: Uint8Array | undefined): Iterable<Uint8Array> {
    const bound = after === undefined ? undefined : watchName(after);
    for (const name of this.#names(db)) {
      if (bound === undefined || name > bound) yield Buffer.from(name, 'latin1');
    }
  }

  randomKey(db: number, random: () => number): Uint8Array | undefined {
    const names = this.#names(db);
    const name = names[Math.floor(random() * names.length)];
    return name === undefined ? undefined : Buffer.from(name, 'latin1');
  }

  clear(db: number): void {
    for (const name of this.#names(db)) this.delete(Buffer.from(name, 'latin1'));
  }
}

/** Compares names in byte order. Each character represents one byte. */
function compareNames(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0;
}
