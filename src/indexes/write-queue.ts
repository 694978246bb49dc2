/**
 * The queue of the writes to one defined collection of one database object. Calls that wait together share a transaction, and one group
 * commits at a time, so the calls take effect in their order. Each call still has its own result.
 */
import { ClosedError, hasCode, type NokvError, TimeoutError } from '../base/errors.js';
import { Fifo } from '../base/fifo.js';
import { MIB } from '../base/limits.js';
import type { Durability } from '../engine/options.js';
import { type CollectionKeys, idOf } from './collection-keys.js';
import type { PendingWrites } from './open-collections.js';
import { RowWriter } from './row-writer.js';
import type { Write } from './writes.js';

const GROUP_CALLS_MAX = 256;
/** A group takes no further call once its values have this size. */
const GROUP_BYTES_MAX = MIB;

/** The task of `settled`. */
const BARRIER = (): Promise<void> => Promise.resolve();

interface Call {
  /** The position of the call among all calls of its queue. */
  readonly number: number;
  readonly keys: CollectionKeys;
  readonly writes: readonly Write[];
  readonly durability: Durability | undefined;
  /** If set, the queue runs this function alone instead of the writes. */
  readonly task: (() => Promise<void>) | undefined;
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
}

export class WriteQueue implements PendingWrites {
  readonly #calls = new Fifo<Call>();
  /** The handle of the latest call. Undefined while the queue is idle. */
  #busyWith: CollectionKeys | undefined;
  #lastNumber = 0;

  /** Returns the queue that all handles of a collection share. */
  static of({ host, plainPrefix }: CollectionKeys): WriteQueue {
    const { queues } = host.open;
    const id = idOf(plainPrefix);
    if (!queues.has(id)) queues.set(id, new WriteQueue());
    return queues.get(id) as WriteQueue;
  }

  /** Applies the writes atomically, after all earlier calls. @throws ClosedError */
  write(keys: CollectionKeys, writes: readonly Write[], durability?: Durability): Promise<void> {
    if (keys.host.open.isClosed) throw new ClosedError('write');
    return this.#enqueue(keys, writes, durability, undefined);
  }

  /** Runs `task` after all earlier calls, and before all later ones. @throws ClosedError */
  run(keys: CollectionKeys, task: () => Promise<void>): Promise<void> {
    if (keys.host.open.isClosed) throw new ClosedError('write');
    return this.#enqueue(keys, [], undefined, task);
  }

  settled(): Promise<void> | undefined {
    return this.#busyWith && this.#enqueue(this.#busyWith, [], undefined, BARRIER);
  }

  #enqueue(
    keys: CollectionKeys,
    writes: readonly Write[],
    durability: Durability | undefined,
    task: Call['task'],
  ): Promise<void> {
    if (this.#busyWith === undefined) void this.#drain();
    this.#busyWith = keys;
    return new Promise((resolve, reject) => {
      this.#calls.push({
        number: ++this.#lastNumber,
        keys,
        writes,
        durability,
        task,
        resolve,
        reject,
      });
    });
  }

  async #drain(): Promise<void> {
    for (;;) {
      // This pause lets the calls of the current turn, and the callers that the last group has resolved, join the next group.
      await Promise.resolve();
      const first = this.#calls.shift();
      if (first === undefined) break;
      const lastWaiting = this.#lastNumber;
      const failure = await (first.task === undefined
        ? commit(this.#groupFrom(first))
        : runTask(first, first.task));
      if (hasCode(failure, 'NOKV_TIMEOUT')) this.#timeOutThrough(lastWaiting, failure);
    }
    this.#busyWith = undefined;
  }

  /**
   * Fails the calls that have waited throughout a commit that timed out, because their own time is over too. Otherwise each group would
   * take another timeout during an outage, the queue would grow without bound, and its calls would take effect long after they were made.
   */
  #timeOutThrough(number: number, cause: unknown): void {
    const error = new TimeoutError(
      'Cannot write: an earlier write to the collection has timed out',
      {
        outcome: 'none',
        retryable: true,
        cause,
      },
    );
    while ((this.#calls.first?.number ?? Infinity) <= number) {
      const call = this.#calls.shift() as Call;
      if (call.task === BARRIER) call.resolve();
      else call.reject(error);
    }
  }

  #groupFrom(first: Call): Call[] {
    const group = [first];
    for (let last = first, bytes = 0; group.length < GROUP_CALLS_MAX;) {
      const next = this.#calls.first;
      if (next === undefined || next.task !== undefined || !canShare(first, next)) break;
      for (const { value } of last.writes) bytes += value?.length ?? 0;
      if (bytes >= GROUP_BYTES_MAX || writesExpiredRow(last)) break;
      group.push((last = this.#calls.shift() as Call));
    }
    return group;
  }
}

