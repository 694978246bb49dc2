/**
 * What an entry of a region's raft log says: plain changes of rows, decided by the leader, so that replicas cannot drift apart by
 * clock or build. Page: docs/internals/formats/cluster-rows.md.
 *
 *   format, kind, range version, version of its rows, time, safe point, keep-from, names of commands with their answers, what becomes of
 *   the range, rows, refused timestamps
 *
 * An entry of another format or kind stops the replica; it is never skipped.
 */
import { ByteReader } from '../../base/byte-reader.js';
import { ByteWriter } from '../../base/byte-writer.js';
import { CorruptionError, FormatError } from '../../base/errors.js';
import type { BatchOperation } from '../../engine/batch.js';
import { KIND_DELETE, KIND_PUT } from '../../engine/entry.js';
import type { MergeStep } from './merge.js';
import { decodeRegionRow, encodeRegionRow, type RefusedTimestamps } from './metadata.js';
import type { Split } from './split.js';

const FORMAT = 1;
/** Changes of rows, and of what the region row keeps beside them. */
const KIND_ROWS = 1;
/** The region becomes two. */
const KIND_SPLIT = 2;
/** A step on the way to one region out of two. */
const KIND_MERGE = 3;
const KIND_MAX = KIND_MERGE;
/** By their numbers in an entry. */
const MERGE_STEPS: readonly MergeStep['kind'][] = ['tie', 'take', 'raise'];
/** Added to the kind of a row whose version is not that of the entry. */
const OWN_VERSION = 0x80;

/** What a command was told; a name that is seen again gets the same answer. */
export interface NamedCommand {
  readonly client: number;
  readonly number: number;
  /** The position of the first condition that did not hold, so that nothing was changed; -1: it was done. */
  readonly unmet: number;
}

export interface RegionEntry {
  /** Of the region when the leader decided; when it has changed by the time of applying, the entry has no effect. */
  readonly rangeVersion: number;
  /** Of all its rows. */
  readonly version: number;
  /** The leader's, wall milliseconds. */
  readonly timeMs: number;
  /** 0: as it was. */
  readonly safePoint: number;
  /** 0: as it was. */
  readonly keepFrom: number;
  readonly commands: readonly NamedCommand[];
  /** Rows of a transaction over several regions have the version of its commit, the others that of the entry. */
  readonly operations: readonly BatchOperation[];
  /** As the region row has it from then on; undefined: as it was. */
  readonly refused?: RefusedTimestamps | undefined;
  /** Nothing more is written at versions up to this one; absent: it does not say. */
  readonly closed?: number | undefined;
  /** The region becomes two; the entry has no rows. */
  readonly split?: Split | undefined;
  /** Likewise without rows. */
  readonly merge?: MergeStep | undefined;
}

/** Owned by the caller: the log keeps it. */
export function encodeRegionEntry(entry: RegionEntry): Uint8Array {
  const writer = new ByteWriter(sizeMost(entry));
  writer.u8(FORMAT);
  const { split, merge } = entry;
  writer.u8(split !== undefined ? KIND_SPLIT : merge !== undefined ? KIND_MERGE : KIND_ROWS);
  writer.varint(entry.rangeVersion);
  writer.varint(entry.version);
  writer.varint(entry.timeMs);
  writer.varint(entry.safePoint);
  writer.varint(entry.keepFrom);
  writer.varint(entry.commands.length);
  for (const { client, number, unmet } of entry.commands) {
    writer.varint(client);
    writer.varint(number);
    writer.varint(unmet + 1);
  }
  if (split !== undefined) writeSplit(writer, split);
  if (merge !== undefined) writeMerge(writer, merge);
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
  if (step.kind === 'raise') return;
  writer.varint(step.memberVersion);
  if (step.kind === 'take') {
    writer.sized(encodeRegionRow(step.source));
    return;
  }
  writer.varint(step.regionId);
  writer.varint(step.version);
}

