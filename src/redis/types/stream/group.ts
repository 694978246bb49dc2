/**
 * A consumer group. See docs/internals/formats/redis-stream.md.
 *
 *   record          number | last id | entries read + 1, or 0 | count of consumers | root of the pending tree
 *   pending entry   id -> number of the consumer | time of the last delivery | deliveries
 *
 * Each pending id is also in the tree of exactly that consumer.
 */

import { compareArrays } from '../../../base/bytes/bytes.js';
import { Tree } from '../tree/tree.js';
import { type Consumer, Consumers } from './consumers.js';
import { encodeRecord, idOfKey, keyOfId, numberIn, RecordReader } from './record.js';
import { ID_MAX, type StreamId } from './stream-id.js';
import { GROUP, type StreamRows } from './stream-rows.js';

export interface Delivery {
  readonly id: StreamId;
  /** The time of the last delivery in wall-clock milliseconds. Never negative. */
  readonly deliveredAt: number;
  readonly deliveries: bigint;
}

export interface PendingEntry extends Delivery {
  /** The number of the consumer. */
  readonly owner: number;
}

/** A whole group as plain data, for COPY, DUMP and RESTORE. */
export interface GroupData {
  readonly name: Uint8Array;
  readonly lastId: StreamId;
  readonly entriesRead: bigint | undefined;
  readonly consumers: readonly {
    readonly name: Uint8Array;
    readonly seenAt: number;
    readonly activeAt: number;
    readonly pending: readonly Delivery[];
  }[];
}

export class Group {
  readonly name: Uint8Array;
  readonly number: number;
  readonly consumers: Consumers;
  /** The last id that was delivered. */
  lastId: StreamId;
  /** How many entries were ever added up to `lastId`. undefined: not known. */
  entriesRead: bigint | undefined;
  readonly #rows: StreamRows;
  readonly #pending: Tree;
  #stored: Uint8Array;

  /** Made by Groups. */
  constructor(rows: StreamRows, name: Uint8Array, record: Uint8Array) {
    const reader = new RecordReader(record);
    this.#rows = rows;
    this.#stored = record;
    this.name = name;
    this.number = reader.read();
    this.lastId = reader.wide();
    const read = reader.wide();
    this.entriesRead = read === 0n ? undefined : read - 1n;
    this.consumers = new Consumers(rows, this.number, reader.read());
    this.#pending = new Tree(rows.trees, reader.rest());
  }

  /** Stream.save calls it. */
  save(): void {
    this.consumers.save();
    const fields = [this.number, this.lastId, (this.entriesRead ?? -1n) + 1n, this.consumers.size];
    const record = encodeRecord(fields, this.#pending.root);
    if (compareArrays(record, this.#stored) !== 0) this.#rows.collection.put(GROUP, this.name, record);
    this.#stored = record;
  }

  get pendingCount(): number {
    return this.#pending.size;
  }

  /** The id of a rank below `pendingCount`. */
  pendingIdAt(rank: number): StreamId {
    return idOfKey(this.#pending.at(rank)?.key as Uint8Array);
  }

  pendingOf(id: StreamId): PendingEntry | undefined {
    const value = this.#pending.get(keyOfId(id));
    return value === undefined ? undefined : decodePending(id, value);
  }

  /** Up to `count` pending entries with ids in [first, last]: of one consumer, or of all. */
  pendingRange(first: StreamId, last: StreamId, count: number, consumer?: Consumer): PendingEntry[] {
    if (first > last) return [];
    const tree = consumer?.pendingIds ?? this.#pending;
    const from = first === 0n ? 0 : tree.rank(keyOfId(first));
    const to = last === ID_MAX ? tree.size : tree.rankAfter(keyOfId(last));
    const found = tree.slice(from, Math.min(to, from + count));
    if (consumer === undefined) return found.map(({ key, value }) => decodePending(idOfKey(key), value));
    this.#pending.prefetchKeys(() => found.map(({ key }) => key));
    return found.map(({ key }) => decodePending(idOfKey(key), this.#pending.get(key) as Uint8Array));
  }

  /** Announces that these ids will be acknowledged next, or assigned to `receiver`. See Collection.prefetch. */
  prefetch(ids: readonly StreamId[], receiver?: Consumer): void {
    if (!this.#rows.trees.isRemote) return;
    const keys = ids.map(keyOfId);
    this.#pending.prefetchKeys(() => keys, true);
    const byOwner = new Map<number, Uint8Array[]>();
    for (const key of keys) {
      const value = this.#pending.get(key);
      if (value === undefined) continue;
      byOwner.getOrInsert(numberIn(value), []).push(key);
    }
    this.consumers.prefetch(() => byOwner.keys());
    for (const [owner, owned] of byOwner) this.consumers.byNumber(owner).pendingIds.prefetchKeys(() => owned, true);
    receiver?.pendingIds.prefetchKeys(() => keys);
  }

  /** Makes an id pending for this consumer, and removes it from its previous owner. */
  assign(consumer: Consumer, { id, deliveredAt, deliveries }: Delivery): void {
    const key = keyOfId(id);
    const owner = this.#ownerOf(key);
    if (owner !== consumer) {
      owner?.pendingIds.delete(key);
      consumer.pendingIds.put(key);
    }
    this.#pending.put(key, encodeRecord([consumer.number, deliveredAt, deliveries]));
  }

  /** Removes an id from the pending entries. Returns true if it was pending. */
  acknowledge(id: StreamId): boolean {
    const key = keyOfId(id);
    this.#ownerOf(key)?.pendingIds.delete(key);
    return this.#pending.delete(key);
  }

  /** Deletes a consumer and returns the number of its pending entries, or undefined if it does not exist. */
  deleteConsumer(name: Uint8Array): number | undefined {
    const consumer = this.consumers.get(name);
    if (consumer === undefined) return undefined;
    const keys = consumer.pendingIds.slice(0, consumer.pendingIds.size).map(({ key }) => key);
    this.#pending.prefetchKeys(() => keys, true);
    for (const key of keys) this.#pending.delete(key);
    this.consumers.delete(name, consumer);
    return keys.length;
  }

  /** Groups.delete calls it. */
  deleteRows(): void {
    this.#pending.deleteRanks(0, this.pendingCount);
    for (const [name, consumer] of this.consumers.all()) this.consumers.delete(name, consumer);
    this.consumers.save();
    this.#rows.collection.delete(GROUP, this.name);
  }

  toData(): GroupData {
    const consumers = new Map(
      this.consumers
        .all()
        .map(([name, { number, seenAt, activeAt }]) => [number, { name, seenAt, activeAt, pending: [] as Delivery[] }]),
    );
    for (const { owner, ...delivery } of this.pendingRange(0n, ID_MAX, Infinity)) {
      consumers.get(owner)?.pending.push(delivery);
    }
    const { name, lastId, entriesRead } = this;
    return { name, lastId, entriesRead, consumers: [...consumers.values()] };
  }

  #ownerOf(key: Uint8Array): Consumer | undefined {
    const value = this.#pending.get(key);
    return value === undefined ? undefined : this.consumers.byNumber(numberIn(value));
  }
}

function decodePending(id: StreamId, value: Uint8Array): PendingEntry {
  const reader = new RecordReader(value);
  return { id, owner: reader.read(), deliveredAt: reader.read(), deliveries: reader.wide() };
}
