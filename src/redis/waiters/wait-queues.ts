/** The wait queues of blocked clients. Each awaited key has one queue, in order of arrival. */

import type { Timer } from '../../base/env.js';
import { watchName } from '../backend.js';
import type { Relay, StopListening } from '../relay.js';
import type { ValueType } from '../rows/head.js';
import { rowKeyOf } from '../rows/row-keys.js';
import type { Waiter } from './waiter.js';

const FILTER_SLOTS = 1 << 16;
/** The number of trailing bytes of a row key that the filter hashes. */
const FILTER_BYTES = 16;

export class WaitQueue {
  readonly waiters = new Set<Waiter>();
  /** On a cluster: the watch of the row, and the timer for its expiry. */
  stopWatch: StopListening | undefined;
  expiry: Timer | undefined;
  /** The number of waiters that must be answered when the key is deleted. */
  needingKey = 0;
  readonly #countByType: Partial<Record<ValueType, number>> = {};

  constructor(
    readonly db: number,
    readonly key: Buffer,
  ) {}

  /** True if some waiter could be served while the key holds this type. Undefined means that the key does not exist. */
  wants(type: ValueType | undefined): boolean {
    return this.needingKey > 0 || (type !== undefined && (this.#countByType[type] ?? 0) > 0);
  }

  count({ blocked, needsKey }: Waiter, step: number): void {
    this.#countByType[blocked.type] = (this.#countByType[blocked.type] ?? 0) + step;
    if (needsKey) this.needingKey += step;
  }
}

export class WaitQueues {
  /** The number of waiters, over all queues, that must be answered when their key is deleted. */
  needingKey = 0;
  readonly #byRow = new Map<string, WaitQueue>();
  /**
   * Counts the queues by a hash of their row key, so that a write to any other key need not build a string for the
   * lookup.
   */
  readonly #filter = new Uint32Array(FILTER_SLOTS);
  readonly #relay: Relay | undefined;
  readonly #onChange: (line: WaitQueue) => void;

  /** `onChange`: the relay says that a key may have changed. */
  constructor(relay: Relay | undefined, onChange: (line: WaitQueue) => void) {
    this.#relay = relay;
    this.#onChange = onChange;
  }

  get isEmpty(): boolean {
    return this.#byRow.size === 0;
  }

  all(): Iterable<WaitQueue> {
    return this.#byRow.values();
  }

  find(row: Uint8Array): WaitQueue | undefined {
    if (this.#byRow.size === 0 || this.#filter[slotOf(row)] === 0) return undefined;
    return this.#byRow.get(watchName(row));
  }

  /** Appends the waiter to the queue of each of its keys, and returns those queues. */
  add(waiter: Waiter): WaitQueue[] {
    const { db } = waiter.client;
    const lines: WaitQueue[] = [];
    for (const key of waiter.blocked.keys) {
      const line = this.find(rowKeyOf(db, key)) ?? this.#open(db, key);
      if (line.waiters.has(waiter)) continue;
      line.waiters.add(waiter);
      line.count(waiter, 1);
      lines.push(line);
    }
    if (waiter.needsKey) this.needingKey++;
    return lines;
  }

  /** `lines`: what `add` returned. */
  remove(waiter: Waiter, lines: readonly WaitQueue[]): void {
    for (const line of lines) {
      line.waiters.delete(waiter);
      line.count(waiter, -1);
      if (line.waiters.size === 0) this.#close(line);
    }
    if (waiter.needsKey) this.needingKey--;
  }

  #open(db: number, key: Buffer): WaitQueue {
    const row = rowKeyOf(db, key);
    const line = new WaitQueue(db, key);
    line.stopWatch = this.#relay?.watch(row, () => this.#onChange(line));
    this.#byRow.set(watchName(row), line);
    (this.#filter[slotOf(row)] as number)++;
    return line;
  }

  #close({ db, key, stopWatch, expiry }: WaitQueue): void {
    const row = rowKeyOf(db, key);
    stopWatch?.();
    expiry?.cancel();
    this.#byRow.delete(watchName(row));
    (this.#filter[slotOf(row)] as number)--;
  }
}

function slotOf(row: Uint8Array): number {
  let hash = row.length;
  for (let i = Math.max(0, row.length - FILTER_BYTES); i < row.length; i++) {
    hash = (Math.imul(hash, 31) + (row[i] as number)) | 0;
  }
  return hash & (FILTER_SLOTS - 1);
}
