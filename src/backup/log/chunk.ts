/**
 * A chunk of the change log. See docs/internals/formats/change-log.md.
 *
 *   header   one line of JSON
 *   body     entries: a type byte, and then varints and byte strings
 *   sum      CRC-32 of both, u32 little-endian
 *
 * A chunk's name repeats its number, its sum and the sum of its predecessor. A listing therefore shows how the chunks
 * connect, and two different chunks never have the same name: a late or repeated put cannot replace anything.
 */

import { TextEncoder } from 'node:util';
import { ByteReader } from '../../base/bytes/byte-reader.js';
import type { ByteWriter } from '../../base/bytes/byte-writer.js';
import { readU32, writeU32 } from '../../base/bytes/codec.js';
import { crc32 } from '../../base/bytes/crc32.js';
import { CorruptionError, FormatError } from '../../base/errors.js';
import { jsonLine, parseObject } from '../../base/files/json-file.js';
import type { StoredObject } from '../../base/object-store.js';
import { hex32 } from '../../base/text/hex.js';
import type { LoggedChange, LoggedTransaction, LogPoint, Stretch } from './change-source.js';
import { chunkFolder, folderOf, padded } from './layout.js';
import { usersChangeOf, type UsersEntry } from './logged-users.js';

const LOG_FORMAT = 1;
/** The `run` of a source that has none. */
export const NO_RUN = '0';

const TRANSACTION = 1; // on disk, frozen
const PUT = 2;
const DELETE = 3;
const DELETE_RANGE = 4;
const SUM_BYTES = 4;
const STEP_BYTES = 2 * 1024 * 1024;

export interface ChunkHeader {
  readonly chain: string;
  /** The first chunk of a chain has the number 0, and no changes. */
  readonly number: number;
  /** The sum of the preceding chunk, or 0. */
  readonly previous: number;
  /** The run of the follower that wrote the chunk. */
  readonly run: string;
  /** The point after the chunk. Undefined if the chunk ends where the source cannot resume. */
  readonly point: LogPoint | undefined;
  /** The time of the newest transaction so far. */
  readonly lastMs: number;
  /** Repeated in every chunk until the checkpoint has passed the stretch. */
  readonly unknown: Stretch | undefined;
  /** See `ChangeSource.workdirFormat`. */
  readonly workdirFormat?: number | undefined;
  /** See `ChangeSource.reportsNonces`. */
  readonly reportsNonces?: boolean | undefined;
  /**
   * True in the log of a database, unless a release wrote the chunk whose follower could miss an ingest
   * (sequence-holes.ts).
   */
  readonly isGapChecked?: boolean | undefined;
  /**
   * True in the log of a database, unless a release wrote the chunk whose follower could log a pending ingest
   * (early-ingests.ts).
   */
  readonly isCommitted?: boolean | undefined;
  /** The changes of a workdir's users, in commit order (logged-users.ts). Absent if there are none. */
  readonly users?: readonly UsersEntry[] | undefined;
  /** True if `users` lacks no change since the preceding chunk. Releases up to 0.9.0 do not log the users. */
  readonly reportsUsers?: boolean | undefined;
  /**
   * True in the log of a database, unless a release wrote the chunk whose follower does not note its run in the
   * workdir's origin file.
   */
  readonly notesRun?: boolean | undefined;
}

/** A chunk, as its name describes it. */
export interface ChunkInfo extends StoredObject {
  readonly number: number;
  readonly previous: number;
  readonly sum: number;
  readonly end: ChunkEnd | undefined;
}

export interface ChunkEnd extends Pick<LogPoint, 'checkpointMs' | 'sequence'> {
  readonly run: string;
}

/** A chunk that ends at a point. */
export interface ClosedChunk extends ChunkInfo {
  readonly end: ChunkEnd;
}

export interface Chunk {
  readonly header: ChunkHeader;
  readonly info: ChunkInfo;
  /** The whole object. */
  readonly bytes: Uint8Array;
}

export const isClosed = (chunk: ChunkInfo): chunk is ClosedChunk => chunk.end !== undefined;

export function writeTransaction(body: ByteWriter, timeMs: number, sequence: number): void {
  body.u8(TRANSACTION);
  body.varint(timeMs);
  body.varint(sequence);
}

export function writeChange(body: ByteWriter, change: LoggedChange): void {
  body.u8(change.type === 'put' ? PUT : change.type === 'del' ? DELETE : DELETE_RANGE);
  body.u8(change.family);
  if (change.type === 'deleteRange') {
    body.sized(change.start);
    body.optional(change.end);
    return;
  }
  body.sized(change.key);
  if (change.type === 'del') return;
  body.varint(change.expiresAt);
  body.sized(change.value);
}

export function encodeChunk(header: ChunkHeader, body: Uint8Array): Chunk {
  const steps = encodeChunkSteps(header, body);
  for (;;) {
    const { done, value } = steps.next();
    if (done === true) return value;
  }
}

