/**
 * The payload of a Raft snapshot message. It carries no data: only a random ticket with which the follower pulls the
 * tables, the region metadata at the snapshot's index, and the sender's floor if the metadata is below it.
 */

import { ByteReader } from '../../../base/bytes/byte-reader.js';
import { ByteWriter } from '../../../base/bytes/byte-writer.js';
import { RaftError } from '../../../base/errors.js';
import { decodeRegionMeta, encodeRegionMeta, type RegionMeta } from '../region/metadata.js';

export interface SnapshotTicket {
  readonly ticket: number;
  readonly region: RegionMeta;
  /** The snapshot may lack the history below this version (txn/safe-point-floor.ts). */
  readonly floor: number;
}

export function encodeTicket({ ticket, region, floor }: SnapshotTicket): Uint8Array {
  const writer = new ByteWriter();
  writer.varint(ticket);
  writer.sized(encodeRegionMeta(region));
  if (floor > 0) writer.varint(floor);
  return writer.copy();
}

/** @throws RaftError, CorruptionError, FormatError */
export function decodeTicket(bytes: Uint8Array): SnapshotTicket {
  const reader = new ByteReader(bytes, 0, bytes.length);
  const ticket = reader.read();
  const region = reader.sized();
  const floor = reader.isDone ? 0 : reader.read();
  if (!reader.isDone) throw new RaftError('invalid', 'a snapshot has no ticket');
  return { ticket, region: decodeRegionMeta(region, 'snapshot'), floor };
}
