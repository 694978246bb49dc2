/**
 * Recognizes `ordered` keys and `msgpack` values in a sample of rows. The data browser uses this to show rows whose
 * encodings are not recorded.
 *
 * A wrong guess shows wrong values, so decoding alone is not enough: many short byte strings are
 * valid in both encodings by chance. Every sampled row must decode, and the sample must also contain something that
 * text and binary data rarely do.
 */

import { isUtf8 } from 'node:buffer';
import { NokvError } from '../../base/errors.js';
import { printableText } from '../../base/text/escaped-text.js';
import type { FamilyName } from '../../engine/options.js';
import { NodeClock } from '../../env/node-clock.js';
import { COLLECTIONS_MARK } from '../../library/encoding/collection-prefix.js';
import { coderOf } from '../../library/encoding/encoding.js';
import type { RowSource } from './app-view.js';
import { firstRows } from './collections.js';

export const SAMPLE_ROWS = 16;
/** The time limit of a sample, which may need other regions of a cluster than the write does. */
const SAMPLE_MS = 3000;
/** No further value is read once the sampled values have this size. */
const SAMPLE_BYTES = 1024 * 1024;
/** A shorter string could be a 32-bit number or an IPv4 address whose first byte happens to be the head of a string. */
const TELLING_LENGTH = 4;
/** The number of keys of one type that chance does not explain, even if each of them is short. */
const TELLING_KEYS = 6;

export type SampleSource = Pick<RowSource, 'get' | 'scan'>;

export interface SampledEncodings {
  readonly hasOrderedKeys: boolean;
  readonly hasMsgpackValues: boolean;
}

export interface SampleScope {
  /** The prefix of the collection's own rows. If it is empty, the sample covers the rows outside all collections. */
  readonly prefix: Uint8Array;
  readonly columnFamily: FamilyName;
  /** Whether the values are `msgpack`, if the user has named their encoding. The sample then reads no values. */
  readonly hasMsgpackValues: boolean | undefined;
}

/**
 * Samples both ends of a collection, so that one whose key prefixes hold different kinds of data is not judged by its
 * first prefix.
 * @throws (rejects) the errors of the reads
 */
export async function sampleEncodings(source: SampleSource, scope: SampleScope): Promise<SampledEncodings> {
  const { prefix, columnFamily } = scope;
  const keys = await sampleKeys(source, scope, SAMPLE_ROWS);
  const hasMsgpackValues = scope.hasMsgpackValues ?? (await holdMsgpackObjects(source, keys, columnFamily));
  const ownKeys = keys.map((key) => key.subarray(prefix.length));
  return { hasOrderedKeys: areOrderedKeys(ownKeys, hasMsgpackValues), hasMsgpackValues };
}

/** Returns up to `count` stored keys, half of them from each end. */
export async function sampleKeys(
  source: SampleSource,
  { prefix, columnFamily }: Pick<SampleScope, 'prefix' | 'columnFamily'>,
  count: number,
): Promise<Uint8Array[]> {
  const bounds = prefix.length === 0 ? { lt: COLLECTIONS_MARK } : { prefix };
  const range = { ...bounds, columnFamily, limit: count / 2 };
  const first = await firstRows(source, range);
  const gt = first.at(-1)?.key;
  const last = gt === undefined ? [] : await firstRows(source, { ...range, gt, reverse: true });
  return [...first, ...last].map(({ key }) => key);
}

/**
 * Resolves to `fallback` if the sample fails with a NokvError or takes too long, because a sample must never stop a
 * command.
 */
export function sampleOr<T>(fallback: NoInfer<T>, sample: Promise<T>): Promise<T> {
  return new Promise<T>((resolve, reject) => {
    const timer = new NodeClock().setTimer(SAMPLE_MS, () => resolve(fallback));
    void sample.then(resolve, reject).finally(() => timer.cancel());
  }).catch((error: unknown) => {
    if (error instanceof NokvError) return fallback;
    throw error;
  });
}

/** Returns the decoded items, or undefined if one of them is invalid in the encoding, or if all of them are text. */
export function decodedUnlessText(
  items: readonly Uint8Array[],
  encoding: 'ordered' | 'msgpack' | 'object',
): unknown[] | undefined {
  if (items.every(isText)) return undefined;
  const coder = coderOf(encoding, 'valueEncoding');
  try {
    return items.map((item) => coder.decode(item));
  } catch {
    return undefined;
  }
}

/** Beside `msgpack` values, which show that the application uses encodings, a single key that decodes is enough. */
function areOrderedKeys(keys: readonly Uint8Array[], hasMsgpackValues: boolean): boolean {
  // Almost any bytes decode as a byte string if they begin with its head, as the addresses 192.x.x.x do.
  const decoded = (decodedUnlessText(keys, 'ordered') ?? []).filter((key) => !(key instanceof Uint8Array));
  if (hasMsgpackValues) return decoded.length > 0;
  // A run of 16-bit counters can decode as strings of one character.
  const alike = decoded.filter(
    (key) => typeof key === typeof decoded[0] && (typeof key !== 'string' || key.length > 1),
  );
  return alike.length >= TELLING_KEYS || decoded.some(isTellingKey);
}

function isTellingKey(key: unknown): boolean {
  if (typeof key !== 'string') return typeof key === 'object' && key !== null;
  const bytes = Buffer.from(key);
  return bytes.length >= TELLING_LENGTH && printableText(bytes) !== undefined;
}

/** Reads one value at a time, so that a collection of large text or binary values costs a single read. */
async function holdMsgpackObjects(
  source: SampleSource,
  keys: readonly Uint8Array[],
  columnFamily: FamilyName,
): Promise<boolean> {
  let [bytes, hasNamedField] = [0, false];
  for (const key of keys) {
    const value = (await source.get(key, { columnFamily }))?.value;
    // The row has been deleted since the scan.
    if (value === undefined) continue;
    const fieldAt = mapHeaderBytes(value);
    if (fieldAt === undefined || decodedUnlessText([value], 'msgpack') === undefined) return false;
    hasNamedField ||= isStringHead(value[fieldAt] ?? 0);
    if ((bytes += value.length) >= SAMPLE_BYTES) break;
  }
  return hasNamedField;
}

/**
 * Returns the size of the MessagePack header of a fixmap, map 16 or map 32, or undefined if the value begins with none.
 */
function mapHeaderBytes([head = 0]: Uint8Array): number | undefined {
  if (head >= 0x80 && head <= 0x8f) return 1;
  return head === 0xde ? 3 : head === 0xdf ? 5 : undefined;
}

/** True for the MessagePack types fixstr, unless it is empty, and str 8. */
function isStringHead(byte: number): boolean {
  return (byte > 0xa0 && byte <= 0xbf) || byte === 0xd9;
}

/** True for UTF-8 without ASCII control characters other than white space. */
function isText(bytes: Uint8Array): boolean {
  return isUtf8(bytes) && bytes.every((byte) => byte >= 0x20 || (byte >= 0x09 && byte <= 0x0d));
}
