/**
 * Chooses how to show plain rows whose encodings are not recorded. The page shows the choice, and the user
 * can change it.
 */

import { asBuffer } from '../../../base/bytes/bytes.js';
import { MARK } from '../../../library/encoding/object/format.js';
import { prefixOfPath } from '../../../tools/decoded-rows/collections.js';
import {
  decodedUnlessText,
  SAMPLE_ROWS,
  sampleEncodings,
  sampleKeys,
  sampleOr,
  type SampleScope,
  type SampleSource,
} from '../../../tools/decoded-rows/encoding-sample.js';
import { VALUE_BYTES_MAX } from '../shared/limits.js';
import type { Place, PlaceInfo } from '../shared/messages.js';

type Encodings = Pick<PlaceInfo, 'keyEncoding' | 'valueEncoding'>;

/**
 * Returns the encodings that the place names, and a guess for the others. Without a readable sample, the guess is
 * `bytes`.
 */
export async function guessEncodings(source: SampleSource, place: Place): Promise<Encodings> {
  const { keyEncoding, valueEncoding } = place;
  if (keyEncoding !== undefined && valueEncoding !== undefined) return { keyEncoding, valueEncoding };
  const unknown = { keyEncoding: 'bytes', valueEncoding: 'bytes' } as const;
  const guess = await sampleOr<Encodings>(unknown, guessed(source, place));
  return {
    keyEncoding: keyEncoding ?? guess.keyEncoding,
    valueEncoding: valueEncoding ?? guess.valueEncoding,
  };
}

export function scopeOf({ path }: Place): SampleScope {
  return { prefix: prefixOfPath(path), columnFamily: 'default', hasMsgpackValues: undefined };
}

async function guessed(source: SampleSource, place: Place): Promise<Encodings> {
  const scope = scopeOf(place);
  const { hasOrderedKeys, hasMsgpackValues } = await sampleEncodings(source, scope);
  const keyEncoding = hasOrderedKeys ? 'ordered' : 'bytes';
  if (hasMsgpackValues) return { keyEncoding, valueEncoding: 'msgpack' };
  const values = await sampleValues(source, scope);
  if (values.some(isObjectRow)) return { keyEncoding, valueEncoding: 'object' };
  // This also recognizes MessagePack that is no object, such as counters.
  if (decodedUnlessText(values, 'msgpack') !== undefined) return { keyEncoding, valueEncoding: 'msgpack' };
  const isJson = values.filter(isJsonContainer).length > values.length / 2;
  return { keyEncoding, valueEncoding: isJson ? 'json' : 'bytes' };
}

/** Returns values from both ends of a collection, up to VALUE_BYTES_MAX in all. */
export async function sampleValues(source: SampleSource, scope: SampleScope): Promise<Uint8Array[]> {
  const values: Uint8Array[] = [];
  let bytes = 0;
  for (const key of await sampleKeys(source, scope, SAMPLE_ROWS)) {
    const value = (await source.get(key))?.value;
    if (value === undefined) continue;
    if ((bytes += value.length) > VALUE_BYTES_MAX) break;
    values.push(value);
  }
  return values;
}

/** True for an array or object in the encoding `object`. Its lengths must all agree, which chance does not achieve. */
export function isObjectRow(value: Uint8Array): boolean {
  return value[0] === MARK && decodedUnlessText([value], 'object') !== undefined;
}

export function isJsonContainer(value: Uint8Array): boolean {
  const text = asBuffer(value).toString();
  try {
    return /^\s*[{[]/.test(text) && JSON.parse(text) !== undefined;
  } catch {
    return false;
  }
}
