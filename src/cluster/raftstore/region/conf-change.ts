/**
 * The effect of a configuration change on region metadata, and the encoding of the change's context.
 * admin/conf-change.ts describes the whole operation. Pure.
 *
 * The context lists all peers with their stores and addresses, and the peers that are being removed. So every replica
 * can reach all peers, and a new leader can finish a replacement that its predecessor started.
 */

import { ByteReader } from '../../../base/bytes/byte-reader.js';
import { ByteWriter } from '../../../base/bytes/byte-writer.js';
import { RaftError } from '../../../base/errors.js';
import type { AnyConfChange, ConfState } from '../../../raft/core/index.js';
import { readLeaving, type RegionMeta, writeLeaving } from './metadata.js';

/** The store and address of a peer. */
export interface PeerLocation {
  readonly peerId: number;
  readonly storeId: number;
  /** Empty if the leader does not know the address. */
  readonly address: string;
}

const utf8 = new TextEncoder();

interface ChangeContext {
  readonly places: readonly PeerLocation[];
  readonly leaving: RegionMeta['leaving'];
}

export function encodeContext({ places, leaving }: ChangeContext): Uint8Array {
  const writer = new ByteWriter();
  writer.varint(places.length);
  for (const { peerId, storeId, address } of places) {
    writer.varint(peerId);
    writer.varint(storeId);
    writer.sized(utf8.encode(address));
  }
  writeLeaving(writer, leaving);
  return writer.copy();
}

/**
 * Returns undefined for the empty context with which the Raft core leaves a joint configuration. @throws RaftError for
 * invalid bytes
 */
function decodeContext(context: Uint8Array): ChangeContext | undefined {
  if (context.length === 0) return undefined;
  const reader = new ByteReader(context, 0, context.length);
  const places: PeerLocation[] = [];
  for (let left = reader.read(); left > 0 && reader.ok; left--) {
    const [peerId, storeId] = [reader.read(), reader.read()];
    places.push({ peerId, storeId, address: new TextDecoder().decode(reader.sized()) });
  }
  // Entries that older releases wrote end here.
  const leaving = reader.isDone ? new Map<number, number>() : readLeaving(reader);
  if (reader.isDone) return { places, leaving };
  throw new RaftError('failed', 'a configuration change does not decode');
}

/**
 * Returns the metadata after a change. `confState` is the core's new configuration. @throws RaftError if the store of a
 * peer is unknown
 */
export function applyConfChange(region: RegionMeta, change: AnyConfChange, confState: ConfState): RegionMeta {
  const { voters, learners, votersOutgoing, learnersNext } = confState;
  const ids = new Set([...voters, ...learners, ...votersOutgoing, ...learnersNext]);
  const { places, leaving } = decodeContext(change.context) ?? { places: [], ...region };
  const stores = new Map<number, number>();
  const addresses = new Map<number, string>();
  for (const id of ids) {
    const place = places.find(({ peerId }) => peerId === id);
    const storeId = place?.storeId ?? region.stores.get(id);
    if (storeId === undefined) {
      throw new RaftError('failed', 'a configuration change does not name the store of a peer');
    }
    stores.set(id, storeId);
    const address = place?.address || region.addresses.get(storeId);
    if (address !== undefined) addresses.set(storeId, address);
  }
  const state = ids.has(region.peerId) ? region.state : 'gone';
  const confVersion = region.confVersion + 1;
  return {
    ...region,
    state,
    stores,
    addresses,
    confState,
    confVersion,
    leaving: stillLeaving(leaving, confState, ids),
  };
}

/**
 * Drops the removals that are finished, and cancels the removal of a voter whose replacement has itself been removed.
 */
function stillLeaving(
  leaving: RegionMeta['leaving'],
  { learners }: ConfState,
  ids: ReadonlySet<number>,
): RegionMeta['leaving'] {
  const left = [...leaving].filter(([id, next]) => ids.has(id) && (ids.has(next) || learners.includes(id)));
  return new Map(left);
}
