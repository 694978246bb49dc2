/** Finds values that an embedded database can hold, but that a client cannot write to a cluster. */
import {
  entryKeyLength,
  entryKeyStart,
  entryKind,
  entryValueLength,
  entryValueStart,
  KIND_VALUE_POINTER,
} from '../engine/entry.js';
import type { Inspection } from '../engine/inspect/open-inspection.js';
import { ALL_ENTRIES, soundEntries } from '../engine/inspect/sound-entries.js';
import type { EntryCursor } from '../engine/iterators/entry-cursor.js';
import { shownKey } from '../engine/shown-key.js';
import { type TableMeta, rawValueLogBytes } from '../engine/table-meta.js';
import { VALUE_RECORD_HEADER_BYTES } from '../engine/vlog/format.js';
import { pointerRawLength } from '../engine/vlog/value-pointer.js';
import { WRITE_BYTES_MAX } from '../rpc/messages/kv.js';

type StoredEntry = Pick<
  EntryCursor,
  'keyBytes' | 'keyStart' | 'keyLength' | 'kind' | 'valueBytes' | 'valueStart' | 'valueLength'
>;

export interface LargeValue {
  /** The key, as messages show it. */
  readonly key: string;
  readonly bytes: number;
}

/** The plan reports corruption from its own findings. */
const NO_FINDINGS = { addError: (): void => undefined };

/**
 * Returns one stored value that is too large for a write, which may be an overwritten one. The search reads the WAL, and then the tables
 * with the largest average rows until it has read `tableBytesMax`. It never reads the value log.
 */
export function findLargeValue(
  { wals, tables }: Inspection,
  tableBytesMax: number,
): LargeValue | undefined {
  for (const { bytes, view, entries } of wals) {
    for (const at of entries) {
      const found = largeValueOf({
        ...{
          keyBytes: bytes,
          keyStart: entryKeyStart(view, at),
          keyLength: entryKeyLength(view, at),
        },
        ...{
          valueBytes: bytes,
          valueStart: entryValueStart(view, at),
          valueLength: entryValueLength(view, at),
        },
        kind: entryKind(view, at),
      });
      if (found !== undefined) return found;
    }
  }
  const candidates = [...tables.values()]
    .filter(
      ({ meta }) =>
        meta.rawBytes > WRITE_BYTES_MAX ||
        meta.valueLog.some(({ bytes }) => bytes + (meta.valueLogSavedBytes ?? 0) > WRITE_BYTES_MAX),
    )
    .sort((a, b) => averageRowBytes(b.meta) - averageRowBytes(a.meta));
  let readBytes = 0;
  for (const table of candidates) {
    if (readBytes >= tableBytesMax) break;
    readBytes += table.meta.bytes;
    for (const entry of soundEntries(table, ALL_ENTRIES, NO_FINDINGS)) {
      const found = largeValueOf(entry);
      if (found !== undefined) return found;
    }
  }
  return undefined;
}

const averageRowBytes = (meta: TableMeta): number =>
  (meta.rawBytes + rawValueLogBytes(meta)) / meta.entries;

function largeValueOf(entry: StoredEntry): LargeValue | undefined {
  const { keyBytes, keyStart, keyLength, kind, valueBytes, valueStart, valueLength } = entry;
  const bytes =
    kind === KIND_VALUE_POINTER
      ? pointerRawLength(valueBytes, valueStart, valueLength) -
        VALUE_RECORD_HEADER_BYTES -
        keyLength
      : valueLength;
  // The limit counts the key too. An encoded key has two more bytes than the key itself, apart from escapes.
  if (bytes + keyLength - 2 <= WRITE_BYTES_MAX) return undefined;
  return { key: shownKey(keyBytes.subarray(keyStart, keyStart + keyLength)), bytes };
}
