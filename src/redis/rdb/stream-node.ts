/**
 * A node of a stream in RDB: a base id, and a listpack with some entries.
 *
 *   live entries | deleted entries | count of common fields | common fields | 0
 *   for each entry: flags | ms and sequence, minus those of the base | values, or count and pairs | count of these
 *   elements
 */

import { compareArrays } from '../../base/bytes/bytes.js';
import { check, ENTRY_DELETED, ENTRY_SAME_FIELDS, STREAM_ID_BYTES } from './format.js';
import { partsOfId, type RawId, rawId, type StreamEntryItem } from './items.js';
import { type Element, Elements, encodeListpack, readListpack } from './listpack.js';

export type NodeEntry = Pick<StreamEntryItem, 'id' | 'strings'>;

/** Flags and the two parts of the id. */
const ENTRY_HEAD_ELEMENTS = 3;
/** The maximum number of fields in an entry. No XADD can supply more. */
const FIELDS_MAX = 2 ** 19;
const DAMAGED = 'a node of a stream is damaged';

/** The entries that are not deleted. @throws RdbError */
export function* readStreamNode(base: RawId, listpack: Buffer): Generator<StreamEntryItem> {
  check(base.length === STREAM_ID_BYTES, DAMAGED);
  const [ms, sequence] = partsOfId(base);
  const elements = new Elements(readListpack(listpack));
  let live = Number(elements.integer());
  let deleted = Number(elements.integer());
  const common = readStrings(elements, 1);
  check(elements.integer() === 0, DAMAGED);
  while (elements.hasMore) {
    const flags = Number(elements.integer());
    const id = rawId(ms + BigInt(elements.integer()), sequence + BigInt(elements.integer()));
    const isCommon = (flags & ENTRY_SAME_FIELDS) !== 0;
    const strings = isCommon ? common.flatMap((field) => [field, elements.bytes()]) : readStrings(elements, 2);
    const count = isCommon ? common.length : 1 + strings.length;
    check(elements.integer() === ENTRY_HEAD_ELEMENTS + count, DAMAGED);
    if (flags & ENTRY_DELETED) {
      deleted--;
    } else {
      live--;
      yield { type: 'stream', part: 'entry', id, strings };
    }
  }
  check(live === 0 && deleted === 0, DAMAGED);
}

/** Reads a count of fields, then `perField` strings for each. */
function readStrings(elements: Elements, perField: number): Uint8Array[] {
  const fields = Number(elements.integer());
  check(fields > 0 && fields <= FIELDS_MAX, DAMAGED);
  return Array.from({ length: fields * perField }, () => elements.bytes());
}

/** The listpack of one or more entries. Its base is the id of the first. */
export function encodeStreamNode(entries: readonly NodeEntry[]): Buffer {
  const first = entries[0] as NodeEntry;
  const [baseMs, baseSequence] = partsOfId(first.id);
  const common = first.strings.filter((_, i) => i % 2 === 0);
  const parts: Element[][] = [[entries.length, 0, common.length], common, [0]];
  for (const { id, strings } of entries) {
    const [ms, sequence] = partsOfId(id);
    const isCommon =
      strings.length === first.strings.length &&
      common.every((field, i) => compareArrays(field, strings[2 * i] as Uint8Array) === 0);
    const rest = isCommon ? strings.filter((_, i) => i % 2 === 1) : [strings.length / 2, ...strings];
    const steps = [BigInt.asIntN(64, ms - baseMs), BigInt.asIntN(64, sequence - baseSequence)];
    parts.push([isCommon ? ENTRY_SAME_FIELDS : 0], steps, rest, [ENTRY_HEAD_ELEMENTS + rest.length]);
  }
  return encodeListpack(parts.flat());
}