function readMerge(reader: ByteReader, where: string): MergeStep {
  const kind = MERGE_STEPS[reader.u8()];
  if (kind === undefined || !reader.ok) throw broken(reader, where);
  if (kind === 'raise') return { kind };
  const memberVersion = reader.read();
  if (kind === 'tie') {
    return { kind, memberVersion, regionId: reader.read(), version: reader.read() };
  }
  return { kind, memberVersion, source: decodeRegionRow(reader.sized(), where) };
}

function sizeMost(entry: RegionEntry): number {
  let size = 64 + 20 * entry.commands.length;
  for (const { key, value } of entry.operations) size += 32 + key.length + value.length;
  return size;
}

const NO_VALUE = new Uint8Array(0);

/** Keys and values are windows onto `bytes`. `where` names the entry. @throws FormatError, CorruptionError */
export function decodeRegionEntry(bytes: Uint8Array, where: string): RegionEntry {
  const reader = new ByteReader(bytes, 0, bytes.length);
  const { kind: entryKind, ...head } = decodeHead(reader, where);
  const change =
    entryKind === KIND_SPLIT
      ? { split: readSplit(reader) }
      : entryKind === KIND_MERGE
        ? { merge: readMerge(reader, where) }
        : {};
  const operations: BatchOperation[] = [];
  for (let left = reader.read(); left > 0 && reader.ok; left--) {
    const said = reader.u8();
    const kind = said & ~OWN_VERSION;
    const family = reader.u8();
    const version = (said & OWN_VERSION) === 0 ? head.version : reader.read();
    const key = reader.sized();
    const expiresAt = kind === KIND_PUT ? reader.read() : 0;
    const value = kind === KIND_PUT ? reader.sized() : NO_VALUE;
    if (kind !== KIND_PUT && kind !== KIND_DELETE) reader.ok = false;
    operations.push({ kind, family, key, value, expiresAt, version });
  }
  if (reader.isDone) return { ...head, ...change, operations };
  const hasRefused = reader.u8() === 1;
  const refused = { from: reader.read(), to: reader.read() };
  const closed = reader.read();
  if (!reader.isDone) throw broken(reader, where);
  return {
    ...head,
    ...change,
    operations,
    ...(hasRefused ? { refused } : {}),
    ...(closed > 0 ? { closed } : {}),
  };
}

/** The names alone: for the list of those that a restarted replica knows. @throws FormatError, CorruptionError */
export function decodeCommands(bytes: Uint8Array, where: string): readonly NamedCommand[] {
  return decodeHead(new ByteReader(bytes, 0, bytes.length), where).commands;
}

function decodeHead(
  reader: ByteReader,
  where: string,
): Omit<RegionEntry, 'operations'> & { readonly kind: number } {
  const format = reader.u8();
  const kind = reader.u8();
  if (reader.ok && (format !== FORMAT || kind < KIND_ROWS || kind > KIND_MAX)) {
    throw new FormatError(`Cannot apply ${where}: its format is not one of this build`, {
      file: where,
      found: `${format}.${kind}`,
      supported: `${FORMAT}.${KIND_ROWS} to ${FORMAT}.${KIND_MAX}`,
    });
  }
  const rangeVersion = reader.read();
  const version = reader.read();
  const timeMs = reader.read();
  const safePoint = reader.read();
  const keepFrom = reader.read();
  const commands: NamedCommand[] = [];
  for (let left = reader.read(); left > 0 && reader.ok; left--) {
    const client = reader.read();
    const number = reader.read();
    commands.push({ client, number, unmet: reader.read() - 1 });
  }
  if (!reader.ok) throw broken(reader, where);
  return { kind, rangeVersion, version, timeMs, safePoint, keepFrom, commands };
}

function broken(reader: ByteReader, where: string): CorruptionError {
  return new CorruptionError('entry does not decode', { file: where, offset: reader.at });
}
