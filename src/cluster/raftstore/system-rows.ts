/** The batch operations that write the rows of a store's system family. */

import type { BatchOperation } from '../../engine/batch.js';
import { KIND_DELETE, KIND_PUT } from '../../engine/entry.js';
import { FAMILY_SYSTEM } from '../../engine/key.js';

export function systemDelete(key: Uint8Array): BatchOperation {
  const value = new Uint8Array(0);
  return { kind: KIND_DELETE, family: FAMILY_SYSTEM, key, value, expiresAt: 0, version: 0 };
}

export function systemPut(key: Uint8Array, value: Uint8Array): BatchOperation {
  return { kind: KIND_PUT, family: FAMILY_SYSTEM, key, value, expiresAt: 0, version: 0 };
}
