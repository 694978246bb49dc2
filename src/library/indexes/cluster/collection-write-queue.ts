/**
 * The queue of the writes to one defined collection of a cluster client. Calls that wait together share a transaction,
 * and one group commits at a time, so the calls take effect in their order. Each call still has its own result.
 */

import type { WriteOptions } from '../../../base/arguments/types.js';
import {
  BusyError,
  ClosedError,
  type ConflictDetails,
  ConflictError,
  hasCode,
  type NokvError,
  throwAtCaller,
  TimeoutError,
} from '../../../base/errors.js';
import { Fifo } from '../../../base/fifo.js';
import { MIB } from '../../../base/limits.js';
import { AMPLE_MEMORY } from '../../../base/memory-size.js';
import type { CollectionKeys } from '../collection-keys.js';
import { isSameKey } from '../format/row-key.js';
import type { ByteRange, IndexHost } from '../host.js';
import type { PendingWrites } from '../open-collections.js';
import { IndexedRowWriter } from '../write/row-writer.js';
import type { MixedBatch, Write } from '../write/writes.js';
import { BatchGroup } from './batch-group.js';

const GROUP_CALLS_MAX = 256;
/** A group takes no further call once its values have this size. */
const GROUP_BYTES_MAX = MIB;

/** The heap that a waiting call takes with its promise, and that each of its writes takes apart from its key. */
const CALL_HEAP_BYTES = 410;
const WRITE_HEAP_BYTES = 270;
/** The waiting calls of a client may take this share of the heap's old generation, and of the memory. */
const MEMORY_SHARE = 0.75;
/**
 * The heap that the code and a running commit need. V8 may end a process whose old generation stays more than 80 %
 * full.
 */
const OTHER_HEAP_BYTES = 16 * MIB;
const MEMORY_KINDS = ['heapBytes', 'totalBytes'] as const;

/** The task of `settled`. A barrier waits for the earlier calls, but holds back no later call, so it ends no group. */
const BARRIER = (): Promise<void> => Promise.resolve();

interface Call {
  /** The position of the call among all calls of its queue. */
  readonly number: number;
  /** The monotonic time of the call if the client has a strict timeout, and otherwise 0. */
  readonly sinceMs: number;
  readonly keys: CollectionKeys;
  readonly writes: readonly Write[];
  /** If set, the queue runs this function alone instead of the writes. */
  readonly task: (() => Promise<void>) | undefined;
  readonly resolve: (result?: Promise<void>) => void;
  readonly reject: (error: unknown) => void;
}

export class CollectionWriteQueue implements PendingWrites {
  readonly #calls = new Fifo<Call>();
  /** The handle of the latest call. Undefined while the queue is idle. */
  #busyWith: CollectionKeys | undefined;
  #lastNumber = 0;
  #clears = 0;
  /** The groups of mixed batches in this queue that wait for a clear, which may be that of another collection. */
  #heldGroups = 0;
  /**
   * The monotonic time at which the last clear ended, which starts the strict timeouts of the calls behind it again.
   */
  #clearedMs = 0;
  /** Consecutive refusals share one error, because an error takes more memory than a waiting call. */
  #refusal: BusyError | undefined;
  /** The group of mixed batches that is the latest call apart from barriers, if that call is one. */
  #lastGroup: BatchGroup | undefined;

  get isClearing(): boolean {
    return this.#clears + this.#heldGroups > 0;
  }

  /** Implements `CollectionWrites.write`. Every write of a cluster is durable. */
  write(keys: CollectionKeys, writes: readonly Write[]): Promise<void> {
    this.#mustAdmit(keys.host);
    return this.#enqueue(keys, writes, undefined);
  }

