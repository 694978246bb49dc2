/**
 * The payload of a Raft entry of a region, and its encoding (docs/internals/formats/cluster-rows.md).
 *
 * The leader evaluates conditions, locks and TTLs before it proposes, and the entry carries only the resulting puts and
 * deletes. Replicas therefore cannot diverge because their clocks or builds differ.
 *
 *   format, kind, epoch version, data version, time, safe point, keep-from, request ids with their results,
 *   split, merge step or ingest, operations, rejected timestamps, closed timestamp
 *
 * A replica that meets an unknown format or kind stops. It never skips the entry.
 */

import { ByteReader } from '../../../base/bytes/byte-reader.js';
import { ByteWriter } from '../../../base/bytes/byte-writer.js';
import { EMPTY_BYTES } from '../../../base/bytes/bytes.js';
import { CorruptionError, FormatError } from '../../../base/errors.js';
import type { BatchOperation } from '../../../engine/batch.js';
import { KIND_DELETE, KIND_PUT } from '../../../engine/entry.js';
import { type Ingest, ingestBytes, readTableIngest, readValueIngest, writeIngest } from './ingest.js';
import type { MergeStep } from './merge.js';
import { decodeRegionMeta, encodeRegionMeta, type RefusedTimestamps } from './metadata.js';
import type { Split } from './split.js';

const FORMAT = 1;
/** The entry writes data, or only updates the apply state. */
const KIND_ROWS = 1;
const KIND_SPLIT = 2;
const KIND_MERGE = 3;
/** The entry ingests a table, or a value from its pieces. */
const KIND_TABLE = 4;
const KIND_VALUE = 5;
/** Like KIND_ROWS, but each request id is followed by an optional output. */
const KIND_OUTPUTS = 6;
const KIND_MAX = KIND_OUTPUTS;
/** The position in this list is the step's code in an entry. */
const MERGE_STEPS: readonly MergeStep['kind'][] = ['prepare', 'commit', 'rollback'];
/** This flag in the kind of an operation says that the operation has its own version, instead of the entry's. */
const OWN_VERSION = 0x80;

/** This `unmet` records that an atomic operation was refused. No write has so many conditions. */
export const UNMET_UPDATE = 2 ** 30;

/**
 * The request id of a write and its result, for the deduplication table. A retry with the same id gets the same result.
 */
export interface RequestRecord {
  readonly client: number;
  readonly number: number;
  /**
   * The index of the first condition that failed, in which case nothing was written, or UNMET_UPDATE. -1 if the write
   * was done.
   */
  readonly unmet: number;
  /** The output of an `execute` call. An entry with a split, a merge step or an ingest has none. */
  readonly output?: Uint8Array | undefined;
}

export interface RegionEntry {
  /**
   * The epoch version when the leader proposed the entry. If the version differs at apply time, the entry has no
   * effect.
   */
  readonly epochVersion: number;
  /** The default MVCC version of the operations. */
  readonly version: number;
  /** The leader's wall time in milliseconds. */
  readonly timeMs: number;
  /** The new safe point, or 0 for no change. */
  readonly safePoint: number;
  /** The new bound for log truncation, or 0 for no change. */
  readonly keepFrom: number;
  readonly commands: readonly RequestRecord[];
  /**
   * The writes of a cross-region transaction have its `commitTs` as their version. Other writes have the entry's
   * version.
   */
  readonly operations: readonly BatchOperation[];
  /** The new interval of rejected timestamps, or undefined for no change. */
  readonly refused?: RefusedTimestamps | undefined;
  /** A closed timestamp: the leader will assign no more versions at or below it. */
  readonly closed?: number | undefined;
  /** A split. Such an entry has no operations. */
  readonly split?: Split | undefined;
  /** A merge step. Such an entry has no operations. */
  readonly merge?: MergeStep | undefined;
  /** Rows that the entry writes at its version, without listing them as operations. */
  readonly ingest?: Ingest | undefined;
}

