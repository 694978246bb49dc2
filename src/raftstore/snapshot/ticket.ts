/**
 * The payload of a Raft snapshot message. It carries no data: only a random ticket with which the follower pulls the tables, and
 * the region metadata at the snapshot's index.
 */
import { ByteReader } from '../../base/byte-reader.js';
import { ByteWriter } from '../../base/byte-writer.js';
import { RaftError } from '../../base/errors.js';
import { decodeRegionMeta, encodeRegionMeta, type RegionMeta } from '../region/metadata.js';

export interface SnapshotTicket {
  readonly ticket: number;
  readonly region: RegionMeta;
}

export function encodeTicket({ ticket, region }: SnapshotTicket): Uint8Array {
  const writer = new ByteWriter();
  writer.varint(ticket);
  writer.sized(encodeRegionMeta(region));
  return writer.copy();
}

/** @throws RaftError, CorruptionError, FormatError */
export function decodeTicket(bytes: Uint8Array): SnapshotTicket {
  const reader = new ByteReader(bytes, 0, bytes.length);
  const ticket = reader.read();
  const region = reader.sized();
  if (!reader.isDone) throw new RaftError('invalid', 'a snapshot has no ticket');
  return { ticket, region: decodeRegionMeta(region, 'snapshot') };
}
