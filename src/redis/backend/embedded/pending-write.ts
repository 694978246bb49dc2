/** A write that waits in a pending batch (pending.ts) until it is committed. */

import { EMPTY_BYTES } from '../../../base/bytes/bytes.js';
import type { BatchOperation } from '../../../engine/batch.js';
import { KIND_PUT } from '../../../engine/entry.js';
import { FAMILY_DEFAULT } from '../../../engine/key.js';
import type { KeyListener } from '../../relay.js';
import { databaseOf, NO_DATABASE } from '../../rows/row-keys.js';
import { EMPTY_KEY, nameOfStored } from './layout.js';

/** A put or delete. It implements BatchOperation, so it is passed to the engine without a copy. */
export class PendingWrite implements BatchOperation {
  readonly kind: number;
  readonly family: number;
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  readonly expiresAt: number;
  readonly version: number = 0;
  /** The hash of the key. */
  readonly hash: number;
  /** The index of this write in `WriteTable.all`. */
  index = 0;
  /** True if nothing else refers to the value's memory, so that it may be modified in place. */
  isFresh = false;
  /** The earlier write of the same key in this batch. It is kept for a rollback until the closure has finished. */
  previous: PendingWrite | undefined = undefined;

  constructor(kind: number, family: number, key: Uint8Array, value: Uint8Array, expiresAt: number, hash: number) {
    this.kind = kind;
    this.family = family;
    this.key = key;
    this.value = value;
    this.expiresAt = expiresAt;
    this.hash = hash;
  }

  /** The name of the key, for use as a map key. */
  get name(): string {
    return nameOfStored(this.family, this.key);
  }
}

/** Calls `onWrite` for the writes of Redis keys, and skips those of internal rows. */
export function reportKeyWrites(writes: readonly PendingWrite[], onWrite: KeyListener): void {
  for (const { kind, family, key, value, expiresAt } of writes) {
    const isKey = family === FAMILY_DEFAULT ? databaseOf(key) !== NO_DATABASE : key === EMPTY_KEY;
    if (!isKey) continue;
    onWrite(key === EMPTY_KEY ? EMPTY_BYTES : key, kind === KIND_PUT ? { bytes: value, expiresAt } : undefined);
  }
}
