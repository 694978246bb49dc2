/**
 * Turns the plain writes of a `ClusterClient` into calls. It validates their operations, and copies the caller's
 * buffers. Only the values of puts are copied later, once the write is admitted (write/write-order.ts).
 */

import { conditionOf, durabilityOf, isAtomic, keepsExpiry, valueBytes } from '../../base/arguments/checks.js';
import { familyOf } from '../../base/arguments/families.js';
import { NAMES } from '../../base/arguments/option-names.js';
import type { AtomicOptions, BatchInput, Key } from '../../base/arguments/types.js';
import { detach } from '../../base/bytes/bytes.js';
import type { Clock } from '../../base/env.js';
import { atCaller, NokvError } from '../../base/errors.js';
import { type RowRange, successorOf } from '../../base/key-range.js';
import { type AtomicOperator, KEEP_EXPIRY } from '../../base/rows/row-update.js';
import type { Result } from '../../cluster/rpc/messages/calls.js';
import {
  type Condition,
  type RowOperation,
  WRITE_BYTES_MAX,
  WRITE_OPERATIONS_MAX,
  type WriteCall,
} from '../../cluster/rpc/messages/kv.js';
import { encodeKey } from '../../engine/key.js';
import { checkOperations } from '../../engine/requests.js';
import { shownKey, unmetCondition } from '../../engine/shown-key.js';
import { type ClusterCalls, resultOf } from './cluster-calls.js';
import { checkOptions, type KeyBytes, noVersions } from './options.js';
import { deletedRange, separateRanges } from './range-deletes.js';
import { clearParts, clearRange } from './ranges.js';
import type { Priority } from './routing/call-context.js';
import { atomicPutOf, resultNumber } from './updates.js';
import { withRanges } from './write/range-write.js';

/** What a clear of the root deletes. The writes of one group must be atomic. */
export interface PlannedClear {
  readonly ranges: readonly RowRange[];
  readonly writes: readonly (readonly BatchInput[])[];
}

interface SizedWrite {
  readonly call: WriteCall;
  readonly bytes: number;
}

export class ClusterRowWriter {
  readonly #clock: Pick<Clock, 'nowMs'>;
  readonly #calls: ClusterCalls;
  readonly #keyBytes: KeyBytes;

  constructor(clock: Pick<Clock, 'nowMs'>, calls: ClusterCalls, keyBytes: KeyBytes) {
    this.#clock = clock;
    this.#calls = calls;
    this.#keyBytes = keyBytes;
  }