/** Returns a new buffer, which the Raft log may retain. */
export function encodeRegionEntry(entry: RegionEntry): Uint8Array {
  const writer = new ByteWriter(maxEncodedSize(entry));
  writer.u8(FORMAT);
  const { split, merge, ingest } = entry;
  const entryKind = kindOf(entry);
  writer.u8(entryKind);
  writer.varint(entry.epochVersion);
  writer.varint(entry.version);
  writer.varint(entry.timeMs);
  writer.varint(entry.safePoint);
  writer.varint(entry.keepFrom);
  writer.varint(entry.commands.length);
  for (const { client, number, unmet, output } of entry.commands) {
    writer.varint(client);
    writer.varint(number);
    writer.varint(unmet + 1);
    if (entryKind === KIND_OUTPUTS) writer.optional(output);
  }
  if (split !== undefined) writeSplit(writer, split);
  if (merge !== undefined) writeMerge(writer, merge);
  if (ingest !== undefined) writeIngest(writer, ingest);
  writer.varint(entry.operations.length);
  for (const { kind, family, key, value, expiresAt, version } of entry.operations) {
    const isOwn = version !== entry.version;
    writer.u8(isOwn ? kind | OWN_VERSION : kind);
    writer.u8(family);
    if (isOwn) writer.varint(version);
    writer.sized(key as Uint8Array);
    if (kind !== KIND_PUT) continue;
    writer.varint(expiresAt);
    writer.sized(value);
  }
  if (entry.refused !== undefined || entry.closed !== undefined) {
    const { refused, closed = 0 } = entry;
    writer.u8(refused === undefined ? 0 : 1);
    writer.varint(refused?.from ?? 0);
    writer.varint(refused?.to ?? 0);
    writer.varint(closed);
  }
  return writer.bytes.subarray(0, writer.length);
}

function kindOf({ split, merge, ingest, commands }: RegionEntry): number {
  if (ingest !== undefined) return 'table' in ingest ? KIND_TABLE : KIND_VALUE;
  if (split !== undefined) return KIND_SPLIT;
  if (merge !== undefined) return KIND_MERGE;
  return commands.some(({ output }) => output !== undefined) ? KIND_OUTPUTS : KIND_ROWS;
}

/** True if an encoded entry is neither a split, a step of a merge, nor an ingest. */
export function hasOnlyRows(bytes: Uint8Array): boolean {
  return bytes[0] === FORMAT && (bytes[1] === KIND_ROWS || bytes[1] === KIND_OUTPUTS);
}

/** True if an encoded entry has an ingest. */
export function hasIngest(bytes: Uint8Array): boolean {
  return bytes[0] === FORMAT && (bytes[1] === KIND_TABLE || bytes[1] === KIND_VALUE);
}

/** Reads the fields that only entries of this kind have. */
function readFieldsOfKind(
  reader: ByteReader,
  kind: number,
  where: string,
): Pick<RegionEntry, 'split' | 'merge' | 'ingest'> {
  switch (kind) {
    case KIND_SPLIT:
      return { split: readSplit(reader) };
    case KIND_MERGE:
      return { merge: readMerge(reader, where) };
    case KIND_TABLE:
      return { ingest: readTableIngest(reader) };
    case KIND_VALUE:
      return { ingest: readValueIngest(reader) };
    default:
      return {};
  }
}

function writeSplit(writer: ByteWriter, { key, regionId, peers }: Split): void {
  writer.sized(key);
  writer.varint(regionId);
  writer.varint(peers.size);
  for (const [storeId, peerId] of peers) {
    writer.varint(storeId);
    writer.varint(peerId);
  }
}

function readSplit(reader: ByteReader): Split {
  const [key, regionId] = [reader.sized().slice(), reader.read()];
  const peers = new Map<number, number>();
  for (let left = reader.read(); left > 0 && reader.ok; left--) {
    peers.set(reader.read(), reader.read());
  }
  return { key, regionId, peers };
}

function writeMerge(writer: ByteWriter, step: MergeStep): void {
  writer.u8(MERGE_STEPS.indexOf(step.kind));
  if (step.kind === 'rollback') return;
  writer.varint(step.confVersion);
  if (step.kind === 'commit') {
    writer.sized(encodeRegionMeta(step.source));
    return;
  }
  writer.varint(step.regionId);
  writer.varint(step.version);
}

