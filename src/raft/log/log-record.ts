/**
 * What a record of the raft log holds: for each region that a turn touched, one part. Page:
 * docs/internals/formats/raft-log.md.
 *
 *   part = kind u8 , region varint , fields by kind
 *
 *   append    hard state , entries      what was there from the first of them on is replaced
 *   copy      entries                   written once more to free an old segment; replaces nothing
 *   truncate  index , term              entries up to it are gone
 *   reset     index , term , hard state the log restarts after that entry
 *   gone      -                         the region is not here any more, nor are its votes
 *   state     hard state , index , term first record of a segment: how each region stands
 *
 *   hard state = term , vote , commit           entries = count , first index , (type u8 , term , length , bytes)*
 */

import { ByteReader } from '../../base/bytes/byte-reader.js';
import type { ByteWriter } from '../../base/bytes/byte-writer.js';
import { CorruptionError } from '../../base/errors.js';
import { Entry, type EntryType, HardState, NO_DATA } from '../core/index.js';

export const PART_APPEND = 1; // on disk
export const PART_COPY = 2; // on disk
export const PART_TRUNCATE = 3; // on disk
export const PART_RESET = 4; // on disk
export const PART_GONE = 5; // on disk
export const PART_STATE = 6; // on disk

export const PART_NAMES = ['', 'append', 'copy', 'truncate', 'reset', 'gone', 'state'] as const;

/** Record types of the framing: the first record of a segment, and all others. */
export const RECORD_STATES = 1; // on disk
export const RECORD_TURN = 2; // on disk

/** Set in the type byte of an entry that has no data at all, which is not the same as empty data. */
const FLAG_NO_DATA = 0x80; // on disk

/** Where an entry lies in its segment, for reading it again. */
export interface EntryPlace {
  readonly entry: Entry;
  /** Offset of its data. */
  readonly dataStart: number;
}

export interface LogPart {
  readonly kind: number;
  readonly regionId: number;
  readonly hardState: HardState | undefined;
  readonly entries: readonly EntryPlace[];
  readonly index: number;
  readonly term: number;
}

export function putHardState(writer: ByteWriter, state: HardState): void {
  writer.varint(state.term);
  writer.varint(state.vote);
  writer.varint(state.commit);
}

/** `onData` is told where the data of each entry begins, counted from the start of the writer. */
export function putEntries(
  writer: ByteWriter,
  entries: readonly Entry[],
  onData: (entry: Entry, dataStart: number) => void,
): void {
  writer.varint(entries.length);
  const first = entries[0];
  if (first === undefined) return;
  writer.varint(first.index);
  for (const entry of entries) {
    writer.u8(entry.type | (entry.data === NO_DATA ? FLAG_NO_DATA : 0));
    writer.varint(entry.term);
    writer.varint(entry.data.length);
    onData(entry, writer.length);
    writer.raw(entry.data);
  }
}

/**
 * The parts of a payload that lies at `bytes[start, start + length)`; `file` is for messages. @throws CorruptionError
 */
export function decodeParts(bytes: Uint8Array, start: number, length: number, file: string): LogPart[] {
  const reader = new ByteReader(bytes, start, start + length);
  const parts: LogPart[] = [];
  while (reader.ok && reader.at < reader.end) parts.push(decodePart(reader));
  if (!reader.ok) {
    throw new CorruptionError('raft log record does not decode', { file, offset: reader.at });
  }
  return parts;
}

function decodePart(reader: ByteReader): LogPart {
  const kind = reader.u8();
  const regionId = reader.read();
  const none = { kind, regionId, hardState: undefined, entries: [], index: 0, term: 0 };
  switch (kind) {
    case PART_APPEND:
      return { ...none, hardState: readHardState(reader), entries: readEntries(reader) };
    case PART_COPY:
      return { ...none, entries: readEntries(reader) };
    case PART_TRUNCATE:
      return { ...none, index: reader.read(), term: reader.read() };
    case PART_RESET:
    case PART_STATE: {
      const [index, term] = [reader.read(), reader.read()];
      return { ...none, index, term, hardState: readHardState(reader) };
    }
    case PART_GONE:
      return none;
    default:
      reader.ok = false;
      return none;
  }
}

function readHardState(reader: ByteReader): HardState {
  const [term, vote, commit] = [reader.read(), reader.read(), reader.read()];
  return new HardState(term, vote, commit);
}

function readEntries(reader: ByteReader): EntryPlace[] {
  const places: EntryPlace[] = [];
  const count = reader.read();
  if (count === 0) return places;
  const first = reader.read();
  for (let i = 0; i < count && reader.ok; i++) {
    const type = reader.u8();
    const term = reader.read();
    const length = reader.read();
    const dataStart = reader.at;
    const data = reader.raw(length);
    const entryType = (type & ~FLAG_NO_DATA) as EntryType;
    const entry = new Entry(entryType, term, first + i, type >= FLAG_NO_DATA ? NO_DATA : data);
    places.push({ entry, dataStart });
  }
  return places;
}
