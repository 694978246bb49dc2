/**
 * Keeps a size sample (size-sample.ts) up to date. It reads all keys once, and follows the committed writes: those of
 * the embedded backend, or the change feed of a cluster, which also has the writes of other gateways and of native
 * clients.
 *
 * A write shows the size of a string or a packed collection. The size of a larger collection is read in the background.
 */

import type { Clock } from '../../base/env.js';
import { type Backend, COUNT_NONE, type StoredValue, type View } from '../backend.js';
import { Keyspace } from '../keyspace/keyspace.js';
import { RedisError } from '../protocol/reply.js';
import type { StopListening } from '../relay.js';
import { idOfValue, typeOfValue } from '../rows/head.js';
import { keyId } from '../rows/key-id.js';
import { databaseOf, hasDatabase, keyOfRow } from '../rows/row-keys.js';
import { KEY_OVERHEAD_BYTES, kindOf } from '../types/kinds.js';
import { FIRST_PAGE, keyPageAt } from './key-pages.js';
import { SizeSample } from './size-sample.js';

/** The number of keys that are read together. */
const STEP_KEYS = 256;
/**
 * After a step that has left little to do, the next one waits this many times as long, so that a busy collection is
 * read rarely.
 */
const PAUSE_FACTOR = 4;
const PAUSE_MS_MAX = 1000;

export interface MeterListener {
  /** A write of a key was committed. */
  onWritten(id: number): void;
  /** The size may have changed, or the first reading has finished. */
  onChanged(): void;
  /** A read has failed. The meter tries again by itself. */
  onFailed(error: unknown): void;
}

interface KeySize {
  readonly bytes: number;
  readonly expiresAt: number;
}

export class SizeMeter {
  sample = new SizeSample();
  readonly #backend: Backend;
  readonly #clock: Clock;
  readonly #listener: MeterListener;
  readonly #stopWatching: StopListening | undefined;
  /** Where the reading of all keys goes on, or undefined once it has finished. */
  #scanFrom: Uint8Array | undefined = FIRST_PAGE;
  /** The row keys, by id, of the keys whose size has to be read. */
  readonly #unread = new Map<number, Uint8Array>();
  /**
   * The row keys of the read in flight. A write or flush removes its keys, because the result of the read may be older.
   */
  readonly #reading = new Map<number, Uint8Array>();
  #isWorking = false;
  #isStopped = false;

  constructor(backend: Backend, clock: Clock, listener: MeterListener) {
    this.#backend = backend;
    this.#clock = clock;
    this.#listener = listener;
    const onWrite = (row: Uint8Array, value: StoredValue | undefined): void => this.#onWrite(row, value);
    this.#stopWatching =
      backend.watchCommits?.(onWrite, (databases) => this.#onCleared(databases)) ??
      backend.relay?.watchKeys(onWrite, () => this.restart());
    this.#wake();
  }

  /** False until all keys have been read. The size is a lower bound meanwhile. */
  get isComplete(): boolean {
    return this.#scanFrom === undefined;
  }

  /** Discards the sample and reads all keys again. */
  restart(): void {
    this.sample = new SizeSample();
    this.#scanFrom = FIRST_PAGE;
    this.#wake();
  }

  /** Records that a key is gone, or is about to be deleted. If that delete fails, the caller must call `reread`. */
  forget(id: number): void {
    this.#supersede(id);
    this.sample.delete(id);
  }

  /** Reads the size of a key soon. The row key is retained. */
  reread(id: number, row: Uint8Array): void {
    this.#unread.set(id, row);
    this.#wake();
  }

  stop(): void {
    this.#isStopped = true;
    this.#stopWatching?.();
  }

  #supersede(id: number): void {
    if (this.#unread.size > 0) this.#unread.delete(id);
    if (this.#reading.size > 0) this.#reading.delete(id);
  }

  #onWrite(row: Uint8Array, value: StoredValue | undefined): void {
    const id = keyId(row);
    if (value === undefined) {
      this.forget(id);
    } else if (idOfValue(value.bytes) !== undefined) {
      this.reread(id, new Uint8Array(row));
    } else {
      this.#supersede(id);
      this.sample.set(id, row, sizeOf(row, value.bytes.length), value.expiresAt);
    }
    if (value !== undefined) this.#listener.onWritten(id);
    this.#listener.onChanged();
  }

  #onCleared(databases: number): void {
    this.sample.deleteDatabases(databases);
    for (const [id, row] of this.#reading) {
      if (hasDatabase(databases, databaseOf(row))) this.#reading.delete(id);
    }
    this.#listener.onChanged();
  }

