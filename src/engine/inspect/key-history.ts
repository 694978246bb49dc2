/**
 * Finds everything that a workdir stores for one key: entries in WALs and tables, the range deletes that cover the key,
 * and the location of each value. The result is ordered by version and then sequence number, newest first, and an entry
 * is hidden by those before it.
 */

import { compareArrays, compareBytes, equalBytes } from '../../base/bytes/bytes.js';
import { RECORD_HEADER_BYTES, scanRecords } from '../../base/record-log/record-log.js';
import { type ReportedRange, reportedRangeOf } from '../corruption/findings.js';
import { soundEntries } from '../corruption/sound-entries.js';
import {
  entryKeyLength,
  entryKeyStart,
  entryKind,
  entryValueLength,
  entryValueStart,
  KIND_DELETE,
  KIND_RANGE_DELETE,
  KIND_VALUE_POINTER,
  NO_EXPIRY,
} from '../entry.js';
import { encodeKey, familyName, hashEncodedKey, keySuccessor } from '../key.js';
import type { VersionEdit } from '../manifest/version-edit.js';
import type { TableReader } from '../sst/table-reader.js';
import { pointerFileNumber, pointerLength, pointerStart } from '../value-pointer.js';
import { readRecord } from '../vlog/reader.js';
import { recoveredEnds } from './lost-values.js';
import type { Inspection } from './open-inspection.js';
import { openSalvageSources, type SalvageSources } from './salvage-sources.js';
import { type Gap, mayBeNewer, mayHold } from './salvage.js';
import { entryOfWal, type WalInspection } from './wal-inspection.js';

/**
 * The effect of an entry on a reader.
 * - visible: the reader gets its value.
 * - delete: the reader finds the key absent.
 * - shadowed, deleted: a newer put or a newer delete hides the entry (`hidden_by`).
 * - expired: the entry's time to live has passed.
 * - cut: the entry is in a WAL tail that the next open truncates.
 */
export type EntryState = 'visible' | 'delete' | 'shadowed' | 'deleted' | 'expired' | 'cut';

export interface StoredVersion {
  readonly state: EntryState;
  /** Sequence number of what hides it; null: nothing does. */
  readonly hidden_by: number | null;
  readonly kind: 'put' | 'delete' | 'range-delete';
  readonly seq: number;
  readonly version: number;
  /** Wall milliseconds; null: never. */
  readonly expires_at_ms: number | null;
  /** The length of the value, for a put. */
  readonly value_bytes: number | null;
  /** The deleted range, for a range delete. */
  readonly key_range: ReportedRange | null;
  /**
   * The file's name in the workdir, and the offset of the WAL record or table block. The offset is null for a table's
   * range deletes.
   */
  readonly file: string;
  readonly offset: number | null;
  /** True if the entry is in a WAL, so that the next open loads it into a memtable. */
  readonly is_in_memory: boolean;
  /** This field and the next two are set only for an entry in a table. */
  readonly level: number | null;
  readonly block: number | null;
  readonly origin: TableOrigin | null;
  /** Where the value lies, when it is not beside the key. */
  readonly value_log: ValuePlace | null;
}

export interface ValuePlace {
  readonly file: string;
  readonly offset: number;
  /** The length of the value-log record. */
  readonly bytes: number;
  readonly is_sound: boolean;
}

/** The history of a key in one column family. */
export interface KeyHistory {
  readonly family: string;
  /** unknown: something newer may have been in what cannot be read, or the value is corrupt. */
  readonly reader_sees: 'value' | 'nothing' | 'unknown';
  readonly versions: readonly StoredVersion[];
  /** The number of versions omitted because of the limit. */
  readonly versions_left_out: number;
}

/** An entry as it was found. */
interface Found {
  readonly kind: number;
  readonly seq: number;
  readonly version: number;
  readonly expiresAt: number;
  /** An owned copy of the value, of the value pointer, or of the end of a range delete. */
  readonly value: Uint8Array;
  readonly lower: Uint8Array;
  readonly wal?: WalInspection;
  readonly table?: TableReader;
  readonly level: number;
  readonly block?: number;
  /** The offset of the entry in a WAL, or of its block in a table. */
  readonly at?: number;
}

/** The entries to take from each table. A key that is written constantly may have more of them than fit in memory. */
interface Selection {
  readonly countMax: number;
  /** Default: any version. */
  readonly version?: number | undefined;
  /** The number of entries that were passed over. */
  leftOut: number;
}

