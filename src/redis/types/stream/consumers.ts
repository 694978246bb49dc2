/**
 * The consumers of one group. A tree maps their names to numbers. Under its number a consumer has a row with its name,
 * and a record: time last seen | root of the tree of its pending ids. If the consumer last got an entry at another
 * time, a third row has that time plus 1, or 0 for never. A busy consumer thus needs no third row, and a store of an
 * old format never gets one.
 */

import { compareArrays, EMPTY_BYTES } from '../../../base/bytes/bytes.js';
import { Tree } from '../tree/tree.js';
import { encodeRecord, numberIn, RecordReader } from './record.js';
import {
  CONSUMER,
  CONSUMER_ACTIVITY,
  CONSUMER_NAME,
  CONSUMERS_ROOT,
  StoredTree,
  type StreamRows,
} from './stream-rows.js';

/** The `activeAt` of a consumer that has never got an entry. */
export const NEVER_ACTIVE = -1;

export interface Consumer {
  readonly number: number;
  /** When the consumer was last seen, in wall-clock milliseconds. Never negative. */
  seenAt: number;
  /** When the consumer last read a new entry or claimed one, or NEVER_ACTIVE. */
  activeAt: number;
  /** Only the group changes it. */
  readonly pendingIds: Tree;
}

interface OpenConsumer extends Consumer {
  /** The record in its row. */
  stored: Uint8Array;
  /** The time in its activity row, if it has one. */
  storedActiveAt: number | undefined;
}

export class Consumers {
  readonly #rows: StreamRows;
  readonly #names: StoredTree;
  readonly #opened = new Map<number, OpenConsumer>();

  constructor(rows: StreamRows, groupNumber: number, size: number) {
    this.#rows = rows;
    this.#names = new StoredTree(rows, CONSUMERS_ROOT, groupNumber, size);
  }

  get size(): number {
    return this.#names.size;
  }

  get(name: Uint8Array): Consumer | undefined {
    const value = this.#names.tree.get(name);
    return value === undefined ? undefined : this.byNumber(numberIn(value));
  }

  byNumber(number: number): Consumer {
    const known = this.#opened.get(number);
    if (known !== undefined) return known;
    const { collection } = this.#rows;
    this.prefetch(() => [number]);
    const stored = collection.require(CONSUMER, number);
    const activity = collection.get(CONSUMER_ACTIVITY, number);
    return this.#open(number, stored, activity && numberIn(activity) - 1);
  }

  /** Announces that these consumers will be opened next. */
  prefetch(numbers: () => Iterable<number>): void {
    this.#rows.collection.prefetch(CONSUMER, numbers);
    this.#rows.collection.prefetch(CONSUMER_ACTIVITY, numbers);
  }

  /** Returns all consumers, sorted by name. */
  all(): [name: Uint8Array, consumer: Consumer][] {
    const entries = this.#names.tree.slice(0, this.size);
    this.prefetch(() => entries.map(({ value }) => numberIn(value)));
    return entries.map(({ key, value }) => [key, this.byNumber(numberIn(value))]);
  }

  /** One name for each number. */
  namesOf(numbers: readonly number[]): Uint8Array[] {
    const { collection } = this.#rows;
    const distinct = [...new Set(numbers)];
    collection.prefetch(CONSUMER_NAME, () => distinct);
    const names = new Map(distinct.map((number) => [number, collection.require(CONSUMER_NAME, number)]));
    return numbers.map((number) => names.get(number) as Uint8Array);
  }

  /** Requires that no consumer has the name. */
  create(name: Uint8Array, seenAt: number, activeAt = NEVER_ACTIVE): Consumer {
    const number = this.#rows.trees.next++;
    this.#names.tree.put(name, encodeRecord([number]));
    this.#rows.collection.put(CONSUMER_NAME, number, name);
    const consumer = this.#open(number, EMPTY_BYTES, undefined);
    consumer.seenAt = seenAt;
    consumer.activeAt = activeAt;
    return consumer;
  }

  /** Deletes a consumer. The group calls this, and must remove the consumer's entries from its own pending tree. */
  delete(name: Uint8Array, { number, pendingIds }: Consumer): void {
    pendingIds.deleteRanks(0, pendingIds.size);
    this.#names.tree.delete(name);
    this.#rows.collection.delete(CONSUMER, number);
    this.#rows.collection.delete(CONSUMER_NAME, number);
    if (this.#opened.get(number)?.storedActiveAt !== undefined) this.#rows.collection.delete(CONSUMER_ACTIVITY, number);
    this.#opened.delete(number);
  }

  save(): void {
    this.#names.save();
    for (const consumer of this.#opened.values()) {
      this.#saveActivity(consumer);
      const record = encodeRecord([consumer.seenAt], consumer.pendingIds.root);
      if (compareArrays(record, consumer.stored) === 0) continue;
      this.#rows.collection.put(CONSUMER, consumer.number, record);
      consumer.stored = record;
    }
  }

  #saveActivity(consumer: OpenConsumer): void {
    const { collection } = this.#rows;
    const { number, seenAt, activeAt } = consumer;
    const wanted = activeAt === seenAt ? undefined : activeAt;
    if (wanted === consumer.storedActiveAt) return;
    if (wanted === undefined) collection.delete(CONSUMER_ACTIVITY, number);
    else collection.put(CONSUMER_ACTIVITY, number, encodeRecord([wanted + 1]));
    consumer.storedActiveAt = wanted;
  }

  #open(number: number, stored: Uint8Array, storedActiveAt: number | undefined): Consumer {
    const reader = new RecordReader(stored);
    const seenAt = reader.read();
    const consumer = {
      number,
      stored,
      storedActiveAt,
      seenAt,
      activeAt: storedActiveAt ?? seenAt,
      pendingIds: new Tree(this.#rows.trees, reader.rest()),
    };
    this.#opened.set(number, consumer);
    return consumer;
  }
}
