/** Constructors for the batch operations that the gateway adds to the writes of its clients. */

import { EMPTY_BYTES } from '../../../base/bytes/bytes.js';
import type { BatchOperation } from '../../../engine/batch.js';
import { KIND_DELETE, KIND_PUT, KIND_RANGE_DELETE, NO_EXPIRY } from '../../../engine/entry.js';
import { encodeKey } from '../../../engine/key.js';

export function putOf(family: number, key: Uint8Array, value: Uint8Array): BatchOperation {
  return operation(KIND_PUT, family, key, value);
}

export function deleteOf(family: number, key: Uint8Array): BatchOperation {
  return operation(KIND_DELETE, family, key, EMPTY_BYTES);
}

/** Returns a range delete of [start, end). An undefined `end` stands for the end of the family. */
export function rangeDeleteOf(family: number, start: Uint8Array, end: Uint8Array | undefined): BatchOperation {
  const upper = end === undefined ? Uint8Array.of(family + 1) : encodeKey(family, end);
  return operation(KIND_RANGE_DELETE, family, start, upper);
}

function operation(kind: number, family: number, key: Uint8Array, value: Uint8Array): BatchOperation {
  return { kind, family, key, value, expiresAt: NO_EXPIRY, version: 0 };
}
