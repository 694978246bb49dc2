/**
 * The keys and encodings of the store-wide system rows: the store's identity, the synced position of its Raft log, and
 * its time offset (docs/internals/formats/cluster-rows.md). They are in the system family, which user scans never see.
 */

import { ByteReader } from '../../../base/bytes/byte-reader.js';
import { ByteWriter } from '../../../base/bytes/byte-writer.js';
import { checkRowFormat } from '../../../base/bytes/format-byte.js';
import { CorruptionError } from '../../../base/errors.js';
import type { LogPosition } from '../../../base/record-log/record-log.js';

const utf8 = new TextEncoder();

export const STORE_KEY = utf8.encode('cluster/store');
export const LOG_KEY = utf8.encode('cluster/log');
/** The latest runs of the workdir (lifecycle/run-history.ts). */
export const RUNS_KEY = utf8.encode('cluster/runs');
/** Exists only in a cluster whose time was realigned. */
export const TIME_OFFSET_KEY = utf8.encode('cluster/time-offset');
/** Exists only on a store that has learned PD members beyond the configured ones. */
export const PD_MEMBERS_KEY = utf8.encode('cluster/pd-members');
/**
 * The node's copy of the users and roles. Exists once a node with a secret has learned them, or that there are none.
 */
export const CATALOG_COPY_KEY = utf8.encode('cluster/access');
/** The floor under the safe points of all replicas (txn/safe-point-floor.ts). */
export const SAFE_POINT_KEY = utf8.encode('cluster/safe-point');

/** Exists in a standalone database that was rolled back from a replica whose region still kept all history. */
export const KEPT_HISTORY_KEY = utf8.encode('cluster/kept-history');

export function regionKey(regionId: number): Uint8Array {
  return utf8.encode(`cluster/region/${regionId}`);
}

const FORMAT = 1;
/** The format of the store row. Its fields are those of format 1; the number makes release 0.4 refuse the workdir. */
const STORE_FORMAT = 2;

export interface StoreRow {
  /** The cluster's name, as in the topology file. */
  readonly clusterId: string;
  readonly storeId: number;
  /** The ids of the regions that have metadata on this store. */
  readonly regions: readonly number[];
}

export function encodeStoreRow({ clusterId, storeId, regions }: StoreRow): Uint8Array {
  const writer = new ByteWriter();
  writer.u8(STORE_FORMAT);
  writer.sized(utf8.encode(clusterId));
  writer.varint(storeId);
  writer.varint(regions.length);
  for (const id of regions) writer.varint(id);
  return writer.copy();
}

/** `file` says where the bytes were found. @throws FormatError, CorruptionError */
export function decodeStoreRow(bytes: Uint8Array, file: string): StoreRow {
  const reader = new ByteReader(bytes, 0, bytes.length);
  const format = reader.u8();
  if (format !== FORMAT) checkRowFormat(format, STORE_FORMAT, file);
  const clusterId = new TextDecoder().decode(reader.sized());
  const storeId = reader.read();
  const regions: number[] = [];
  for (let left = reader.read(); left > 0 && reader.ok; left--) regions.push(reader.read());
  if (!reader.isDone) throw new CorruptionError('store row does not decode', { file, offset: 0 });
  return { clusterId, storeId, regions };
}

export function encodeLogRow({ fileNumber, bytes, chain }: LogPosition): Uint8Array {
  const writer = new ByteWriter(32);
  writer.u8(FORMAT);
  writer.varint(fileNumber);
  writer.varint(bytes);
  writer.varint(chain);
  return writer.copy();
}

/** @throws FormatError, CorruptionError */
export function decodeLogRow(bytes: Uint8Array, file: string): LogPosition {
  const reader = new ByteReader(bytes, 0, bytes.length);
  checkRowFormat(reader.u8(), FORMAT, file);
  const position = { fileNumber: reader.read(), bytes: reader.read(), chain: reader.read() };
  if (!reader.isDone) throw new CorruptionError('log row does not decode', { file, offset: 0 });
  return position;
}

/** Encodes the time offset or the safe point. */
export function encodeNumberRow(value: number): Uint8Array {
  const writer = new ByteWriter(16);
  writer.u8(FORMAT);
  writer.varint(value);
  return writer.copy();
}

/** @throws FormatError, CorruptionError */
export function decodeNumberRow(bytes: Uint8Array, file: string): number {
  const reader = new ByteReader(bytes, 0, bytes.length);
  checkRowFormat(reader.u8(), FORMAT, file);
  const value = reader.read();
  if (!reader.isDone) throw new CorruptionError('number row does not decode', { file, offset: 0 });
  return value;
}