  #wake(): void {
    if (this.#isWorking) return;
    this.#isWorking = true;
    void this.#work();
  }

  /** Never rejects. */
  async #work(): Promise<void> {
    const clock = this.#clock;
    // The caller may be in the middle of a commit.
    await Promise.resolve();
    while (!this.#isStopped && (this.#unread.size > 0 || !this.isComplete)) {
      const startMs = clock.monotonicMs();
      let pauseMs = 0;
      try {
        await this.#step();
        const isBusy = !this.isComplete || this.#unread.size >= STEP_KEYS;
        if (!isBusy) pauseMs = Math.min(PAUSE_MS_MAX, PAUSE_FACTOR * (clock.monotonicMs() - startMs));
      } catch (error) {
        if (!this.#isStopped) this.#listener.onFailed(error);
        pauseMs = PAUSE_MS_MAX;
      }
      if (this.#isStopped) break;
      this.#listener.onChanged();
      await (pauseMs < 1 ? clock.nextTurn() : clock.sleep(pauseMs));
    }
    this.#isWorking = false;
  }

  async #step(): Promise<void> {
    const written: Uint8Array[] = [];
    for (const [id, row] of this.#unread) {
      this.#unread.delete(id);
      if (written.push(row) === STEP_KEYS) break;
    }
    await this.#read(written);
    const { sample } = this;
    if (this.#scanFrom === undefined || this.#isStopped) return;
    const { keys, next } = await keyPageAt(this.#backend, this.#scanFrom, STEP_KEYS);
    await this.#read(keys);
    if (sample === this.sample) this.#scanFrom = next;
  }

  /** Reads the sizes of keys. A key whose read fails goes back to `#unread`. @throws (rejects) the first failure */
  async #read(rows: readonly Uint8Array[]): Promise<void> {
    const readOne = async (row: Uint8Array): Promise<void> => {
      const id = keyId(row);
      this.#reading.set(id, row);
      try {
        // Each key has a caller of its own, so that a cluster reads it in the batch of its region.
        const size = await this.#backend.update([row], (view) => readSize(view, row), {});
        if (!this.#reading.delete(id)) return;
        if (size === undefined) this.sample.delete(id);
        else this.sample.set(id, row, size.bytes, size.expiresAt);
      } catch (error) {
        if (this.#reading.delete(id)) this.#unread.set(id, row);
        throw error;
      }
    };
    for (const outcome of await Promise.allSettled(rows.map(readOne))) {
      if (outcome.status === 'rejected') throw outcome.reason;
    }
  }
}

function sizeOf(row: Uint8Array, valueBytes: number): number {
  return keyOfRow(row).length + valueBytes + KEY_OVERHEAD_BYTES;
}

function readSize(view: View, row: Uint8Array): KeySize | undefined {
  view.counting = COUNT_NONE;
  const value = view.peek(row);
  if (value === undefined) return undefined;
  return { bytes: sizeOf(row, valueBytesOf(view, row, value.bytes)), expiresAt: value.expiresAt };
}

function valueBytesOf(view: View, row: Uint8Array, peeked: Uint8Array): number {
  if (peeked.length === 0) return view.valueBytes?.(row) ?? 0;
  const type = typeOfValue(peeked);
  if (idOfValue(peeked) === undefined) return peeked.length;
  try {
    const keyspace = new Keyspace(view, databaseOf(row), 2);
    if (type === 'string') return keyspace.openString(keyOfRow(row))?.storedBytes ?? 0;
    const collection = keyspace.open(keyOfRow(row), type);
    return collection === undefined ? 0 : Math.round(kindOf(type).bytes(collection));
  } catch (error) {
    // A collection whose rows another program has altered must not stop the measurement.
    if (error instanceof RedisError) return peeked.length;
    throw error;
  }
}
