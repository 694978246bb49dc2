/**
 * The system row that lists the peer ids of the frozen replicas during a recovery
 * (docs/internals/formats/cluster-rows.md).
 */

import { ByteReader } from '../../../base/bytes/byte-reader.js';
import { ByteWriter } from '../../../base/bytes/byte-writer.js';
import { checkRowFormat } from '../../../base/bytes/format-byte.js';
import { CorruptionError } from '../../../base/errors.js';
import { FAMILY_SYSTEM } from '../../../engine/key.js';
import type { ClusterDb } from '../../../engine/region/cluster-db.js';

export const FROZEN_KEY = new TextEncoder().encode('cluster/frozen');

const FORMAT = 1;

export function encodeFrozenRow(peerIds: ReadonlySet<number>): Uint8Array {
  const writer = new ByteWriter();
  writer.u8(FORMAT);
  for (const peerId of peerIds) writer.varint(peerId);
  return writer.copy();
}

/** @throws CorruptionError, FormatError */
export function storedFrozenPeers(db: ClusterDb): Set<number> {
  const peerIds = new Set<number>();
  const bytes = db.reader.get(FAMILY_SYSTEM, FROZEN_KEY, 1);
  if (bytes === undefined) return peerIds;
  const file = db.db.workdir;
  const reader = new ByteReader(bytes, 0, bytes.length);
  checkRowFormat(reader.u8(), FORMAT, file);
  while (reader.ok && !reader.isDone) peerIds.add(reader.read());
  if (reader.ok) return peerIds;
  throw new CorruptionError('the list of frozen replicas does not decode', { file, offset: 0 });
}
