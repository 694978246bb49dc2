/**
 * The patterns of SORT's BY and GET. The first `*` stands for the element, and the result names a string. `->field` at the
 * end names a field of a hash. `#` is the element itself.
 */
import { KEY_BYTES_MAX } from '../../../base/limits.js';
import { type Keyspace, WRONG_TYPE } from '../../keyspace/keyspace.js';
import { rowKeyOf } from '../../keyspace/row-keys.js';
import { MemberTable } from '../../types/table/member-table.js';
import { ELEMENT_STEPS, spend } from '../../time-slice.js';

const ARROW = '->';

/** Redis reads patterns and scores as strings of C, which end at the first NUL. */
export function beforeNul<T extends Uint8Array>(bytes: T): T {
  const end = bytes.indexOf(0);
  return end < 0 ? bytes : (bytes.subarray(0, end) as T);
}

/** The value for each element; undefined where the key is missing or has another type. */
export function* lookUpAll(
  keyspace: Keyspace,
  pattern: Buffer,
  elements: readonly Uint8Array[],
): Generator<Uint8Array | undefined> {
  const text = beforeNul(pattern);
  const star = text.indexOf('*');
  if (star < 0) {
    yield* text.length === 1 && text.includes('#') ? elements : elements.map(() => undefined);
    return;
  }
  const arrow = text.indexOf(ARROW, star);
  const hasField = arrow >= 0 && arrow + ARROW.length < text.length;
  const prefix = pattern.subarray(0, star);
  const suffix = pattern.subarray(star + 1, hasField ? arrow : undefined);
  const keyOf = (element: Uint8Array): Buffer | undefined => {
    if (prefix.length + element.length + suffix.length > KEY_BYTES_MAX) return undefined;
    spend(ELEMENT_STEPS + prefix.length + element.length + suffix.length);
    const key = Buffer.concat([prefix, element, suffix]);
    return rowKeyOf(keyspace.db, key).length > KEY_BYTES_MAX ? undefined : key;
  };
  keyspace.prefetch(() => elements.map(keyOf).filter((key) => key !== undefined));
  if (hasField) {
    yield* fieldOfEach(keyspace, elements, keyOf, pattern.subarray(arrow + ARROW.length));
    return;
  }
  for (const element of elements) {
    const key = keyOf(element);
    yield key && keyspace.getIfString(key);
  }
}

function* fieldOfEach(
  keyspace: Keyspace,
  elements: readonly Uint8Array[],
  keyOf: (element: Uint8Array) => Buffer | undefined,
  field: Buffer,
): Generator<Uint8Array | undefined> {
  // A cluster fetches the rows of all hashes together. A database needs only one hash in memory at a time.
  const step = keyspace.view.prefetch === undefined ? 1 : elements.length;
  for (let start = 0; start < elements.length; start += step) {
    const hashes = elements
      .slice(start, start + step)
      .map((element) => hashAt(keyspace, keyOf(element)));
    for (const hash of hashes) hash?.rows?.prefetch(() => [field]);
    for (const hash of hashes) hash?.rows?.prefetchValues(() => [field]);
    for (const hash of hashes) yield hash?.get(field);
  }
}

function hashAt(keyspace: Keyspace, key: Buffer | undefined): MemberTable | undefined {
  try {
    return key && MemberTable.open(keyspace, key, 'hash');
  } catch (error) {
    if (error === WRONG_TYPE) return undefined;
    throw error;
  }
}
