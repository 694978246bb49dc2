/** Connects `modify` (engine/concurrency/modify.ts) to a defined collection and its schema. */

import type { RowEntry } from '../../../base/arguments/types.js';
import type { Awaitable } from '../../../base/awaitable.js';
import type { ModifiedRow, NewExpiry } from '../../../engine/concurrency/modify.js';
import type { CollectionKeys } from '../collection-keys.js';
import { copied } from '../copied-argument.js';
import { checkKey } from '../key-arguments.js';
import { encodedRow } from '../schema/encoded-row.js';
import { modifiedOutput } from '../schema/modified-output.js';
import { EncodedValue } from './writes.js';

/** The view of a transaction on the collection. */
interface View {
  getEntry(key: unknown, options: object): unknown;
  put(key: unknown, value: unknown, options: NewExpiry): void;
}

const AS_BYTES = { valueEncoding: 'bytes' } as const;

/**
 * The row is read as bytes, because the caller's function may change its argument in place, and the schema needs the
 * original.
 */
export function modifiedRow(keys: CollectionKeys, given: unknown): ModifiedRow<View> {
  const { format, schema } = keys;
  checkKey(keys, given);
  const key = copied(given);
  const decode = (bytes: Uint8Array): unknown => format.valueFrom(bytes, key);
  return {
    strayWrites: keys.host.store.strayWrites,
    read: (view) => view.getEntry(key, AS_BYTES) as Awaitable<RowEntry | undefined>,
    decode,
    write: (view, result, expiry, stored) => {
      const row = schema === undefined ? result : modifiedOutput(keys, schema, key, stored, result);
      const bytes = encodedRow(keys, key, row);
      view.put(key, new EncodedValue(bytes), expiry);
      return decode(bytes);
    },
  };
}