/** Pauses before each step of a large body, because copying it to new memory at once would block the event loop. */
export function* encodeChunkSteps(header: ChunkHeader, body: Uint8Array): Generator<void, Chunk, void> {
  const line = versionedLine(header);
  const length = line.length + body.length;
  const bytes = new Uint8Array(length + SUM_BYTES);
  bytes.set(line);
  let sum = crc32(line, 0, line.length);
  for (let at = 0; at < body.length; at += STEP_BYTES) {
    if (body.length > STEP_BYTES) yield;
    const piece = body.subarray(at, at + STEP_BYTES);
    bytes.set(piece, line.length + at);
    sum = crc32(piece, 0, piece.length, sum);
  }
  writeU32(bytes, length, sum);
  return { header, info: infoOf(header, bytes), bytes };
}

/** Checks the sum and decodes the header. `file` names the chunk in errors. @throws CorruptionError, FormatError */
export function decodeChunk(bytes: Uint8Array, file: string): Chunk {
  const length = bytes.length - SUM_BYTES;
  if (length <= 0 || crc32(bytes, 0, length) !== readU32(bytes, length)) {
    throw corruptLog('checksum of the log chunk differs', file);
  }
  const header = versionedJson(bytes.subarray(0, bytes.indexOf(0x0a)), file) as ChunkHeader;
  return { header, info: infoOf(header, bytes), bytes };
}

/**
 * The keys and values are views of the chunk's bytes. The changes include those of the users. @throws CorruptionError
 */
export function transactionsOf({ header, bytes }: Chunk, file: string): LoggedTransaction[] {
  const reader = new ByteReader(bytes, bytes.indexOf(0x0a) + 1, bytes.length - SUM_BYTES);
  const transactions: LoggedTransaction[] = [];
  const users = new Map(header.users?.map((entry) => [entry.sequence, entry]));
  let changes: LoggedChange[] | undefined;
  while (reader.ok && !reader.isDone) {
    const type = reader.u8();
    if (type === TRANSACTION) {
      const timeMs = reader.read();
      const sequence = reader.read();
      const entry = users.get(sequence);
      changes = entry === undefined ? [] : [usersChangeOf(entry)];
      if (entry !== undefined) users.delete(sequence);
      transactions.push({ timeMs, sequence, changes });
    } else if (changes !== undefined && type >= PUT && type <= DELETE_RANGE) {
      changes.push(readChange(reader, type));
    } else {
      reader.ok = false;
    }
  }
  if (!reader.ok || users.size > 0) throw corruptLog('log chunk has an invalid entry', file);
  return transactions;
}

function readChange(reader: ByteReader, type: number): LoggedChange {
  const family = reader.u8();
  const key = reader.sized();
  if (type === DELETE) return { type: 'del', family, key };
  if (type === PUT) return { type: 'put', family, key, expiresAt: reader.read(), value: reader.sized() };
  return { type: 'deleteRange', family, start: key, end: reader.optional() };
}

function infoOf({ chain, number, previous, run, point }: ChunkHeader, bytes: Uint8Array): ChunkInfo {
  const sum = readU32(bytes, bytes.length - SUM_BYTES);
  const end = point && { checkpointMs: point.checkpointMs, sequence: point.sequence, run };
  const ending = end === undefined ? '' : `-${end.checkpointMs}-${end.sequence}-${run}`;
  const folder = chunkFolder(chain, folderOf(number));
  const name = `${folder}${padded(number)}-${hex32(previous)}-${hex32(sum)}${ending}.chunk`;
  return { name, bytes: bytes.length, number, previous, sum, end };
}

const NAME = /\/(\d{10,15})-([0-9a-f]{8})-([0-9a-f]{8})(?:-(\d{1,16})-(\d{1,16})-([0-9a-f]{1,16}))?\.chunk$/;

/** Returns undefined for an object that is not a chunk. */
export function parseChunkName({ name, bytes }: StoredObject): ChunkInfo | undefined {
  const match = NAME.exec(name);
  if (match === null) return undefined;
  const [, number, previous = '', sum = '', checkpointMs, sequence, run] = match;
  return {
    name,
    bytes,
    number: Number(number),
    previous: Number.parseInt(previous, 16),
    sum: Number.parseInt(sum, 16),
    end: run === undefined ? undefined : { checkpointMs: Number(checkpointMs), sequence: Number(sequence), run },
  };
}

/** Encodes the fields as a line of JSON, after the version of this format. */
export function versionedLine(fields: object): Uint8Array {
  return new TextEncoder().encode(jsonLine({ version: LOG_FORMAT, ...fields }));
}

/** Parses a JSON object that has the version of this format. @throws CorruptionError, FormatError */
export function versionedJson(bytes: Uint8Array, file: string): object {
  const fields = parseObject(bytes, () => corruptLog('not JSON', file));
  const found = fields['version'];
  if (typeof found !== 'number') throw corruptLog('no format version', file);
  if (found === LOG_FORMAT) return fields;
  const message = `Cannot read ${file}: change log format ${found} is newer than this build`;
  throw new FormatError(message, { file, found, supported: LOG_FORMAT });
}

export function corruptLog(what: string, file: string, hint = CORRUPT_HINT): CorruptionError {
  return new CorruptionError(what, { file, offset: 0 }, { hint });
}

const CORRUPT_HINT = 'Run "nokv backup verify" to see which times can still be restored';
