/** Turns an `insert` into a conditional write under the key that the fields of its row give. */

import { checkNames } from '../../../base/arguments/option-names.js';
import type { PutOptions } from '../../../base/arguments/types.js';
import { NokvError } from '../../../base/errors.js';
import type { CollectionKeys } from '../collection-keys.js';
import { encodedRow } from '../schema/encoded-row.js';
import { invalidRow, validate } from '../schema/validate.js';
import { EncodedValue, type Write, WRITE_NAMES, writeOf } from './writes.js';

export interface Insert {
  readonly write: Write;
  /** The row as a read would return it. */
  readonly row: unknown;
}

/**
 * Runs the schema once, because a default may give a field of the key a random value. `names` lists the options that
 * the call accepts. @throws TypeError, RangeError; NokvError NOKV_INVALID from the schema, or if the row gives no key
 */
export function insertOf(
  keys: CollectionKeys,
  given: unknown,
  options: PutOptions,
  names: ReadonlySet<string>,
): Insert {
  const { ownKey, schema, name: collection } = keys;
  if (ownKey === undefined) {
    throw new NokvError('NOKV_INVALID', `Cannot insert into collection "${collection}": it was defined without a key`, {
      details: { collection },
      hint: "Pass the fields of the key to define, as in { key: 'id' }, or use put",
    });
  }
  checkNames(options, names);
  const result = schema === undefined ? { value: given } : validate(schema, given);
  if (result.issues) throw invalidRow(keys, undefined, result.issues);
  const key = ownKey.of(result.value);
  const bytes = encodedRow(keys, key, result.value);
  const write = writeOf(keys, key, new EncodedValue(bytes), { ...options, ifAbsent: true }, WRITE_NAMES.put);
  return {
    write: Object.assign(write, { isInsert: true }),
    // A decoded value may share its bytes, and the caller may change it while the write waits.
    row: keys.format.valueFromPart(bytes, 0, bytes.length, key),
  };
}