  /** Implements `CollectionWrites.writeMixed`. */
  writeMixed(batch: MixedBatch, given: readonly CollectionWriteQueue[]): Promise<void> {
    const { keys } = batch.defined[0] as MixedBatch['defined'][number];
    this.#mustAdmit(keys.host);
    const queues = [...new Set(given)];
    const last = this.#lastGroup;
    const mayJoin = last?.queueCount === queues.length && queues.every((queue) => queue.#lastGroup === last);
    let done = mayJoin ? last.tryAdd(batch) : undefined;
    if (done === undefined) {
      const group = new BatchGroup(queues.length);
      done = group.tryAdd(batch) as Promise<void>;
      const held = Number(queues.some((queue) => queue.#clears > 0));
      for (const queue of queues) {
        queue.#heldGroups += held;
        queue
          .#enqueue(keys, [], () => group.arrive())
          .finally(() => (queue.#heldGroups -= held))
          .catch((error: unknown) => group.cancel(error));
        queue.#lastGroup = group;
      }
    }
    accountMixed(keys.host, batch, 1);
    return done.finally(() => accountMixed(keys.host, batch, -1)).catch(throwAtCaller);
  }

  #mustAdmit(host: IndexHost): void {
    if (host.open.isClosed) throw new ClosedError('write');
    const limit = reachedLimit(host);
    if (limit !== undefined) throw (this.#refusal ??= outOfMemory(limit));
    this.#refusal = undefined;
  }

  /** Implements `CollectionWrites.clear`. All later calls wait for it. */
  clear(keys: CollectionKeys, _range: ByteRange, _options: WriteOptions, steps: () => Promise<void>): Promise<void> {
    if (keys.host.open.isClosed) throw new ClosedError('write');
    this.#clears++;
    const task = (): Promise<void> => steps().finally(() => (this.#clearedMs = keys.host.env.clock.monotonicMs()));
    return this.#enqueue(keys, [], task).finally(() => this.#clears--);
  }

  settled(): Promise<void> | undefined {
    return this.#busyWith && this.#enqueue(this.#busyWith, [], BARRIER);
  }

  #enqueue(keys: CollectionKeys, writes: readonly Write[], task: Call['task']): Promise<void> {
    if (this.#busyWith === undefined) void this.#drain();
    this.#busyWith = keys;
    if (task !== BARRIER) this.#lastGroup = undefined;
    account(keys.host, writes, 1);
    return new Promise((resolve, reject) => {
      this.#calls.push({
        number: ++this.#lastNumber,
        sinceMs: keys.host.strictTimeoutMs === undefined ? 0 : keys.host.env.clock.monotonicMs(),
        keys,
        writes,
        task,
        resolve,
        reject,
      });
    });
  }

  #shift(): Call | undefined {
    const call = this.#calls.shift();
    if (call !== undefined) account(call.keys.host, call.writes, -1);
    return call;
  }

  async #drain(): Promise<void> {
    for (;;) {
      // This pause lets the calls of the current turn, and the callers that the last group has resolved, join the next
      // group.
      await Promise.resolve();
      const first = this.#shift();
      if (first === undefined) break;
      const lastWaiting = this.#lastNumber;
      const barriers: Call[] = [];
      const failure = await (first.task === undefined
        ? commit(this.#groupFrom(first, barriers))
        : runTask(first, first.task));
      for (const { resolve } of barriers) resolve();
      if (hasCode(failure, 'NOKV_TIMEOUT')) this.#timeOutThrough(lastWaiting, failure);
      this.#timeOutStrictly(first);
    }
    this.#busyWith = this.#lastGroup = undefined;
  }

  /**
   * Fails the calls that have waited throughout a commit that timed out, because their own time is over too. Otherwise
   * each group would take another timeout during an outage, the queue would grow without bound, and its calls would
   * take effect long after they were made.
   */
  #timeOutThrough(number: number, cause: unknown): void {
    this.#timeOut((call) => call.number <= number, 'an earlier write to the collection has timed out', cause);
  }

  /** Applies the option `strictTimeout` when the call `ended` has left the queue. */
  #timeOutStrictly(ended: Call): void {
    const { strictTimeoutMs, env } = ended.keys.host;
    if (strictTimeoutMs === undefined) return;
    const nowMs = env.clock.monotonicMs();
    const isOverdue = (call: Call): boolean => nowMs - Math.max(call.sinceMs, this.#clearedMs) >= strictTimeoutMs;
    this.#timeOut(isOverdue, 'the earlier writes to the collection have taken too long');
  }

  #timeOut(isOverdue: (call: Call) => boolean, reason: string, cause?: unknown): void {
    let error: TimeoutError | undefined;
    while (this.#calls.first !== undefined && isOverdue(this.#calls.first)) {
      error ??= new TimeoutError(`Cannot write: ${reason}`, {
        outcome: 'none',
        retryable: true,
        cause,
      });
      const call = this.#shift() as Call;
      if (call.task === BARRIER) call.resolve();
      else call.reject(error);
    }
  }

  /**
   * Takes the calls that share a commit with `first` from the queue, and moves the barriers between them to `barriers`.
   */
  #groupFrom(first: Call, barriers: Call[]): Call[] {
    const group = [first];
    for (let last = first, bytes = 0; group.length < GROUP_CALLS_MAX;) {
      while (this.#calls.first?.task === BARRIER) barriers.push(this.#shift() as Call);
      const next = this.#calls.first;
      if (next === undefined || next.task !== undefined || !canShare(first, next)) break;
      for (const { value } of last.writes) bytes += value?.length ?? 0;
      if (bytes >= GROUP_BYTES_MAX || writesExpiredRow(last)) break;
      group.push((last = this.#shift() as Call));
    }
    return group;
  }
}

/**
 * Handles differ in their encodings or keys only if the collection was deleted and defined again. The older
 * handle must then fail alone.
 */
function canShare({ keys: a }: Call, { keys: b }: Call): boolean {
  return a === b || (a.description === b.description && isSameKey(a.form.key, b.form.key));
}

/**
 * True if the call puts a row whose expiry time may have passed. Such a call ends its group, so that later calls read
 * the stored row.
 */
function writesExpiredRow({ keys, writes }: Call): boolean {
  return writes.some(
    ({ expiry }) => expiry?.expiresAt !== undefined && expiry.expiresAt <= keys.host.env.clock.nowMs(),
  );
}

/** Runs a task and settles its call. Resolves to the error of the task, or to undefined. */
function runTask(call: Call, task: () => Promise<void>): Promise<unknown> {
  return task().then(
    () => call.resolve(),
    (error: unknown) => {
      call.reject(error);
      return error;
    },
  );
}

/** Commits a group and settles its calls. Resolves to the error of the last commit, or to undefined. */
async function commit(group: readonly Call[]): Promise<unknown> {
  const { keys } = group[0] as Call;
  const calls: (readonly Write[])[] = [];
  for (const { writes } of group) calls.push(writes);
  try {
    const refusals = await keys.transaction((rows) => new IndexedRowWriter(keys, rows).apply(calls, group.length > 1));
    group.forEach((call, i) => (refusals[i] === undefined ? call.resolve() : refuse(call, refusals[i])));
    return undefined;
  } catch (error) {
    if (group.length === 1 || !mayBeTooLarge(error)) {
      for (const call of group) {
        if (error instanceof ConflictError) refuse(call, copyOf(error));
        else call.reject(error);
      }
      return error;
    }
    await commit(group.slice(0, group.length >> 1));
    return commit(group.slice(group.length >> 1));
  }
}

/** Rejects a call from a reaction that only its own caller awaits, so that the error gets the stack of that caller. */
function refuse(call: Call, error: Error): void {
  // The first reaction lets the promise of the call subscribe to this chain before the second one captures the stack.
  call.resolve(
    Promise.resolve()
      .then()
      .then(() => throwAtCaller(error)),
  );
}

/** The calls of a group share a conflict, but each needs an error of its own for its stack. */
function copyOf({ details, storedKey: stored, userKey = '', collection }: ConflictError): ConflictError {
  return new ConflictError(details as ConflictDetails, stored && { stored, userKey, collection });
}

/** Adds the memory of a call to that of the client's waiting calls, or subtracts it. */
function account({ open: { queued } }: IndexHost, writes: readonly Write[], sign: 1 | -1): void {
  let [heapBytes, bufferBytes] = [CALL_HEAP_BYTES, 0];
  for (const { key, value, condition } of writes) {
    heapBytes += WRITE_HEAP_BYTES + key.length;
    bufferBytes += key.length + (value?.length ?? 0) + (condition?.value?.length ?? 0);
  }
  queued.heapBytes += sign * heapBytes;
  queued.totalBytes += sign * (heapBytes + bufferBytes);
}

/** Like `account`. The promises and the group of a mixed batch take about as much heap as four more calls. */
function accountMixed(host: IndexHost, { defined, plain }: MixedBatch, sign: 1 | -1): void {
  for (const { writes } of defined) account(host, writes, sign);
  let [heapBytes, bufferBytes] = [4 * CALL_HEAP_BYTES + plain.length * WRITE_HEAP_BYTES, 0];
  for (const field of plain.flatMap((operation): unknown[] => Object.values(operation))) {
    if (typeof field === 'string') heapBytes += field.length;
    else if (Buffer.isBuffer(field)) bufferBytes += field.length;
  }
  host.open.queued.heapBytes += sign * heapBytes;
  host.open.queued.totalBytes += sign * (heapBytes + bufferBytes);
}

/**
 * Returns a limit on memory that the waiting calls have reached. A short queue saves the cost of finding out the
 * limits.
 */
function reachedLimit({ open: { queued }, env }: IndexHost): number | undefined {
  if (queued.totalBytes < MIB) return undefined;
  const { heapBytes, oldHeapBytes = heapBytes, totalBytes } = env.host.memory ?? AMPLE_MEMORY;
  const sizes = { heapBytes: Math.min(heapBytes, oldHeapBytes) - OTHER_HEAP_BYTES, totalBytes };
  for (const kind of MEMORY_KINDS) {
    const limit = Math.floor(MEMORY_SHARE * sizes[kind]);
    if (queued[kind] >= limit) return limit;
  }
  return undefined;
}

function outOfMemory(limit: number): BusyError {
  const details = { queue: 'writes', limit, backoffMs: 100 };
  return new BusyError('Cannot write: the waiting writes would exhaust the memory', details);
}

export function mayBeTooLarge(error: unknown): boolean {
  const isRefused = hasCode(error, 'NOKV_INVALID') || hasCode(error, 'NOKV_TXN_TOO_LARGE');
  return isRefused && (error as NokvError).outcome === 'none';
}
