/** What a raft snapshot carries here: the number of a copy that can be pulled, and the row of the region as of it. */
import { ByteReader } from '../../base/byte-reader.js';
import { ByteWriter } from '../../base/byte-writer.js';
import { RaftError } from '../../base/errors.js';
import { decodeRegionRow, encodeRegionRow, type RegionRow } from '../region/metadata.js';

export interface CopyTicket {
  readonly ticket: number;
  readonly row: RegionRow;
}

export function encodeTicket({ ticket, row }: CopyTicket): Uint8Array {
  const writer = new ByteWriter();
  writer.varint(ticket);
  writer.sized(encodeRegionRow(row));
  return writer.copy();
}

/** @throws RaftError, CorruptionError, FormatError */
export function decodeTicket(bytes: Uint8Array): CopyTicket {
  const reader = new ByteReader(bytes, 0, bytes.length);
  const ticket = reader.read();
  const row = reader.sized();
  if (!reader.isDone) throw new RaftError('invalid', 'a snapshot has no ticket');
  return { ticket, row: decodeRegionRow(row, 'snapshot') };
}
