/** One stored entry as a line: "put default key @seq = value". */

import { formatTime } from '../../base/text/time-text.js';
import type { DumpedEntry } from '../../engine/inspect/stored-entry.js';
import { formatKey, formatPieces, type KeyFormat, OPEN_END } from '../format/key-format.js';

export interface EntryFormat {
  readonly key: KeyFormat;
  readonly value: KeyFormat;
  readonly isTerminal: boolean;
}

/** An upper estimate of an entry's JSON size, excluding its key and value. */
const JSON_FIELDS_BYTES = 64;

/** Yields the line in pieces, because a large value may exceed the maximum length of a string. */
export function* entryPieces(entry: DumpedEntry, format: EntryFormat): Generator<string, void, void> {
  const { key: keyFormat, value: valueFormat, isTerminal } = format;
  const { value, pointer, value_bytes: bytes, expires_at_ms: expiryMs } = entry;
  const key = formatKey(entry.key, keyFormat, isTerminal);
  const bound = entry.end ? formatKey(entry.end, keyFormat, isTerminal) : OPEN_END;
  const end = entry.end === undefined ? '' : ` .. ${bound}`;
  const version = entry.version === entry.seq ? '' : ` v${entry.version}`;
  const expiry = expiryMs === null ? '' : ` expires ${formatTime(expiryMs)}`;
  yield `${entry.kind} ${entry.family} ${key}${end} @${entry.seq}${version}${expiry}`;
  if (value !== undefined) {
    yield ' = ';
    yield* formatPieces(value, valueFormat, isTerminal);
  } else if (pointer !== undefined) {
    yield ` -> value log ${pointer.fid} at ${pointer.offset}, ${pointer.bytes} bytes`;
  } else if (bytes !== undefined) {
    yield ` (${bytes} bytes)`;
  }
}

/** Returns the size of an entry for checkJsonBytes. */
export function jsonBytesOf({ key, value, end }: DumpedEntry): number {
  return JSON_FIELDS_BYTES + key.length + (value?.length ?? 0) + (end?.length ?? 0);
}
