/**
 * Combines the waiting writes of a hot key into one request, and derives the result of each from the response. write-order.ts decides
 * which writes are due.
 *
 * The request is an ordinary write, which the stores of every release serve. It has the effect that its writes would have one after
 * another, if the leader evaluated them into one log entry. So watchers, versions and expiry times show nothing that separate requests
 * could not cause as well.
 *
 * A refused request has no effect. If the refusal may concern only some of its writes, these are sent again, each alone.
 */
import { compareArrays } from '../../base/bytes.js';
import type { Clock } from '../../base/env.js';
import { BusyError, hasCode, NokvError, TimeoutError } from '../../base/errors.js';
import { MIB } from '../../base/limits.js';
import { isNumberUpdate, type NumberUpdate, type RowUpdate } from '../../base/row-update.js';
import { decodeNumber, encodeNumber } from '../../base/stored-number.js';
import { rowName } from '../../base/row-name.js';
import type { Result } from '../../rpc/messages/calls.js';
import type { Condition, RowOperation, WriteCall, WriteResult } from '../../rpc/messages/kv.js';
import { combinedWrite } from '../updates.js';

/** The limits on a request that joins batches. They are far below those of a single batch. */
const JOINED_BYTES_MAX = 4 * MIB;
const JOINED_OPERATIONS_MAX = 10_000;
export const APPLIED: WriteResult = { kind: 'write', unmet: -1 };

export interface SharingHost {
  readonly clock: Pick<Clock, 'nowMs'>;
  /** True if a write is one request to one region. Only such batches are joined, so that none comes to need a two-phase commit or PD. */
  isSingleStep(call: WriteCall): boolean;
}

/** One call of `put`, `del`, `add`, `min`, `max`, `batch`, `deleteRange` or `clear`. `name` says which. */
export class PlainWrite {
  readonly name: string;
  readonly call: WriteCall;
  readonly bytes: number;
  /** The `rowName` of each operation. Every condition is on one of these rows. */
  readonly rows: readonly string[];
  readonly result: Promise<Result>;
  isSettled = false;
  /** True once a shared request has been refused, possibly because of this write. */
  isAlone = false;
  #resolve!: (result: Result) => void;
  #reject!: (error: unknown) => void;

  constructor(name: string, call: WriteCall, bytes: number) {
    this.name = name;
    this.call = call;
    this.bytes = bytes;
    this.rows = call.operations.map(({ family, key }) => rowName(family, key));
    this.result = new Promise((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    });
  }

  resolve(result: Result): void {
    this.isSettled = true;
    this.#resolve(result);
  }

  reject(error: unknown): void {
    this.isSettled = true;
    this.#reject(error);
  }
}

/** `resolve` and `reject` settle any number of the leading writes. If they settle none, they mark at least one write as `isAlone`. */
export interface SharedRequest extends Pick<PlainWrite, 'call' | 'bytes' | 'resolve' | 'reject'> {
  /** Appends a write that shares a key with an earlier one. Returns false, and changes nothing, if this request cannot serve it. */
  add(write: PlainWrite): boolean;
}

/** Returns a request that begins with this write, or undefined if the write must be sent alone. */
export function sharedRequestOf(first: PlainWrite, host: SharingHost): SharedRequest | undefined {
  if (isOfOneKey(first)) {
    const isConditional = first.call.conditions.length > 0;
    return isConditional ? new SameCondition(first) : new FoldedWrites(first, host.clock.nowMs());
  }
  const request = new JoinedBatches(host);
  return request.add(first) ? request : undefined;
}

const isOfOneKey = ({ name, call, isAlone }: PlainWrite): boolean =>
  !isAlone && name !== 'batch' && call.operations.length === 1;

/** Unconditional writes of one key, folded into the one operation that has the effect of all. */
class FoldedWrites implements SharedRequest {
  readonly #writes: PlainWrite[];
  /** For each write, the operation that has the effect of it and of all before it. */
  readonly #folded: RowOperation[];
  readonly #nowMs: number;
  bytes: number;

  constructor(first: PlainWrite, nowMs: number) {
    this.#writes = [first];
    this.#folded = [first.call.operations[0] as RowOperation];
    this.#nowMs = nowMs;
    this.bytes = first.bytes;
  }

