/**
 * The consumers of one group. A tree maps their names to numbers. Under its number a consumer has a row with its name,
 * and a record: time last seen | root of the tree of its pending ids.
 */
import { compareArrays } from '../../../base/bytes.js';
import { Tree } from '../tree/tree.js';
import { encodeRecord, numberIn, RecordReader } from './record.js';
import {
  CONSUMER,
  CONSUMER_NAME,
  CONSUMERS_ROOT,
  StoredTree,
  type StreamRows,
} from './stream-rows.js';

export interface Consumer {
  readonly number: number;
  /** When the consumer was last seen, in wall-clock milliseconds. Never negative. */
  seenAt: number;
  /** Only the group changes it. */
  readonly pendingIds: Tree;
}

interface OpenConsumer extends Consumer {
  /** The record in its row. */
  stored: Uint8Array;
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
    return (
      this.#opened.get(number) ??
      this.#open(number, this.#rows.collection.require(CONSUMER, number))
    );
  }

  /** Announces that these consumers will be opened next. */
  prefetch(numbers: () => Iterable<number>): void {
    this.#rows.collection.prefetch(CONSUMER, numbers);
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
    const names = new Map(
      distinct.map((number) => [number, collection.require(CONSUMER_NAME, number)]),
    );
    return numbers.map((number) => names.get(number) as Uint8Array);
  }

  /** Requires that no consumer has the name. */
  create(name: Uint8Array, seenAt: number): Consumer {
    const number = this.#rows.trees.next++;
    this.#names.tree.put(name, encodeRecord([number]));
    this.#rows.collection.put(CONSUMER_NAME, number, name);
    const consumer = this.#open(number, new Uint8Array(0));
    consumer.seenAt = seenAt;
    return consumer;
  }

  /** Deletes a consumer. The group calls this, and must remove the consumer's entries from its own pending tree. */
  delete(name: Uint8Array, { number, pendingIds }: Consumer): void {
    pendingIds.deleteRanks(0, pendingIds.size);
    this.#names.tree.delete(name);
    this.#rows.collection.delete(CONSUMER, number);
    this.#rows.collection.delete(CONSUMER_NAME, number);
    this.#opened.delete(number);
  }

  save(): void {
    this.#names.save();
    for (const consumer of this.#opened.values()) {
      const record = encodeRecord([consumer.seenAt], consumer.pendingIds.root);
      if (compareArrays(record, consumer.stored) === 0) continue;
      this.#rows.collection.put(CONSUMER, consumer.number, record);
      consumer.stored = record;
    }
  }

  #open(number: number, stored: Uint8Array): Consumer {
    const reader = new RecordReader(stored);
    const consumer = {
      number,
      stored,
      seenAt: reader.read(),
      pendingIds: new Tree(this.#rows.trees, reader.rest()),
    };
    this.#opened.set(number, consumer);
    return consumer;
  }
}