/** Handles differ in their encodings only if the collection was deleted and defined again. The older handle must then fail alone. */
function canShare({ keys: a }: Call, { keys: b }: Call): boolean {
  return (
    a === b ||
    (a.encodings.keyEncoding === b.encodings.keyEncoding &&
      a.encodings.valueEncoding === b.encodings.valueEncoding)
  );
}

/** True if the call puts a row whose expiry time may have passed. Such a call ends its group, so that later calls read the stored row. */
function writesExpiredRow({ keys, writes }: Call): boolean {
  return writes.some(
    ({ expiry }) =>
      expiry?.expiresAt !== undefined && expiry.expiresAt <= keys.host.env.clock.nowMs(),
  );
}

/** Runs a task and settles its call. Resolves to the error of the task, or to undefined. */
function runTask(call: Call, task: () => Promise<void>): Promise<unknown> {
  return task().then(call.resolve, (error: unknown) => {
    call.reject(error);
    return error;
  });
}

/** Commits a group and settles its calls. Resolves to the error of the last commit, or to undefined. */
async function commit(group: readonly Call[]): Promise<unknown> {
  const { keys } = group[0] as Call;
  const { direct } = keys.host;
  const options = optionsOf(group);
  const calls: (readonly Write[])[] = [];
  for (const { writes } of group) calls.push(writes);
  try {
    const refusals =
      (direct &&
        (await direct.write((rows) => {
          const indexes = keys.maintainedOf(rows.get(keys.definitionKey));
          return new RowWriter(keys, rows, indexes).apply(calls);
        }, options))) ??
      (await keys.transaction((rows) => new RowWriter(keys, rows).apply(calls), options));
    group.forEach((call, i) =>
      refusals[i] === undefined ? call.resolve() : call.reject(refusals[i]),
    );
    return undefined;
  } catch (error) {
    if (group.length === 1 || !(mayBeTooLarge(error) || isHotKeyRefusal(error))) {
      for (const call of group) call.reject(error);
      return error;
    }
    await commit(group.slice(0, group.length >> 1));
    return commit(group.slice(group.length >> 1));
  }
}

/** Returns the strongest durability of the calls. The default of the database may be stronger than `os`. */
function optionsOf(group: readonly Call[]): { durability: Durability } | undefined {
  if (group.some(({ durability }) => durability === 'disk')) return { durability: 'disk' };
  return group.every(({ durability }) => durability === 'os') ? { durability: 'os' } : undefined;
}

/** True if `hotKeyWriteLimit` has refused a group. One hot key refuses the whole batch, although the other calls may be written. */
function isHotKeyRefusal(error: unknown): boolean {
  return hasCode(error, 'NOKV_BUSY') && (error as NokvError).details['queue'] === 'hot key';
}

export function mayBeTooLarge(error: unknown): boolean {
  const isRefused = hasCode(error, 'NOKV_INVALID') || hasCode(error, 'NOKV_TXN_TOO_LARGE');
  return isRefused && (error as NokvError).outcome === 'none';
}