interface TableOrigin {
  /** "flush", "compaction l0-runs", "ingest", "replace": the reason of the edit that named the table first. */
  readonly how: string;
  /** Wall milliseconds. */
  readonly at_ms: number;
  /** The tables that the same edit removed. */
  readonly from_tables: readonly number[];
}

export class KeyFinder {
  readonly #inspection: Inspection;
  readonly #sources: SalvageSources;
  readonly #ends: ReadonlyMap<number, number>;
  readonly #origins: ReadonlyMap<number, TableOrigin>;
  readonly #nowMs: number;

  /** `inspection` has everything open. The caller closes this first. */
  constructor(inspection: Inspection) {
    this.#inspection = inspection;
    this.#sources = openSalvageSources(inspection);
    this.#ends = recoveredEnds(inspection);
    this.#origins = tableOrigins(inspection.manifest.edits.map(({ edit }) => edit));
    this.#nowMs = inspection.env.clock.nowMs();
  }

  close(): void {
    this.#sources.close();
  }

  /**
   * undefined: nothing is stored of the key in this family. What cannot be read is among the findings of the
   * inspection.
   */
  find(family: number, key: Uint8Array, versionsMax: number): KeyHistory | undefined {
    const ekey = encodeKey(family, key);
    const gaps: Gap[] = [];
    const selection = { countMax: versionsMax, leftOut: 0 };
    const found = this.#collect(ekey, gaps, selection);
    if (found.length === 0 && gaps.length === 0) return undefined;
    const versions = this.#describe(found, ekey, versionsMax);
    const newest = versions.find(({ state }) => state !== 'cut');
    const isLost = this.#isLogDamaged() || gaps.some((gap) => this.#isDoubtful(gap, ekey, found));
    const isUnreadable = newest?.state === 'visible' && newest.value_log?.is_sound === false;
    const answer = newest?.state === 'visible' ? 'value' : 'nothing';
    return {
      family: familyName(family),
      reader_sees: isLost || isUnreadable ? 'unknown' : answer,
      versions,
      versions_left_out: found.length + selection.leftOut - versions.length,
    };
  }

  /**
   * Returns the value of the newest entry of a key, or of the one with `version`, even if it is hidden. It is undefined
   * for a delete and for an unreadable value.
   */
  value(family: number, key: Uint8Array, version?: number): Uint8Array | undefined {
    const entries = this.#collect(encodeKey(family, key), [], { countMax: 1, version, leftOut: 0 });
    const found = entries.find((one) => one.version === (version ?? one.version));
    if (found === undefined || found.kind === KIND_DELETE || found.kind === KIND_RANGE_DELETE) return undefined;
    if (found.kind !== KIND_VALUE_POINTER) return found.value;
    let read: Uint8Array | undefined;
    this.#inspection.findings.attempt(() => (read = this.#sources.valueLog.read(found.value, 0)));
    return read;
  }

  /** Newest first. */
  #collect(ekey: Uint8Array, gaps: Gap[], selection: Selection): Found[] {
    const found = this.#sources.wals.flatMap((wal) => entriesOfLog(wal, ekey));
    for (const { meta, level } of this.#sources.lost) {
      const { lower, upper } = meta;
      if (isWithin(ekey, lower, upper)) gaps.push({ lower, upper, meta, level, table: undefined });
    }
    for (const { table, level } of this.#sources.tables) {
      if (!isWithin(ekey, table.meta.lower, table.meta.upper)) continue;
      found.push(...this.#entriesOfTable(table, level, ekey, gaps, selection));
      found.push(...this.#rangeDeletesOf(table, level, ekey, gaps));
    }
    return found.sort((a, b) => b.version - a.version || b.seq - a.seq);
  }

  #entriesOfTable(table: TableReader, level: number, ekey: Uint8Array, gaps: Gap[], selection: Selection): Found[] {
    const { findings } = this.#inspection;
    const { meta } = table;
    const found: Found[] = [];
    const isRead = findings.attempt(
      () => {
        if (!table.mayContain(hashEncodedKey(ekey, 0, ekey.length))) return;
        const range = { lower: ekey, upper: keySuccessor(ekey) };
        const onDamage = (lower: Uint8Array, upper: Uint8Array): void => {
          gaps.push({ lower, upper, meta, level, table });
        };
        for (const entry of soundEntries(table, range, findings, onDamage)) {
          const { kind, seq, version, expiresAt, valueBytes, valueStart, valueLength } = entry;
          if (found.length >= selection.countMax || version !== (selection.version ?? version)) {
            selection.leftOut++;
            continue;
          }
          const value = valueBytes.slice(valueStart, valueStart + valueLength);
          const place = { table, level, block: entry.block, at: entry.blockOffset };
          found.push({ kind, seq, version, expiresAt, value, lower: ekey, ...place });
        }
      },
      reportedRangeOf(meta.lower, meta.upper),
    );
    if (!isRead) gaps.push({ lower: meta.lower, upper: meta.upper, meta, level, table: undefined });
    return found;
  }

