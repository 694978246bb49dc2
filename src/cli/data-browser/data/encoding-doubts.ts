/**
 * Decides whether stored bytes prove the encodings of an edit, as far as no record names them. The byte 0x31 is the
 * text "1", the JSON number 1 and the MessagePack number 49, and a save in the wrong one of these makes the row
 * unreadable for the application.
 */

import { asBuffer } from '../../../base/bytes/bytes.js';
import { readableKey } from '../../../base/text/escaped-text.js';
import type { StoredRow } from '../../../engine/read/row.js';
import { RECORD_FIELDS } from '../../../library/encoding/encoding-record.js';
import { coderOf } from '../../../library/encoding/encoding.js';
import {
  SAMPLE_ROWS,
  sampleEncodings,
  type SampledEncodings,
  sampleKeys,
  sampleOr,
  type SampleSource,
} from '../../../tools/decoded-rows/encoding-sample.js';
import { formatTaggedJson } from '../../../tools/decoded-rows/tagged-json.js';
import { cut } from '../shared/json-tree.js';
import { CELL_LENGTH_MAX, VALUE_BYTES_MAX } from '../shared/limits.js';
import type { Doubt, EncodingName, Place, PlaceInfo } from '../shared/messages.js';
import { isJsonContainer, isObjectRow, sampleValues, scopeOf } from './guess-encodings.js';

/** `bytes` and `utf8` store the same bytes for a text, so the choice between those two is harmless. */
const STRUCTURED = ['json', 'msgpack', 'object', 'ordered'] as const;
const READING_LENGTH = 60;

/**
 * An edit of `current` keeps its key, and is judged by its own value. A new row is judged by a sample of the
 * collection.
 */
export async function doubtsOf(
  source: SampleSource,
  place: Place,
  info: PlaceInfo,
  current: StoredRow | undefined,
): Promise<Doubt[]> {
  const { recorded = [] } = info;
  if (recorded.length === RECORD_FIELDS.length) return [];
  return (await sampledDoubts(source, place, info, current)).filter(({ part }) => !recorded.includes(part));
}

async function sampledDoubts(
  source: SampleSource,
  place: Place,
  { keyEncoding, valueEncoding }: PlaceInfo,
  current: StoredRow | undefined,
): Promise<Doubt[]> {
  if (current !== undefined) {
    return current.value.length > VALUE_BYTES_MAX ? [] : doubtAbout('valueEncoding', valueEncoding, [current.value]);
  }
  const scope = { ...scopeOf(place), hasMsgpackValues: false };
  const keys = await sampleOr([], sampleKeys(source, scope, SAMPLE_ROWS));
  const ownKeys = keys.map((key) => key.subarray(scope.prefix.length));
  // A single short key can decode as `ordered` by chance, so the sample as a whole must show that encoding.
  const isOrdered =
    keyEncoding === 'ordered' &&
    (await sampleOr<SampledEncodings | undefined>(undefined, sampleEncodings(source, scope)))?.hasOrderedKeys === true;
  return [
    ...(isOrdered ? [] : doubtAbout('keyEncoding', keyEncoding, ownKeys)),
    ...doubtAbout('valueEncoding', valueEncoding, await sampleOr([], sampleValues(source, scope))),
  ];
}

/** Returns no doubt only if there are items, and each of them proves the encoding. */
function doubtAbout(part: Doubt['part'], encoding: EncodingName, items: readonly Uint8Array[]): Doubt[] {
  if (items.length === 0) return [{ part, readings: [] }];
  const item = items.find((bytes) => !proves(encoding, bytes));
  if (item === undefined) return [];
  const readings: Doubt['readings'][number][] = [
    {
      encoding: 'bytes',
      text: cut(readableKey(item.subarray(0, CELL_LENGTH_MAX)), READING_LENGTH),
    },
  ];
  for (const other of STRUCTURED) {
    // Under `object`, any other value reads as it does under `msgpack`.
    if (other === 'object' && (part === 'keyEncoding' || !isObjectRow(item))) continue;
    const text = decodedText(item, other);
    if (text !== undefined) readings.push({ encoding: other, text: cut(text, READING_LENGTH) });
  }
  return [{ part, readings }];
}

/**
 * Other data does not form a JSON container, a row of `object`, or a MessagePack object with a named field by chance. A
 * scalar proves nothing.
 */
function proves(encoding: EncodingName, bytes: Uint8Array): boolean {
  if (encoding === 'json') return isJsonContainer(bytes);
  if (encoding === 'object') return isObjectRow(bytes);
  if (encoding === 'msgpack') return isMap(bytes) && /^\{"[^"]/.test(decodedText(bytes, encoding) ?? '');
  return encoding !== 'ordered' && STRUCTURED.every((other) => decodedText(bytes, other) === undefined);
}

/** True if the bytes begin with the MessagePack head of a fixmap, map 16 or map 32. */
function isMap([head = 0]: Uint8Array): boolean {
  return (head >= 0x80 && head <= 0x8f) || head === 0xde || head === 0xdf;
}

/** Returns undefined if the bytes are invalid in the encoding. */
function decodedText(bytes: Uint8Array, encoding: (typeof STRUCTURED)[number]): string | undefined {
  try {
    const value = coderOf(encoding, 'valueEncoding').decode(bytes);
    // JSON keeps its own text, because decoding rounds large numbers.
    return encoding === 'json' ? asBuffer(bytes).toString() : formatTaggedJson(value);
  } catch {
    return undefined;
  }
}