  /** Implements `add`, `min` and `max`, and resolves to the new number. */
  async atomic(type: AtomicOperator, key: Key, value: number, options: AtomicOptions = {}): Promise<number> {
    checkOptions(options, NAMES.atomic);
    durabilityOf(options, 'disk');
    const own = this.#keyBytes(familyOf(options), key);
    const put = atomicPutOf({ type, key, value, ...options }, own, this.#clock.nowMs());
    const call = { kind: 'write', conditions: [], operations: [put] } as const;
    const result = resultOf('write', await this.#calls.writeInOrder(type, call, sizeOf([put], [])));
    return resultNumber(type, put, result.value);
  }

  /** Runs the steps of `clear` at its turn in the order of writes. `plan` then tells what the root deletes. */
  async clear(whole: RowRange, plan?: () => Promise<PlannedClear>): Promise<void> {
    const calls = this.#calls;
    const call = { kind: 'write', conditions: [], clears: [whole], operations: [] } as const;
    const send = async (): Promise<Result> => {
      if (plan === undefined) await clearRange(calls, whole, true);
      else await this.#clearPlanned(await plan());
      return { kind: 'write', unmet: -1 };
    };
    await calls.runInOrder('clear', call, send);
  }

  #clearPlanned({ ranges, writes }: PlannedClear): Promise<void> {
    const groups = writes.map((group) => group.map((write) => this.#operation(write, []) as RowOperation));
    return clearParts(this.#calls, ranges, groups);
  }

  /** Implements `put`, `del`, `deleteRange` and `batch`. `name` says which. */
  async write(name: string, given: readonly BatchInput[], priority?: Priority): Promise<void> {
    const write = this.#callOf(given);
    if (write !== undefined) {
      mustBeMet(write.call, await this.#calls.writeInOrder(name, write.call, write.bytes, priority));
    }
  }

  /** Writes the result of `expand`, which runs when the earlier writes of the keys and ranges of `given` have ended. */
  async writeExpanded(given: readonly BatchInput[], expand: () => Promise<readonly BatchInput[]>): Promise<void> {
    const { call } = this.#callOf(given) as SizedWrite;
    // A write with a range is never sent ahead of its predecessors.
    const [first] = call.operations;
    const own = first && { family: first.family, start: first.key, end: successorOf(first.key) };
    const clears = [...(call.clears ?? []), ...(own === undefined ? [] : [own])];
    await this.#calls.runInOrder('batch', { ...call, clears }, async () => {
      const write = this.#callOf(await expand());
      if (write !== undefined) mustBeMet(write.call, await this.#calls.run('batch', write.call, write.bytes));
      return { kind: 'write', unmet: -1 };
    });
  }

  /** Validates a batch and converts it. Returns undefined if it is empty. */
  #callOf(given: readonly BatchInput[]): SizedWrite | undefined {
    checkOperations(given, this.#clock.nowMs());
    const conditions: Condition[] = [];
    const steps = given.map((operation) => this.#operation(operation, conditions));
    if (steps.length === 0) return undefined;
    const { operations, deleted } = separateRanges(steps);
    const bytes = sizeOf(operations, conditions) + deleted.bytes;
    if (bytes > WRITE_BYTES_MAX) {
      const [large] = operations.filter((one) => sizeOf([one], []) > WRITE_BYTES_MAX);
      const whose = large === undefined ? '' : `${shownKey(encodeKey(large.family, large.key))}: `;
      throw tooLarge(`${whose}${bytes} bytes exceed ${WRITE_BYTES_MAX}`);
    }
    if (operations.length + conditions.length > WRITE_OPERATIONS_MAX) {
      throw tooLarge(`more than ${WRITE_OPERATIONS_MAX} operations`);
    }
    return { call: { kind: 'write', conditions, operations, ...withRanges(deleted.list) }, bytes };
  }

  /** Converts an operation to its wire form. If it has a condition, the condition is appended to `conditions`. */
  #operation(given: BatchInput, conditions: Condition[]): RowOperation | RowRange {
    const family = familyOf(given);
    if (isAtomic(given)) return atomicPutOf(given, this.#keyBytes(family, given.key), this.#clock.nowMs());
    if (given.version !== undefined) throw noVersions('version');
    if (given.type === 'deleteRange') return deletedRange(family, given.start, given.end);
    const key = this.#keyBytes(family, given.key);
    const condition = conditionOf(given);
    if (condition !== undefined) {
      const { value, version } = condition;
      const copy = value === undefined ? undefined : detach(value, 0, value.length);
      conditions.push({ family, key, value: copy, version });
    }
    if (given.type === 'del') return { type: 'del', family, key };
    const value = valueBytes(given.value);
    const { ttlMs = 0, expiresAt = 0 } = given;
    const update = keepsExpiry(given) ? KEEP_EXPIRY : undefined;
    return { type: 'put', family, key, value, ttlMs, expiresAt, update };
  }
}

function mustBeMet({ conditions }: WriteCall, result: Result): void {
  const condition = conditions[resultOf('write', result).unmet];
  if (condition !== undefined) throw atCaller(unmetCondition(condition.key, condition));
}

function tooLarge(reason: string): NokvError {
  return new NokvError('NOKV_INVALID', `Cannot write: ${reason}`, {
    hint: 'A cluster has a lower limit per write than an embedded database. Split the write into smaller ones',
  });
}

function sizeOf(operations: readonly RowOperation[], conditions: readonly Condition[]): number {
  let bytes = 0;
  for (const { key, value } of conditions) bytes += key.length + (value?.length ?? 0);
  for (const operation of operations) {
    bytes += operation.key.length + (operation.type === 'put' ? operation.value.length : 0);
  }
  return bytes;
}
