/**
 * The view on which one program runs at a leader. It reads the rows of the region synchronously, and keeps the
 * program's changes to itself until `commit`. A program that is abandoned therefore leaves nothing behind.
 */

import type { Random } from '../../../base/env.js';
import { MIB } from '../../../base/limits.js';
import type { LeaderRows } from '../../../cluster/raftstore/execute/evaluator.js';
import {
  COUNT_NONE,
  type Counting,
  type Hint,
  type KeyspaceView,
  NO_EXPIRY,
  type StoredValue,
  watchName,
} from '../../backend.js';
import { ABANDONED } from '../../remote-run.js';
import { checkRowKey } from '../../rows/row-keys.js';
import { spend, spendOnRow } from '../../time-slice.js';
import { operationOf } from '../cluster/batch-write.js';
import type { Change } from '../cluster/changes.js';
import { familyIn, rowKeyIn } from '../cluster/cluster-reader.js';
import { WRITE_ROWS_MAX } from '../cluster/command-limits.js';
import { countCheck, countRead, valueToStore } from '../view-rules.js';

/** A program that reads or writes more runs in the gateway, where it does not hold up the store. */
const READ_BYTES_MAX = 4 * MIB;
const WRITTEN_BYTES_MAX = 2 * MIB;
const WRITTEN_ROWS_MAX = 20_000;

export interface ViewHost {
  readonly random: Random;
}

export class LeaderView implements KeyspaceView {
  counting: Counting = COUNT_NONE;
  /** Commands choose their algorithm by this limit, so it is the gateway's. */
  readonly writeRowsMax = WRITE_ROWS_MAX;
  readonly nowMs: number;
  readonly hints: Hint[] = [];
  hits = 0;
  misses = 0;
  /** The total size of all writes, including those that were overwritten. */
  writtenBytes = 0;
  readonly #host: ViewHost;
  readonly #rows: LeaderRows;
  readonly #changes = new Map<string, Change>();
  #readBytes = 0;

  constructor(host: ViewHost, rows: LeaderRows) {
    this.nowMs = rows.nowMs;
    this.#host = host;
    this.#rows = rows;
  }

  /** Adds the changes to the call. Returns false if there are none. @throws as `LeaderRows.write` */
  commit(): boolean {
    if (this.#changes.size === 0) return false;
    this.#rows.write(Array.from(this.#changes.values(), operationOf));
    return true;
  }

  #find(key: Uint8Array): StoredValue | undefined {
    const change = this.#changes.size === 0 ? undefined : this.#changes.get(watchName(key));
    spendOnRow(change?.value?.bytes.length);
    if (change !== undefined) return change.value;
    const found = this.#rows.get(familyIn(key), rowKeyIn(key));
    if (found === undefined) return undefined;
    spend(found.value.length);
    this.#readBytes += found.value.length;
    if (this.#readBytes > READ_BYTES_MAX) throw ABANDONED;
    return { bytes: found.value, expiresAt: found.expiresAt };
  }

  #change(key: Uint8Array, value: StoredValue | undefined): void {
    spendOnRow();
    this.#changes.set(watchName(key), { key, value });
    this.writtenBytes += key.length + (value?.bytes.length ?? 0);
    if (this.writtenBytes > WRITTEN_BYTES_MAX || this.#changes.size > WRITTEN_ROWS_MAX) throw ABANDONED;
  }

  #lookUp(key: Uint8Array): StoredValue | undefined {
    checkRowKey(key);
    return this.#find(key);
  }

  get(key: Uint8Array): StoredValue | undefined {
    const value = this.#lookUp(key);
    countRead(this, this.counting, value !== undefined);
    return value;
  }

  peek(key: Uint8Array): StoredValue | undefined {
    const value = this.#lookUp(key);
    countCheck(this, this.counting, value !== undefined);
    return value;
  }

  has(key: Uint8Array): boolean {
    return this.peek(key) !== undefined;
  }

  set(key: Uint8Array, bytes: Uint8Array, expiresAt: number): void {
    checkRowKey(key);
    this.#change(key, valueToStore(this, bytes, expiresAt));
  }

  delete(key: Uint8Array): boolean {
    if (this.#lookUp(key) === undefined) return false;
    this.#change(key, undefined);
    return true;
  }

  getRow(key: Uint8Array): Uint8Array | undefined {
    return this.#find(key)?.bytes;
  }

  putRow(key: Uint8Array, bytes: Uint8Array): void {
    this.#change(key, { bytes, expiresAt: NO_EXPIRY });
  }

  deleteRow(key: Uint8Array): void {
    this.#change(key, undefined);
  }

  onAssembled(bytes: number): void {
    this.#readBytes += bytes;
    if (this.#readBytes > READ_BYTES_MAX) throw ABANDONED;
  }

  random(): number {
    return this.#host.random.u32() / 2 ** 32;
  }

  /** A large read runs in the gateway. */
  snapshot(): never {
    throw ABANDONED;
  }

  // A whole database may span regions, and reading it takes too long.

  size(): never {
    throw ABANDONED;
  }

  expiring(): never {
    throw ABANDONED;
  }

  keysAfter(): never {
    throw ABANDONED;
  }

  randomKey(): never {
    throw ABANDONED;
  }

  clear(): never {
    throw ABANDONED;
  }
}