  get call(): WriteCall {
    return { kind: 'write', conditions: [], operations: this.#folded.slice(-1) };
  }

  add(write: PlainWrite): boolean {
    if (!isOfOneKey(write) || write.call.conditions.length > 0) return false;
    const folded = this.#fold(write.call.operations[0] as RowOperation);
    if (folded === undefined) return false;
    this.#writes.push(write);
    this.#folded.push(folded);
    this.bytes = write.bytes;
    return true;
  }

  #fold(next: RowOperation): RowOperation | undefined {
    const before = this.#folded.at(-1) as RowOperation;
    const [pending, update] = [updateOf(before), updateOf(next)];
    if (isNumberUpdate(pending) && !isReversible(pending, update)) return undefined;
    if (next.type === 'del' || update === undefined) return next;
    // An update would find no row after a put that has expired already.
    if (before.type === 'put' && before.expiresAt > 0 && before.expiresAt <= this.#nowMs)
      return undefined;
    try {
      return combinedWrite(before, next);
    } catch {
      // The leader decides whether the update fails, because another client may write the key first.
      return undefined;
    }
  }

  /** After a put or a delete, the client knows every value. Otherwise the leader reports the last number, which gives the earlier ones. */
  resolve(result: Result): void {
    const last = updateOf(this.#folded.at(-1) as RowOperation);
    for (const [i, write] of this.#writes.entries()) {
      const own = this.#folded[i] as RowOperation;
      const known = own.type === 'put' ? own.value : undefined;
      const value = isNumberUpdate(last)
        ? valueBefore(result as WriteResult, last, updateOf(own) as NumberUpdate)
        : known;
      write.resolve({ kind: 'write', unmet: -1, value });
    }
  }

  /** Calls of one kind on one key are refused for the same reason, unless their sum is out of range. */
  reject(error: unknown): void {
    const isOneKind = this.#writes.every(({ name }) => name === this.#writes[0]?.name);
    rejectOrSeparate(this.#writes, error, isOneKind && !hasCode(error, 'NOKV_INVALID'));
  }
}

const updateOf = (operation: RowOperation): RowUpdate | undefined =>
  operation.type === 'put' ? operation.update : undefined;

/**
 * True if the number before `next` follows from the number after it. That holds for a `min` or `max` that cannot change what `pending`
 * has stored, and for an `add` after an `add`. Fractions are not summed, because the sum would round differently, and the result of a
 * `min` or `max` may be a fraction.
 */
function isReversible(pending: NumberUpdate, next: RowUpdate | undefined): boolean {
  if (!isNumberUpdate(next) || next.floor > pending.floor || next.ceiling < pending.ceiling)
    return false;
  if (next.delta === 0) return true;
  const isSum = pending.floor === -Infinity && pending.ceiling === Infinity;
  return isSum && Number.isInteger(next.delta) && Number.isInteger(pending.delta);
}

/** Returns the value that `part` has left, given the result of `whole`. Returns undefined if that is missing, or the number is inexact. */
function valueBefore(
  { value }: WriteResult,
  whole: NumberUpdate,
  part: NumberUpdate,
): Uint8Array | undefined {
  const after = value && decodeNumber(value, whole.format);
  if (after === undefined) return undefined;
  const before = after - (whole.delta - part.delta);
  return Math.abs(before) <= Number.MAX_SAFE_INTEGER
    ? encodeNumber(before, whole.format)
    : undefined;
}

/**
 * Writes of one key with the same condition, as from concurrent compare-and-swap loops. Only the first is sent. If its condition does not
 * hold, nothing is written, so the condition of the others does not hold at that instant either.
 */
class SameCondition implements SharedRequest {
  readonly call: WriteCall;
  readonly bytes: number;
  readonly #writes: [PlainWrite, ...PlainWrite[]];

  constructor(first: PlainWrite) {
    this.call = first.call;
    this.bytes = first.bytes;
    this.#writes = [first];
  }

  add(write: PlainWrite): boolean {
    const [own, other] = [this.call.conditions[0] as Condition, write.call.conditions[0]];
    if (!isOfOneKey(write) || other === undefined || !isSameCondition(own, other)) return false;
    this.#writes.push(write);
    return true;
  }

  resolve(result: Result): void {
    const isUnmet = (result as WriteResult).unmet >= 0;
    for (const write of isUnmet ? this.#writes : this.#writes.slice(0, 1)) write.resolve(result);
  }

  reject(error: unknown): void {
    this.#writes[0].reject(error);
  }
}

function isSameCondition({ value, version }: Condition, other: Condition): boolean {
  if (version !== other.version) return false;
  return value && other.value ? compareArrays(value, other.value) === 0 : value === other.value;
}

/** Batches within one region, joined into one. The leader applies its operations in order, but checks all conditions first. */
class JoinedBatches implements SharedRequest {
  readonly #host: SharingHost;
  readonly #writes: PlainWrite[] = [];
  readonly #rows = new Set<string>();
  #operations = 0;
  bytes = 0;

  constructor(host: SharingHost) {
    this.#host = host;
  }

  get call(): WriteCall {
    const conditions = this.#writes.flatMap(({ call }) => call.conditions);
    const operations = this.#writes.flatMap(({ call }) => call.operations);
    return { kind: 'write', conditions, operations };
  }

  add(write: PlainWrite): boolean {
    const { name, call, bytes, rows } = write;
    const fits =
      this.bytes + bytes <= JOINED_BYTES_MAX &&
      this.#operations + rows.length <= JOINED_OPERATIONS_MAX;
    if (name !== 'batch' || write.isAlone || !fits || !this.#host.isSingleStep(call)) return false;
    if (call.conditions.some(({ family, key }) => this.#rows.has(rowName(family, key))))
      return false;
    this.#writes.push(write);
    for (const row of rows) this.#rows.add(row);
    this.#operations += rows.length;
    this.bytes += bytes;
    return true;
  }

  resolve(result: Result): void {
    const { unmet } = result as WriteResult;
    let conditions = 0;
    const failed = this.#writes.find(({ call }) => (conditions += call.conditions.length) > unmet);
    if (unmet < 0) for (const write of this.#writes) write.resolve(APPLIED);
    else if (failed !== this.#writes[0]) (failed as PlainWrite).isAlone = true;
    else {
      failed?.resolve(result);
      // A response names only one condition. If all of them fail, joining the rest again would settle one batch per round trip.
      (this.#writes[1] as PlainWrite).isAlone = true;
    }
  }

  reject(error: unknown): void {
    rejectOrSeparate(this.#writes, error, false);
  }
}

/** Only a refusal without any effect allows another attempt. Every write that may have been applied fails with TimeoutError. */
function rejectOrSeparate(writes: readonly PlainWrite[], error: unknown, isForAll: boolean): void {
  const isRefusal =
    error instanceof NokvError &&
    error.outcome !== 'unknown' &&
    !(error instanceof TimeoutError || error instanceof BusyError);
  for (const write of writes) {
    if (isRefusal && !isForAll) write.isAlone = true;
    else write.reject(error);
  }
}