function readMerge(reader: ByteReader, where: string): MergeStep {
  const kind = MERGE_STEPS[reader.u8()];
  if (kind === undefined || !reader.ok) throw corruption(reader, where);
  if (kind === 'rollback') return { kind };
  const confVersion = reader.read();
  if (kind === 'prepare') {
    return { kind, confVersion, regionId: reader.read(), version: reader.read() };
  }
  return { kind, confVersion, source: decodeRegionMeta(reader.sized(), where) };
}

function maxEncodedSize(entry: RegionEntry): number {
  let size = 64;
  for (const { output } of entry.commands) size += 28 + (output?.length ?? 0);
  for (const { key, value } of entry.operations) size += 32 + key.length + value.length;
  return entry.ingest === undefined ? size : size + ingestBytes(entry.ingest);
}

/**
 * The decoded keys and values are views of `bytes`. `where` names the entry in errors. @throws FormatError,
 * CorruptionError
 */
export function decodeRegionEntry(bytes: Uint8Array, where: string): RegionEntry {
  const reader = new ByteReader(bytes, 0, bytes.length);
  const head = decodeHead(reader, where);
  const { epochVersion, timeMs, safePoint, keepFrom, commands } = head;
  const change = readFieldsOfKind(reader, head.kind, where);
  const operations: BatchOperation[] = [];
  for (let left = reader.read(); left > 0 && reader.ok; left--) {
    const flags = reader.u8();
    const kind = flags & ~OWN_VERSION;
    const family = reader.u8();
    const version = (flags & OWN_VERSION) === 0 ? head.version : reader.read();
    const key = reader.sized();
    const expiresAt = kind === KIND_PUT ? reader.read() : 0;
    const value = kind === KIND_PUT ? reader.sized() : EMPTY_BYTES;
    if (kind !== KIND_PUT && kind !== KIND_DELETE) reader.ok = false;
    operations.push({ kind, family, key, value, expiresAt, version });
  }
  const { version } = head;
  const entry = {
    epochVersion,
    version,
    timeMs,
    safePoint,
    keepFrom,
    commands,
    operations,
    ...change,
  };
  if (reader.isDone) return entry;
  const hasRefused = reader.u8() === 1;
  const refused = { from: reader.read(), to: reader.read() };
  const closed = reader.read();
  if (!reader.isDone) throw corruption(reader, where);
  return Object.assign(entry, hasRefused ? { refused } : {}, closed > 0 ? { closed } : {});
}

/**
 * Decodes only the request ids, to rebuild the deduplication table after a restart. @throws FormatError,
 * CorruptionError
 */
export function decodeCommands(bytes: Uint8Array, where: string): readonly RequestRecord[] {
  return decodeHead(new ByteReader(bytes, 0, bytes.length), where).commands;
}

function decodeHead(reader: ByteReader, where: string): Omit<RegionEntry, 'operations'> & { readonly kind: number } {
  const format = reader.u8();
  const kind = reader.u8();
  if (reader.ok && (format !== FORMAT || kind < KIND_ROWS || kind > KIND_MAX)) {
    throw new FormatError(`Cannot apply ${where}: this build does not support its format`, {
      file: where,
      found: `${format}.${kind}`,
      supported: `${FORMAT}.${KIND_ROWS} to ${FORMAT}.${KIND_MAX}`,
    });
  }
  const epochVersion = reader.read();
  const version = reader.read();
  const timeMs = reader.read();
  const safePoint = reader.read();
  const keepFrom = reader.read();
  const commands: RequestRecord[] = [];
  for (let left = reader.read(); left > 0 && reader.ok; left--) {
    const client = reader.read();
    const number = reader.read();
    const unmet = reader.read() - 1;
    const output = kind === KIND_OUTPUTS ? reader.optional() : undefined;
    commands.push(output === undefined ? { client, number, unmet } : { client, number, unmet, output });
  }
  if (!reader.ok) throw corruption(reader, where);
  return { kind, epochVersion, version, timeMs, safePoint, keepFrom, commands };
}

function corruption(reader: ByteReader, where: string): CorruptionError {
  return new CorruptionError('entry does not decode', { file: where, offset: reader.at });
}