  #rangeDeletesOf(table: TableReader, level: number, ekey: Uint8Array, gaps: Gap[]): Found[] {
    const { lower, upper, rangeTombstones } = table.meta;
    const found: Found[] = [];
    const isRead = this.#inspection.findings.attempt(
      () => {
        for (const one of table.rangeTombstones()) {
          if (!isWithin(ekey, one.lower, one.upper)) continue;
          const entry = { kind: KIND_RANGE_DELETE, seq: one.seq, version: one.version };
          const range = { lower: one.lower, value: one.upper };
          found.push({ ...entry, ...range, expiresAt: NO_EXPIRY, table, level });
        }
      },
      reportedRangeOf(lower, upper),
    );
    if (!isRead && rangeTombstones > 0) {
      gaps.push({ lower, upper, meta: table.meta, level, table: undefined });
    }
    return found;
  }

  #isLogDamaged(): boolean {
    const { all } = this.#inspection.findings;
    return all.some(({ kind, file }) => kind !== 'tail' && kind !== 'orphan' && /\.wal$/.test(file));
  }

  /** Returns true if the gap may have held an entry that would change what a reader gets. */
  #isDoubtful(gap: Gap, ekey: Uint8Array, found: readonly Found[]): boolean {
    const newest = found.find((one) => !this.#isCut(one));
    if (!mayHold(gap, ekey)) return false;
    return newest === undefined || mayBeNewer(gap, newest, newest.level);
  }

  #isCut({ wal, at }: Found): boolean {
    return wal !== undefined && (at ?? 0) >= (this.#ends.get(wal.fileNumber) ?? wal.validBytes);
  }

  #describe(found: readonly Found[], ekey: Uint8Array, versionsMax: number): StoredVersion[] {
    const records = recordOffsets(found);
    let newer: Found | undefined;
    return found.slice(0, versionsMax).map((one) => {
      const isCut = this.#isCut(one);
      const state = isCut ? 'cut' : this.#stateOf(one, newer);
      const hiddenBy = isCut || newer === undefined ? null : newer.seq;
      if (!isCut) newer = one;
      return this.#shown(one, ekey, state, hiddenBy, records);
    });
  }

  #stateOf({ kind, expiresAt }: Found, newer: Found | undefined): EntryState {
    const isDelete = (of: number): boolean => of === KIND_DELETE || of === KIND_RANGE_DELETE;
    if (newer !== undefined) return isDelete(newer.kind) ? 'deleted' : 'shadowed';
    if (isDelete(kind)) return 'delete';
    return expiresAt !== NO_EXPIRY && expiresAt <= this.#nowMs ? 'expired' : 'visible';
  }

  #shown(
    one: Found,
    ekey: Uint8Array,
    state: EntryState,
    hiddenBy: number | null,
    records: ReadonlyMap<Found, number>,
  ): StoredVersion {
    const { kind, seq, version, expiresAt, value, wal, table, level, block, at } = one;
    const isRange = kind === KIND_RANGE_DELETE;
    const valuePlace = kind === KIND_VALUE_POINTER ? this.#valuePlace(value, ekey, seq) : undefined;
    const isPut = kind !== KIND_DELETE && !isRange;
    return {
      state,
      hidden_by: hiddenBy,
      kind: isPut ? 'put' : isRange ? 'range-delete' : 'delete',
      seq,
      version,
      expires_at_ms: expiresAt === NO_EXPIRY ? null : expiresAt,
      value_bytes: isPut ? (valuePlace?.valueBytes ?? value.length) : null,
      key_range: isRange ? reportedRangeOf(one.lower, value) : null,
      file: this.#inspection.findings.nameOf((wal ?? table)?.path ?? ''),
      offset: records.get(one) ?? at ?? null,
      is_in_memory: wal !== undefined && state !== 'cut',
      level: table === undefined ? null : level,
      block: block ?? null,
      origin: this.#origins.get(table?.meta.fileNumber ?? 0) ?? null,
      value_log: valuePlace?.place ?? null,
    };
  }

  /** Follows a pointer, and checks what lies there. */
  #valuePlace(
    pointer: Uint8Array,
    ekey: Uint8Array,
    seq: number,
  ): { readonly place: ValuePlace; readonly valueBytes: number | undefined } {
    const { findings, segments, files } = this.#inspection;
    const fileNumber = pointerFileNumber(pointer, 0);
    const [offset, bytes] = [pointerStart(pointer, 0), pointerLength(pointer, 0)];
    const listed = files.find((one) => one.kind === 'valueLog' && one.fileNumber === fileNumber);
    const file = listed?.name ?? `value-log segment ${fileNumber}`;
    const segment = segments.get(fileNumber)?.file;
    const keys = reportedRangeOf(ekey, ekey);
    let isSound = false;
    let valueBytes: number | undefined;
    findings.attempt(() => {
      // If the segment could not be opened, this read throws the error that explains why.
      if (segment === undefined) {
        valueBytes = this.#sources.valueLog.read(pointer, 0).length;
        isSound = true;
        return;
      }
      const record = readRecord(segment, offset, bytes);
      valueBytes = record.valueLength;
      isSound = record.seq === seq && compareArrays(record.key, ekey) === 0;
      if (!isSound) findings.add('damage', file, offset, ANOTHER_ENTRY, keys);
    }, keys);
    return { place: { file, offset, bytes, is_sound: isSound }, valueBytes };
  }
}

