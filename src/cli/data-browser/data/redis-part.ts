/** Reads one page of a Redis value of any size. It fetches only the element rows that the page needs. */

import { NokvError } from '../../../base/errors.js';
import type { StoredRow } from '../../../engine/read/row.js';
import type { View } from '../../../redis/backend.js';
import { ChunkedString } from '../../../redis/keyspace/chunked-string.js';
import { Collection, type CollectionHost } from '../../../redis/keyspace/collection.js';
import { RedisError } from '../../../redis/protocol/reply.js';
import { bodyOfHead, isChunkedHead, isHead, typeOfValue } from '../../../redis/rows/head.js';
import type { RowSource } from '../../../tools/decoded-rows/app-view.js';
import { elementsOf } from '../../../tools/decoded-rows/redis-content.js';
import { readRow } from '../../../tools/row-store/export-rows.js';
import { PART_BYTES, PART_ELEMENTS, VALUE_BYTES_MAX } from '../shared/limits.js';
import type { ValuePart } from '../shared/messages.js';
import type { ShownValue } from './table.js';
import { plainValue, tooLarge } from './value-text.js';

/** The number of rows that are fetched at once. The size of the page is checked between such groups. */
const GROUP_ROWS = 16;
/** A UTF-8 character has at most this many bytes after its first. */
const CONTINUATION_BYTES = 3;

/**
 * Ends a run that needs a row which has not been fetched. The Redis types let this error pass, because they catch none.
 */
class RowWanted extends Error {}

/**
 * The Redis types read synchronously. As in the gateway of a cluster, a read therefore runs again until all its rows
 * have been fetched.
 */
class FetchedRows {
  readonly host: CollectionHost;
  readonly #source: RowSource;
  readonly #rows = new Map<string, Uint8Array | undefined>();
  readonly #wanted = new Map<string, Uint8Array>();

  constructor(source: RowSource, nowMs: number) {
    const want = (key: Uint8Array): string => {
      const name = Buffer.from(key).toString('latin1');
      if (!this.#rows.has(name)) this.#wanted.set(name, key);
      return name;
    };
    const getRow = (key: Uint8Array): Uint8Array | undefined => {
      const name = want(key);
      if (!this.#rows.has(name)) throw new RowWanted();
      return this.#rows.get(name);
    };
    const prefetch = (keys: readonly Uint8Array[]): void => keys.forEach(want);
    // The types use no other part of a view as long as they only read.
    const view = { nowMs, getRow, prefetch } as View;
    this.host = { view, writes: 0, onRow: () => undefined, onSave: () => undefined };
    this.#source = source;
  }

  /** Resolves to undefined if the read needs further rows of more than `bytesMax`. */
  async run<T>(read: () => T, bytesMax: number): Promise<T | undefined> {
    for (let bytes = 0; ;) {
      this.#wanted.clear();
      try {
        return read();
      } catch (error) {
        if (!(error instanceof RowWanted)) throw error;
      }
      const wanted = [...this.#wanted];
      for (let at = 0; at < wanted.length; at += GROUP_ROWS) {
        const sizes = await Promise.all(wanted.slice(at, at + GROUP_ROWS).map(([name, key]) => this.#fetch(name, key)));
        bytes += sizes.reduce((sum, size) => sum + size);
        if (bytes > bytesMax) return undefined;
      }
    }
  }

  /** Resolves to the size of the row. */
  async #fetch(name: string, key: Uint8Array): Promise<number> {
    const value = await readRow(this.#source, key);
    this.#rows.set(name, value);
    return value?.length ?? 0;
  }
}

/**
 * Returns the page that begins at element or byte `from`, or the last page if the value is shorter. `source` must be
 * the snapshot that `row` was read from. A value that fits one page has no `part`.
 * @throws (rejects) NokvError NOKV_ENCODING if the value is corrupt
 */
export async function readPart(source: RowSource, row: StoredRow, from: number, nowMs: number): Promise<ShownValue> {
  const rows = new FetchedRows(source, nowMs);
  const type = typeOfValue(row.value);
  try {
    for (let step = PART_ELEMENTS; ; step = Math.ceil(step / 4)) {
      const read = (): ShownValue =>
        type === 'string' ? stringPart(rows.host, row, from) : elementsPart(rows.host, row, from, step);
      const shown = await rows.run(read, step === 1 ? Infinity : 2 * VALUE_BYTES_MAX);
      if (shown === undefined) continue;
      if (shown.content.length <= VALUE_BYTES_MAX) return { ...shown, type };
      if (step === 1) return { ...shown, ...tooLarge(shown.content), type };
    }
  } catch (cause) {
    if (!(cause instanceof RedisError || cause instanceof RangeError)) throw cause;
    const reason = cause instanceof RedisError ? cause.text.replace(/^ERR /, '') : cause.message;
    throw new NokvError('NOKV_ENCODING', `Cannot show the Redis ${type}: ${reason}`, {
      hint: 'Read the key with a Redis client',
      cause,
    });
  }
}

function partOf(wanted: number, step: number, total: number): ValuePart {
  const from = wanted < total ? wanted : Math.max(0, total - step);
  return { from, to: Math.min(total, from + step), total, step };
}

function elementsPart(
  host: CollectionHost,
  { key, value, expiresAt }: StoredRow,
  from: number,
  step: number,
): ShownValue {
  const type = typeOfValue(value) as Collection['type'];
  const { count, slice } = elementsOf(new Collection(host, key, type, { bytes: value, expiresAt }));
  const part = partOf(from, step, count);
  const json = slice(part.from, part.to).join(',');
  const content = Buffer.from(type === 'hash' ? `{${json}}` : `[${json}]`);
  return { form: 'json', content, part: part.to - part.from < count ? part : undefined };
}

function stringPart(host: CollectionHost, { key, value, expiresAt }: StoredRow, wanted: number): ShownValue {
  let text: Pick<ChunkedString, 'length' | 'read'>;
  if (isChunkedHead(value)) {
    text = new ChunkedString(new Collection(host, key, 'string', { bytes: value, expiresAt }), expiresAt);
  } else {
    const whole = isHead(value) ? bodyOfHead(value) : value;
    text = { length: whole.length, read: (start, end) => whole.subarray(start, end) };
  }
  if (text.length <= VALUE_BYTES_MAX) return plainValue(text.read(0, text.length));
  const part = partOf(wanted, PART_BYTES, text.length);
  const bytes = text.read(part.from, part.to + CONTINUATION_BYTES);
  // Both ends move forward to the start of a character, so that each page of a text is valid, and no page loses a byte.
  const boundary = (at: number): number => {
    let next = at;
    while (next < at + CONTINUATION_BYTES && ((bytes[next] ?? 0) & 0xc0) === 0x80) next++;
    return next;
  };
  const [start, end] = [part.from === 0 ? 0 : boundary(0), boundary(part.to - part.from)];
  const aligned = plainValue(bytes.subarray(start, end));
  if (aligned.form === 'text') return { ...aligned, part: { ...part, from: part.from + start, to: part.from + end } };
  return { form: 'bytes', content: bytes.subarray(0, part.to - part.from), part };
}
