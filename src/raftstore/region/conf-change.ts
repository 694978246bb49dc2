/**
 * Changes of the members of a region: entries of its log. Their context has all members with their stores, and where those are reached as
 * far as the leader knows; and who is about to leave. So every replica knows it, also one that comes later, and the next leader goes on.
 * Pure.
 */
import { ByteReader } from '../../base/byte-reader.js';
import { ByteWriter } from '../../base/byte-writer.js';
import { RaftError } from '../../base/errors.js';
import type { AnyConfChange, ConfState } from '../../raft/core/index.js';
import { readLeaving, type RegionRow, writeLeaving } from './metadata.js';

/** Where a member is. */
export interface MemberPlace {
  readonly peerId: number;
  readonly storeId: number;
  /** '': not known. */
  readonly address: string;
}

const utf8 = new TextEncoder();

interface ChangeContext {
  readonly places: readonly MemberPlace[];
  readonly leaving: RegionRow['leaving'];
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

/** undefined: the core leaves a joint configuration by itself, and knows of none. @throws RaftError for anything else */
function decodeContext(context: Uint8Array): ChangeContext | undefined {
  if (context.length === 0) return undefined;
  const reader = new ByteReader(context, 0, context.length);
  const places: MemberPlace[] = [];
  for (let left = reader.read(); left > 0 && reader.ok; left--) {
    const [peerId, storeId] = [reader.read(), reader.read()];
    places.push({ peerId, storeId, address: new TextDecoder().decode(reader.sized()) });
  }
  // Entries of older versions end here.
  const leaving = reader.isDone ? new Map<number, number>() : readLeaving(reader);
  if (reader.isDone) return { places, leaving };
  throw new RaftError('failed', 'a change of members does not decode');
}

/** The row behind the change. `members`: as the core has them now. @throws RaftError when the change does not say where one is */
export function changedRow(row: RegionRow, change: AnyConfChange, members: ConfState): RegionRow {
  const { voters, learners, votersOutgoing, learnersNext } = members;
  const ids = new Set([...voters, ...learners, ...votersOutgoing, ...learnersNext]);
  const { places, leaving } = decodeContext(change.context) ?? { places: [], ...row };
  const stores = new Map<number, number>();
  const addresses = new Map<number, string>();
  for (const id of ids) {
    const place = places.find(({ peerId }) => peerId === id);
    const storeId = place?.storeId ?? row.stores.get(id);
    if (storeId === undefined) {
      throw new RaftError('failed', 'a change of members does not say where one is');
    }
    stores.set(id, storeId);
    const address = place?.address || row.addresses.get(storeId);
    if (address !== undefined) addresses.set(storeId, address);
  }
  const state = ids.has(row.peerId) ? row.state : 'gone';
  const memberVersion = row.memberVersion + 1;
  return {
    ...row,
    state,
    stores,
    addresses,
    members,
    memberVersion,
    leaving: stillLeaving(leaving, members, ids),
  };
}

/** Who would have taken the place of a voter, and is no member any more, leaves it there. */
function stillLeaving(
  leaving: RegionRow['leaving'],
  { learners }: ConfState,
  ids: ReadonlySet<number>,
): RegionRow['leaving'] {
  const left = [...leaving].filter(
    ([id, next]) => ids.has(id) && (ids.has(next) || learners.includes(id)),
  );
  return new Map(left);
}
