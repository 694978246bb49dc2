/**
 * The snapshot of a large read on an embedded database. It is an engine snapshot, which cannot include pending changes.
 * It is therefore taken only when the read starts, after those have been committed, and the client's later commands
 * wait until the read has ended.
 */

import { assert } from '../../../base/assert.js';
import { pooledCopy } from '../../../base/bytes/pooled-bytes.js';
import type { Db } from '../../../engine/db.js';
import type { Snapshot as EngineSnapshot } from '../../../engine/read-state/snapshot.js';
import type { EntryReader } from '../../../engine/read/entry-reader.js';
import { COUNT_NONE, type Counting, type Snapshot, type StoredValue, type View } from '../../backend.js';
import { checkRowKey } from '../../rows/row-keys.js';
import { familyOfRow, storedKeyOfRow } from '../local-rows.js';
import { familyOfKey, storedKey } from './layout.js';
import type { PendingWrites } from './pending.js';

export interface SnapshotParts {
  readonly db: Db;
  readonly reader: EntryReader;
  readonly pending: PendingWrites;
  readonly nowMs: () => number;
}

export class EmbeddedSnapshot implements Snapshot {
  readonly #parts: SnapshotParts;
  #snapshot: EngineSnapshot | undefined;

  constructor(parts: SnapshotParts) {
    this.#parts = parts;
  }

  async open(): Promise<View> {
    const { db, reader, pending, nowMs } = this.#parts;
    await pending.batches.at(-1)?.promise.catch(() => undefined);
    this.#snapshot = db.snapshot();
    const view = new SnapshotView(reader, this.#snapshot.seq, nowMs());
    // The engine may already show the batch in flight, which a crash could still undo.
    const [inFlight] = pending.batches;
    if (inFlight?.isSent === true) await inFlight.promise.catch(() => undefined);
    return view;
  }

  close(): void {
    this.#snapshot?.close();
  }
}

class SnapshotView implements View {
  readonly nowMs: number;
  counting: Counting = COUNT_NONE;
  readonly #reader: EntryReader;
  readonly #seq: number;

  constructor(reader: EntryReader, seq: number, nowMs: number) {
    this.nowMs = nowMs;
    this.#reader = reader;
    this.#seq = seq;
  }

  get(key: Uint8Array): StoredValue | undefined {
    checkRowKey(key);
    const bytes = this.#read(familyOfKey(key), storedKey(key));
    return bytes && { bytes, expiresAt: this.#reader.expiresAt };
  }

  peek(key: Uint8Array): StoredValue | undefined {
    return this.get(key);
  }

  has(key: Uint8Array): boolean {
    return this.get(key) !== undefined;
  }

  getRow(key: Uint8Array): Uint8Array | undefined {
    const family = familyOfRow(key);
    return this.#read(family, storedKeyOfRow(key, family));
  }

  #read(family: number, key: Uint8Array): Uint8Array | undefined {
    const found = this.#reader.borrowAt(family, key, this.nowMs, this.#seq);
    if (found === undefined) return undefined;
    return found.isOwned ? found.bytes : pooledCopy(found.bytes, found.start, found.length);
  }

  readonly set = refuse;
  readonly delete = refuse;
  readonly putRow = refuse;
  readonly deleteRow = refuse;
  readonly random = refuse;
}

function refuse(): never {
  assert(false, 'embedded snapshot: a large read only reads');
}
