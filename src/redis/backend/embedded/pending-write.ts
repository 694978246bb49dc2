/** A write that waits in a batch (pending.ts) until the engine takes it. */
import type { BatchOperation } from '../../../engine/batch.js';
import { nameOfStored } from './layout.js';

/** One write. Its key and value are not altered; the engine takes it as it is. */
export class PendingWrite implements BatchOperation {
  readonly kind: number;
  readonly family: number;
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  readonly expiresAt: number;
  readonly version: number;
  /** Of the key. */
  readonly hash: number;
  /** In its table. */
  place: number;
  /** Nobody else has the memory of the value. */
  isFresh: boolean;
  /** The write of the same key and batch that it replaces; known until the body is over. */
  previous: PendingWrite | undefined;

  constructor(
    kind: number,
    family: number,
    key: Uint8Array,
    value: Uint8Array,
    expiresAt: number,
    hash: number,
  ) {
    this.kind = kind;
    this.family = family;
    this.key = key;
    this.value = value;
    this.expiresAt = expiresAt;
    this.version = 0;
    this.hash = hash;
    this.place = 0;
    this.isFresh = false;
    this.previous = undefined;
  }

  /** Of the key, for maps of names. */
  get name(): string {
    return nameOfStored(this.family, this.key);
  }
}
