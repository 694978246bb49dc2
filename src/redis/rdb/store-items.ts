/** Stores the items of a value (items.ts) under a key: all at once, or in portions. */

import { KIB, MIB } from '../../base/limits.js';
import { goneAfter } from '../arguments/expiry-time.js';
import { NO_EXPIRY } from '../backend.js';
import type { Collection } from '../keyspace/collection.js';
import type { Keyspace } from '../keyspace/keyspace.js';
import { List } from '../types/list/list.js';
import type { Consumer } from '../types/stream/consumers.js';
import type { Group } from '../types/stream/group.js';
import { addedUpTo } from '../types/stream/progress.js';
import { type StreamId, streamId } from '../types/stream/stream-id.js';
import { Stream } from '../types/stream/stream.js';
import { MemberTable } from '../types/table/member-table.js';
import { NO_VALUE } from '../types/table/members.js';
import { SortedSet } from '../types/zset/sorted-set.js';
import {
  isExpiringField,
  type StringItem,
  type Item,
  partsOfId,
  type RawId,
  type StreamConsumerItem,
  type StreamItem,
  type StreamPendingItem,
} from './items.js';

/**
 * The limit of one cluster write, minus room for the keys and index pages that are written with an element. A longer
 * string is stored in chunks.
 */
export const CLUSTER_ITEM_BYTES_MAX = 16 * MIB - 512 * KIB;

type ItemsOf<Type> = readonly Extract<Item, { type: Type }>[];

/**
 * Requires one or more items. The key is absent, or holds the items before these. Fields that have expired are left
 * out, so the key may still be absent afterwards.
 */
export function storeItems(keyspace: Keyspace, key: Uint8Array, items: readonly Item[], expiresAt: number): void {
  const first = items[0] as Item;
  if (first.type === 'string') {
    for (const item of items as ItemsOf<'string'>) storeString(keyspace, key, item, expiresAt);
    return;
  }
  const collection = keyspace.openOrCreate(key, first.type);
  if (first.type === 'list') storeList(collection, items as ItemsOf<'list'>);
  else if (first.type === 'zset') storeSortedSet(collection, items as ItemsOf<'zset'>);
  else if (first.type === 'stream') storeStream(collection, items as ItemsOf<'stream'>);
  else storeTable(collection, items as ItemsOf<'hash' | 'set'>);
  if (expiresAt !== NO_EXPIRY) keyspace.expire(key, expiresAt);
}

function storeString(keyspace: Keyspace, key: Uint8Array, { value, at }: StringItem, expiresAt: number): void {
  const isOnCluster = keyspace.view.prefetch !== undefined;
  if (at === undefined && !(isOnCluster && value.length > CLUSTER_ITEM_BYTES_MAX)) {
    keyspace.set(key, value, expiresAt);
    return;
  }
  const start = at ?? 0;
  const draft = keyspace.changeString(key, keyspace.openString(key), start + value.length);
  draft.write(start, value);
  draft.save();
  if (expiresAt !== NO_EXPIRY) keyspace.expire(key, expiresAt);
}

function storeList(collection: Collection, items: ItemsOf<'list'>): void {
  const list = new List(collection);
  const elements = items.map(({ value }) => value);
  list.push('right', elements);
  list.save();
}

function storeTable(collection: Collection, items: ItemsOf<'hash' | 'set'>): void {
  const table = new MemberTable(collection);
  const live = items.filter((item) => !isExpiringField(item) || item.lastMs >= collection.nowMs);
  table.prefetchChanges(() => live.map(({ name }) => name));
  for (const item of live) table.set(item.name, item.type === 'hash' ? item.value : NO_VALUE);
  for (const item of live) if (isExpiringField(item)) table.setExpiry(item.name, goneAfter(item.lastMs));
  table.save();
}

function storeSortedSet(collection: Collection, items: ItemsOf<'zset'>): void {
  const set = new SortedSet(collection);
  const members = items.map(({ name, score }) => ({ member: name, score }));
  // A compact set would turn -0 into 0 before it has grown.
  set.isCompact &&= !members.some(({ score }) => Object.is(score, -0));
  set.prefetchUpdates(members);
  for (const { member, score } of members) set.set(member, score);
  set.save();
}

function storeStream(collection: Collection, items: readonly StreamItem[]): void {
  const stream = new Stream(collection);
  const pending = new Map<StreamConsumerItem, StreamPendingItem[]>();
  for (const item of items) {
    if (item.part === 'entry') {
      stream.add(idOf(item.id), item.strings);
    } else if (item.part === 'state') {
      stream.lastId = idOf(item.lastId);
      stream.maxDeletedId = idOf(item.maxDeletedId);
      stream.entriesAdded = item.entriesAdded;
    } else if (item.part === 'group') {
      const entriesRead = item.entriesRead ?? addedUpTo(stream, idOf(item.lastId));
      stream.groups.create(item.name, idOf(item.lastId), entriesRead === -1n ? undefined : entriesRead);
    } else if (item.part === 'consumer') {
      (stream.groups.get(item.group) as Group).consumers.create(item.name, item.seenAtMs, item.activeAtMs);
    } else {
      if (!pending.has(item.consumer)) pending.set(item.consumer, []);
      pending.get(item.consumer)?.push(item);
    }
  }
  for (const [owner, owned] of pending) storePending(stream, owner, owned);
  stream.save();
}

function storePending(stream: Stream, owner: StreamConsumerItem, items: readonly StreamPendingItem[]): void {
  const group = stream.groups.get(owner.group) as Group;
  const consumer = group.consumers.get(owner.name) as Consumer;
  const ids = items.map(({ id }) => idOf(id));
  group.prefetch(ids, consumer);
  for (const { id, deliveredAtMs, deliveries } of items) {
    group.assign(consumer, { id: idOf(id), deliveredAt: deliveredAtMs, deliveries });
  }
}

function idOf(id: RawId): StreamId {
  return streamId(...partsOfId(id));
}
