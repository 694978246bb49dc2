/** Searches a workdir for a value above a size limit, such as the limit of a write to a cluster. */

import { SLICE_BYTES, type SlicedWork } from '../../base/time/sliced-work.js';
import { ALL_ENTRIES, soundEntries } from '../corruption/sound-entries.js';
import { KIND_VALUE_POINTER } from '../entry.js';
import { shownKey } from '../shown-key.js';
import { rawValueLogBytes, type TableMeta } from '../sst/table-meta.js';
import { pointerRawLength } from '../value-pointer.js';
import { VALUE_RECORD_HEADER_BYTES } from '../vlog/format.js';
import type { Inspection } from './open-inspection.js';
import type { RawEntry } from './stored-entry.js';
import { entryOfWal } from './wal-inspection.js';

export interface LargeValue {
  /** The key, as messages show it. */
  readonly key: string;
  readonly bytes: number;
}

/** The plan reports corruption from its own findings. */
const NO_FINDINGS = { addError: (): void => undefined };

/**
 * Returns one stored value that exceeds `rowBytesMax` together with its key. It may be an overwritten one. The search
 * reads the WAL, and then the tables with the largest average rows until it has read `tableBytesMax`. It never reads
 * the value log.
 */
export function* findLargeValue(
  { wals, tables }: Inspection,
  rowBytesMax: number,
  tableBytesMax: number,
): SlicedWork<LargeValue | undefined> {
  for (const wal of wals) {
    for (const at of wal.entries) {
      const found = largeValueOf(entryOfWal(wal, at), rowBytesMax);
      if (found !== undefined) return found;
    }
  }
  const candidates = [...tables.values()]
    .filter(
      ({ meta }) =>
        meta.rawBytes > rowBytesMax ||
        meta.valueLog.some(({ bytes }) => bytes + (meta.valueLogSavedBytes ?? 0) > rowBytesMax),
    )
    .sort((a, b) => averageRowBytes(b.meta) - averageRowBytes(a.meta));
  let readBytes = 0;
  let [entryBytes, reported] = [0, 0];
  for (const table of candidates) {
    if (readBytes >= tableBytesMax) break;
    readBytes += table.meta.bytes;
    for (const entry of soundEntries(table, ALL_ENTRIES, NO_FINDINGS)) {
      const found = largeValueOf(entry, rowBytesMax);
      if (found !== undefined) return found;
      entryBytes += entry.keyLength + entry.valueLength;
      if (entryBytes - reported >= SLICE_BYTES) yield (reported = entryBytes);
    }
  }
  return undefined;
}

const averageRowBytes = (meta: TableMeta): number => (meta.rawBytes + rawValueLogBytes(meta)) / meta.entries;

function largeValueOf(entry: RawEntry, rowBytesMax: number): LargeValue | undefined {
  const { keyBytes, keyStart, keyLength, kind, valueBytes, valueStart, valueLength } = entry;
  const bytes =
    kind === KIND_VALUE_POINTER
      ? pointerRawLength(valueBytes, valueStart, valueLength) - VALUE_RECORD_HEADER_BYTES - keyLength
      : valueLength;
  // The limit counts the key too. An encoded key has two more bytes than the key itself, apart from escapes.
  if (bytes + keyLength - 2 <= rowBytesMax) return undefined;
  return { key: shownKey(keyBytes.subarray(keyStart, keyStart + keyLength)), bytes };
}
