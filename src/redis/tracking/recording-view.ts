/**
 * A view that records which keys one run of a command closure reads and writes. It is used only while some client
 * tracks keys.
 */

import {
  COUNT_NONE,
  type Counting,
  type CursorStore,
  type Hint,
  type KeyspaceView,
  NO_EXPIRY,
  type PassedKeys,
  type Snapshot,
  type StoredValue,
  watchName,
} from '../backend.js';
import type { PageCache } from '../rows/page-cache.js';
import type { BoundedSpan } from '../rows/row-keys.js';
import { type Fingerprint, fingerprintOf } from './recent-changes.js';

export interface Read {
  readonly seen: Fingerprint;
  readonly ttlMs: number | undefined;
}

/**
 * This type forces each new optional member of a view to be forwarded too. `borrow` is omitted, so commands fall back
 * to `get`.
 */
type WholeView = KeyspaceView &
  Required<Omit<KeyspaceView, 'borrow' | 'valueBytes' | 'cursors' | 'prefetch' | 'sliceMs' | 'snapshot'>>;

export class RecordingView implements WholeView {
  /** The written rows by name. The value is true if the closure had read the row before it wrote it. */
  readonly writes = new Map<string, boolean>();
  /** The rows that read-only commands have read, and that were not written afterwards. */
  readonly reads = new Map<string, Read>();
  hasCleared = false;
  readonly pages: PageCache | undefined;
  readonly cursors?: CursorStore;
  readonly prefetch?: (keys: readonly Uint8Array[]) => void;
  readonly snapshot?: () => Snapshot;
  readonly #view: KeyspaceView;
  readonly #tracksReads: boolean;
  #isReading = false;

  constructor(view: KeyspaceView, tracksReads: boolean) {
    this.#view = view;
    this.#tracksReads = tracksReads;
    this.pages = view.pages;
    if (view.cursors !== undefined) this.cursors = view.cursors;
    if (view.prefetch !== undefined) this.prefetch = view.prefetch.bind(view);
    if (view.snapshot !== undefined) this.snapshot = view.snapshot.bind(view);
  }

  get(key: Uint8Array): StoredValue | undefined {
    const value = this.#view.get(key);
    if (this.#isReading) this.#noteRead(key, value, fingerprintOf(key, value));
    return value;
  }

  peek(key: Uint8Array): StoredValue | undefined {
    const value = this.#view.peek(key);
    if (this.#isReading) this.#noteRead(key, value, undefined);
    return value;
  }

  has(key: Uint8Array): boolean {
    return this.#isReading ? this.peek(key) !== undefined : this.#view.has(key);
  }

  set(key: Uint8Array, value: Uint8Array, expiresAt: number): void {
    this.#view.set(key, value, expiresAt);
    this.#noteWrite(key);
  }

  setFresh(key: Uint8Array, value: Uint8Array, expiresAt: number): void {
    if (this.#view.setFresh === undefined) this.#view.set(key, value, expiresAt);
    else this.#view.setFresh(key, value, expiresAt);
    this.#noteWrite(key);
  }

  alterByte(key: Uint8Array, at: number, mask: number, isOn: boolean): number | undefined {
    const before = this.#view.alterByte?.(key, at, mask, isOn);
    if (before !== undefined) this.#noteWrite(key);
    return before;
  }

  delete(key: Uint8Array): boolean {
    const wasThere = this.#view.delete(key);
    if (wasThere) this.#noteWrite(key);
    return wasThere;
  }

  clear(db: number): void {
    this.#view.clear(db);
    this.hasCleared = true;
  }

  onCommand(flags: readonly string[]): void {
    this.#isReading = this.#tracksReads && flags.includes('readonly');
  }

  #noteRead(key: Uint8Array, value: StoredValue | undefined, seen: Fingerprint): void {
    const expires = value !== undefined && value.expiresAt !== NO_EXPIRY;
    this.reads.set(watchName(key), {
      seen,
      ttlMs: expires ? value.expiresAt - this.nowMs : undefined,
    });
  }

  #noteWrite(key: Uint8Array): void {
    const name = watchName(key);
    this.writes.set(name, this.reads.delete(name) || this.writes.get(name) === true);
  }

  // The remaining members only forward to the wrapped view.

  get nowMs(): number {
    return this.#view.nowMs;
  }

  get writeRowsMax(): number {
    return this.#view.writeRowsMax ?? Infinity;
  }

  get hints(): Hint[] | undefined {
    return this.#view.hints;
  }

  get isExclusive(): boolean {
    return this.#view.isExclusive === true;
  }

  get counting(): Counting {
    return this.#view.counting ?? COUNT_NONE;
  }

  set counting(counting: Counting) {
    this.#view.counting = counting;
  }

  onRelativeTtl(ttlMs: number): void {
    this.#view.onRelativeTtl?.(ttlMs);
  }

  getRow(key: Uint8Array): Uint8Array | undefined {
    return this.#view.getRow(key);
  }

  putRow(key: Uint8Array, value: Uint8Array): void {
    this.#view.putRow(key, value);
  }

  deleteRow(key: Uint8Array): void {
    this.#view.deleteRow(key);
  }

  markUnused(span: BoundedSpan): void {
    this.#view.markUnused?.(span);
  }

  onExpiredFields(): void {
    this.#view.onExpiredFields?.();
  }

  onAssembled(bytes: number): void {
    this.#view.onAssembled?.(bytes);
  }

  expectBytes(bytes: number): void {
    this.#view.expectBytes?.(bytes);
  }

  random(): number {
    return this.#view.random();
  }

  size(db: number): number {
    return this.#view.size(db);
  }

  expiring(db: number): number {
    return this.#view.expiring(db);
  }

  keysAfter(db: number, after: Uint8Array | undefined): Iterable<Uint8Array> {
    return this.#view.keysAfter(db, after);
  }

  stepsAfter(db: number, after: Uint8Array | undefined): Iterable<Uint8Array | PassedKeys> {
    return this.#view.stepsAfter?.(db, after) ?? this.keysAfter(db, after);
  }

  randomKey(db: number, random: () => number): Uint8Array | undefined {
    return this.#view.randomKey(db, random);
  }
}