const ANOTHER_ENTRY = 'value pointer leads to the record of another entry';

function isWithin(ekey: Uint8Array, lower: Uint8Array, upper: Uint8Array): boolean {
  return compareArrays(lower, ekey) <= 0 && compareArrays(ekey, upper) < 0;
}

/** Entries of the key, and range deletes that cover it. */
function entriesOfLog(wal: WalInspection, ekey: Uint8Array): Found[] {
  return wal.entries
    .filter((at) => isAbout(wal, at, ekey))
    .map((at) => {
      const entry = entryOfWal(wal, at);
      const { kind, seq, version, expiresAt, keyStart, valueStart } = entry;
      const value = wal.bytes.subarray(valueStart, valueStart + entry.valueLength);
      const lower = wal.bytes.subarray(keyStart, keyStart + entry.keyLength);
      return { kind, seq, version, expiresAt, value, lower, wal, level: -1, at };
    });
}

function isAbout({ view, bytes }: WalInspection, at: number, ekey: Uint8Array): boolean {
  const [start, length] = [entryKeyStart(view, at), entryKeyLength(view, at)];
  if (entryKind(view, at) !== KIND_RANGE_DELETE) {
    return length === ekey.length && equalBytes(ekey, 0, bytes, start, length);
  }
  if (compareBytes(bytes, start, length, ekey, 0, ekey.length) > 0) return false;
  const end = entryValueStart(view, at);
  return compareBytes(ekey, 0, ekey.length, bytes, end, entryValueLength(view, at)) < 0;
}

/** Where the record of each entry of a log begins, as "wal dump" has it. */
function recordOffsets(found: readonly Found[]): Map<Found, number> {
  const offsets = new Map<Found, number>();
  for (const wal of new Set(found.map((one) => one.wal))) {
    if (wal?.header === undefined) continue;
    const entries = found.filter((one) => one.wal === wal).sort((a, b) => (a.at ?? 0) - (b.at ?? 0));
    const scanner = scanRecords(wal.bytes, wal.length, wal.header);
    let next = 0;
    while (next < entries.length && scanner.next()) {
      const end = scanner.recordStart + RECORD_HEADER_BYTES + scanner.payloadLength;
      for (; next < entries.length; next++) {
        const one = entries[next] as Found;
        if ((one.at ?? 0) >= end) break;
        offsets.set(one, scanner.recordStart);
      }
    }
  }
  return offsets;
}

/**
 * Returns the origins by file number, as far as the manifest records them; a manifest rewrite discards this history. A
 * table that only changes its level keeps its origin.
 */
function tableOrigins(edits: readonly VersionEdit[]): Map<number, TableOrigin> {
  const origins = new Map<number, TableOrigin>();
  for (const { snapshot, reason, timeMs, addTables = [], removeTables = [] } of edits) {
    if (snapshot === true) continue;
    const replaced = removeTables.map(({ fileNumber }) => fileNumber);
    for (const { meta } of addTables) {
      if (replaced.includes(meta.fileNumber)) continue;
      origins.set(meta.fileNumber, { how: reason, at_ms: timeMs, from_tables: replaced });
    }
  }
  return origins;
}
