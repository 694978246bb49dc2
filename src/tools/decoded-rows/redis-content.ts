/**
 * Converts the content of a Redis key for display. A string keeps its bytes, and the other types become JSON:
 *
 *   list, set   ["a","b"]
 *   hash        {"name":"Ada"}
 *   zset        [{"member":"a","score":1.5}]
 *   stream      [{"id":"1-0","fields":["name","Ada"]}]
 *
 * Bytes that are not UTF-8 are {"$bytes":"BASE64"} as in tagged-json.ts, and "$bytes:BASE64" as the name of a hash
 * field.
 */

import { isUtf8 } from 'node:buffer';
import { asBuffer } from '../../base/bytes/bytes.js';
import { MIB } from '../../base/limits.js';
import type { StoredRow } from '../../engine/read/row.js';
import type { View } from '../../redis/backend.js';
import { ChunkedString } from '../../redis/keyspace/chunked-string.js';
import { Collection, type CollectionHost } from '../../redis/keyspace/collection.js';
import { bodyOfHead, isChunkedHead, isHead, typeOfValue } from '../../redis/rows/head.js';
import { List } from '../../redis/types/list/list.js';
import { idText } from '../../redis/types/stream/stream-id.js';
import { Stream } from '../../redis/types/stream/stream.js';
import { MemberTable } from '../../redis/types/table/member-table.js';
import { namesIn, slotCount } from '../../redis/types/table/table-slots.js';
import { SortedSet } from '../../redis/types/zset/sorted-set.js';

const JSON_BYTES_MAX = 128 * MIB;
const PORTION_ELEMENTS = 1024;
const BYTES_NAME = '$bytes:';

export interface Elements {
  readonly count: number;
  /** Returns the JSON of the elements in [from, to). */
  readonly slice: (from: number, to: number) => string[];
}

/**
 * Returns undefined for a hash whose fields have all expired at `nowMs`. `getRow` returns the element rows of the key.
 * @throws RedisError if the collection is damaged; RangeError if it is too large
 */
export function contentOf(
  { key, value, expiresAt }: StoredRow,
  getRow: View['getRow'],
  nowMs: number,
): Uint8Array | undefined {
  if (!isHead(value)) return value;
  // The types use no other part of a view as long as they only read.
  const view = { nowMs, getRow } as View;
  const host: CollectionHost = { view, writes: 0, onRow: () => undefined, onSave: () => undefined };
  const head = { bytes: value, expiresAt };
  const type = typeOfValue(value);
  if (type === 'string') {
    if (!isChunkedHead(value)) return bodyOfHead(value);
    return new ChunkedString(new Collection(host, key, type, head), expiresAt).read(0, Infinity);
  }
  const parts = joinedParts(elementsOf(new Collection(host, key, type, head)));
  if (type !== 'hash') return Buffer.concat([Buffer.from('['), ...parts, Buffer.from(']')]);
  return parts.length === 0 ? undefined : Buffer.concat([Buffer.from('{'), ...parts, Buffer.from('}')]);
}

/** Returns the elements with commas between them, in parts. */
function joinedParts({ count, slice }: Elements): Buffer[] {
  const parts: Buffer[] = [];
  for (let from = 0, bytes = 0; from < count; from += PORTION_ELEMENTS) {
    const json = slice(from, Math.min(from + PORTION_ELEMENTS, count)).join(',');
    if (json === '') continue;
    const part = Buffer.from(parts.length === 0 ? json : `,${json}`);
    parts.push(part);
    if ((bytes += part.length) > JSON_BYTES_MAX) throw new RangeError(`its JSON exceeds ${JSON_BYTES_MAX / MIB} MiB`);
  }
  return parts;
}

/** Gives access to the elements by their positions. @throws RedisError if the collection is damaged */
export function elementsOf(collection: Collection): Elements {
  switch (collection.type) {
    case 'list': {
      const list = new List(collection);
      return { count: list.length, slice: (from, to) => list.range(from, to).map(jsonOf) };
    }
    case 'set': {
      const set = new MemberTable(collection);
      return { count: slotCount(set), slice: (from, to) => namesIn(set, from, to).map(jsonOf) };
    }
    case 'hash': {
      const hash = new MemberTable(collection);
      const slice = (from: number, to: number): string[] => {
        const names = namesIn(hash, from, to);
        return [...hash.entriesOf(() => names)].map(([name, value]) => `${nameOf(name)}:${jsonOf(value)}`);
      };
      return { count: slotCount(hash), slice };
    }
    case 'zset': {
      const set = new SortedSet(collection);
      const slice = (from: number, to: number): string[] =>
        set.slice(from, to).map(({ member, score }) => `{"member":${jsonOf(member)},"score":${scoreOf(score)}}`);
      return { count: set.size, slice };
    }
    case 'stream': {
      const stream = new Stream(collection);
      const slice = (from: number, to: number): string[] =>
        stream
          .slice(from, to)
          .map(({ id, fields }) => `{"id":"${idText(id)}","fields":[${fields.map(jsonOf).join(',')}]}`);
      return { count: stream.length, slice };
    }
  }
}

function jsonOf(bytes: Uint8Array): string {
  const buffer = asBuffer(bytes);
  return isUtf8(buffer) ? JSON.stringify(buffer.toString()) : `{"$bytes":"${buffer.toString('base64')}"}`;
}

function nameOf(bytes: Uint8Array): string {
  const buffer = Buffer.from(bytes);
  const text = buffer.toString();
  const isText = isUtf8(buffer) && !text.startsWith(BYTES_NAME);
  return JSON.stringify(isText ? text : BYTES_NAME + buffer.toString('base64'));
}

function scoreOf(score: number): string {
  return Number.isFinite(score) ? String(score) : `{"$number":"${score}"}`;
}
