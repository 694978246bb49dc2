/**
 * A reusable holder of one found entry, so that a lookup allocates nothing. `bytes[start, start + length)` is
 * the value (or value pointer), *borrowed* until the next call into the database unless `isOwned` is set.
 */

import { detach, EMPTY_BYTES } from '../../base/bytes/bytes.js';

export class LookupResult {
  /** KIND_PUT, KIND_DELETE or KIND_VALUE_POINTER; 0 before the first lookup. */
  kind = 0;
  version = 0;
  seq = 0;
  /** Wall milliseconds or NO_EXPIRY. */
  expiresAt = 0;
  bytes = EMPTY_BYTES;
  /** A view of all of `bytes`, if one is available. Short values are copied faster through it. */
  view: DataView | undefined = undefined;
  start = 0;
  length = 0;
  /** True if `bytes` is exactly the value and nothing else refers to it, so the receiver may keep it. */
  isOwned = false;

  /** Points the result at another copy of its value. */
  setValue(bytes: Uint8Array, start: number, length: number, isOwned: boolean): void {
    this.bytes = bytes;
    this.view = undefined;
    this.start = start;
    this.length = length;
    this.isOwned = isOwned;
  }

  /** Returns a copy of the value, which the caller owns, with its metadata. */
  toEntry(): { value: Uint8Array; version: number; expiresAt: number } {
    const { bytes, start, length, version, expiresAt } = this;
    return { value: detach(bytes, start, length), version, expiresAt };
  }
}
