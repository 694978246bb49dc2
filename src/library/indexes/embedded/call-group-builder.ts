/**
 * Gathers the calls of one database into call groups (call-group.ts). A call to a defined collection opens a group, and
 * later calls to any defined collection join it, as do unconditional plain puts and deletes. A microtask or any other
 * write seals the group, which gives it its place in the write queue. So all writes keep the order of their calls, and
 * a burst takes one place for many calls even if they alternate between collections.
 */

import type { Durability } from '../../../base/arguments/types.js';
import { pooledBytes, pooledCopy } from '../../../base/bytes/pooled-bytes.js';
import { atCaller } from '../../../base/errors.js';
import { Fifo } from '../../../base/fifo.js';
import { KIB } from '../../../base/limits.js';
import { runSoon } from '../../../base/time/microtask.js';
import type { RemoteWriter } from '../../../engine/core/remote-writer.js';
import { decodeUserKey, type KeyBuffer, userKeyLength } from '../../../engine/key.js';
import type { DbParts } from '../../../engine/parts.js';
import { type ConditionalWrite, explainCondition } from '../../../engine/shown-key.js';
import type { OpenCallGroup } from '../../../engine/write/unqueued-writes.js';
import type { WriteQueue } from '../../../engine/write/write-queue.js';
import { hasRange } from '../write/range-deletes.js';
import {
  CallGroup,
  type CallGroupSender,
  type DefinedCall,
  type GroupedCall,
  isDefinedCall,
  type Refusals,
} from './call-group.js';

/** Only a group with a single call can exceed these limits. */
const GROUP_ROWS_MAX = 256;
const GROUP_BYTES_MAX = 256 * KIB;
/**
 * A row counts as this many more for each index of an array. Its entries are unknown until the group is derived, and
 * may be a thousand.
 */
const ROWS_PER_ARRAY = 7;

type Writer = WriteQueue | (RemoteWriter & CallGroupSender);

/** The results of a group. They do not refer to its rows, which a member no longer needs once it has encoded them. */
class Results {
  /** True once the group is visible or has failed. Its callers may still wait for the sync. */
  isSettled = false;
  /** Called when this group and all earlier ones have settled. */
  onPassed: (() => void) | undefined = undefined;
  done: Promise<void>;
  resolve!: () => void;
  reject!: (error: unknown) => void;
  refusals: Refusals | undefined = undefined;
  #reported = 0;
  #conditions: Map<number, ConditionalWrite[]> | undefined = undefined;

  constructor() {
    this.done = new Promise((resolve, reject) => {
      this.resolve = resolve;
      this.reject = reject;
    });
  }

  /** Remembers the conditions of a member's call, whose result is the one at this position. */
  noteConditions(at: number, call: GroupedCall): void {
    for (const { key, condition } of isDefinedCall(call) ? call.writes : [call]) {
      if (condition === undefined) continue;
      this.#conditions ??= new Map();
      if (!this.#conditions.has(at)) this.#conditions.set(at, []);
      this.#conditions.get(at)?.push({ key, condition });
    }
  }

  /**
   * The reactions of a promise run in the order of their registration, so this one function reports to all calls in
   * turn.
   */
  readonly report = (): void => {
    const at = this.#reported++;
    const refusal = this.refusals?.[at];
    if (refusal === undefined) return;
    explainCondition(refusal, this.#conditions?.get(at) ?? []);
    throw atCaller(refusal);
  };
}

interface Draft {
  readonly group: CallGroup;
  readonly results: Results;
  readonly writer: Writer;
  /**
   * The async context of all calls. The write queue must recognize the writes of a transaction's function
   * (write-waiters.ts).
   */
  readonly callers: readonly object[] | undefined;
  durability: Durability;
  bytes: number;
}

// eslint-disable-next-line no-restricted-syntax -- each entry belongs to one database, whose engine knows nothing of this class
const builders = new WeakMap<object, CallGroupBuilder>();

export class CallGroupBuilder implements OpenCallGroup {
  readonly #parts: DbParts;
  #draft: Draft | undefined = undefined;
  #isSealScheduled = false;
  /** The groups from the oldest one that has not settled. */
  readonly #unsettled = new Fifo<Results>();
  #newest: Results | undefined = undefined;
  /** The result of `settled`, until another group opens. */
  #settled: Promise<void> | undefined = undefined;

  private constructor(parts: DbParts) {
    this.#parts = parts;
  }

  static of(parts: DbParts): CallGroupBuilder {
    if (!builders.has(parts)) builders.set(parts, new CallGroupBuilder(parts));
    return builders.get(parts) as CallGroupBuilder;
  }

  /** Gives a call its place in the order of writes. @throws ClosedError, ReadOnlyError */
  add(call: DefinedCall, durability: Durability | undefined): Promise<void> {
    const { writes } = call;
    // A range delete may turn out to be too large, and must then fail alone. So it gets a group of its own.
    let bytes = hasRange(writes) ? GROUP_BYTES_MAX : 0;
    for (const { key, value } of writes) bytes += key.length + (value?.length ?? 0);
    const rows = rowsOf(call);
    const draft = this.#draftWithRoom(rows, bytes) ?? this.#open();
    // An empty batch syncs only on request, like the commit of a transaction without writes.
    const usual = writes.length === 0 ? 'os' : this.#parts.options.durability;
    return this.#join(draft, call, rows, bytes, durability ?? usual);
  }

  /**
   * Gives the parts of a mixed batch a group of their own, which takes all of them or none. @throws ClosedError,
   * ReadOnlyError
   */
  addAtomic(calls: readonly GroupedCall[], durability: Durability | undefined): Promise<void> {
    const draft = this.#open();
    const { group, results } = draft;
    group.isAtomic = true;
    for (const call of calls) {
      if (draft.writer.isRemote) results.noteConditions(0, call);
      group.calls.push(call);
      group.rows += isDefinedCall(call) ? rowsOf(call) : 1;
      if (!isDefinedCall(call)) group.waitingBytes += call.key.length + call.value.length;
    }
    draft.durability = durability ?? this.#parts.options.durability;
    this.seal();
    return results.done.then(results.report);
  }

  write(
    kind: number,
    key: KeyBuffer,
    family: number,
    value: Uint8Array,
    expiresAt: number,
    version: number,
    durability: Durability,
    ttlMs?: number,
  ): Promise<void> {
    const bytes = key.length + value.length;
    let draft = this.#draftWithRoom(1, bytes);
    if (draft === undefined) {
      const writer = this.#parts.writer('write');
      // A write that has to wait behind earlier groups takes less memory in a group than alone.
      if (writer.isRemote || writer.waiting === 0 || bytes > GROUP_BYTES_MAX) {
        return writer.write(kind, key, family, value, expiresAt, version, durability, ttlMs);
      }
      draft = this.#open();
    }
    const ownKey = pooledBytes(userKeyLength(key.bytes, 0, key.length));
    decodeUserKey(key.bytes, 0, key.length, ownKey, 0);
    const ownValue = pooledCopy(value, 0, value.length);
    const call = { kind, family, key: ownKey, value: ownValue, expiresAt, ttlMs, version };
    draft.group.waitingBytes += bytes;
    return this.#join(draft, call, 1, bytes, durability);
  }

  /**
   * Resolves when all earlier writes are durable, including those that are stalled now. @throws ClosedError,
   * ReadOnlyError
   */
  sync(): Promise<void> {
    const draft = this.#draftWithRoom(0, 0) ?? this.#open();
    draft.durability = 'disk';
    return draft.results.done;
  }

  seal(): void {
    const draft = this.#draft;
    if (draft === undefined) return;
    this.#draft = this.#parts.unqueued.callGroup = undefined;
    const { results, writer } = draft;
    const onFailure = async (error: unknown): Promise<void> => {
      // A program that repeats a refused write must not starve what would end the refusal.
      await writer.turnBudget.spend();
      results.reject(error);
      this.#onSettled(results);
    };
    try {
      submit(draft).then((refusals) => {
        results.refusals = refusals;
        results.resolve();
        this.#onSettled(results);
      }, onFailure);
      // A later transaction can read the group before its sync, and then share that sync.
      if (draft.durability === 'disk' && !writer.isRemote && writer.waiting === 0) {
        const visible = writer.pending.open()?.untilVisible() ?? Promise.resolve();
        void visible.then(() => this.#onSettled(results));
      }
    } catch (error) {
      void onFailure(error);
    }
  }

  /** Resolves when the calls so far are visible or have failed. Returns undefined if there are none. */
  settled(): Promise<void> | undefined {
    if (this.#unsettled.first === undefined) return undefined;
    return (this.#settled ??= new Promise((resolve) => {
      (this.#newest as Results).onPassed = resolve;
    }));
  }

  #onSettled(results: Results): void {
    results.isSettled = true;
    while (this.#unsettled.first?.isSettled === true) this.#unsettled.shift()?.onPassed?.();
  }

  /**
   * Returns the open group if it can take a call. With `hotKeyWriteLimit` it cannot, because one hot key refuses a
   * whole batch.
   */
  #draftWithRoom(rows: number, bytes: number): Draft | undefined {
    const draft = this.#draft;
    if (draft === undefined) return undefined;
    const { env, options } = this.#parts;
    const takes =
      draft.group.rows + rows <= GROUP_ROWS_MAX &&
      draft.bytes + bytes <= GROUP_BYTES_MAX &&
      (draft.writer.isRemote ? draft.writer.mayShare : options.hotKeyWriteLimit === 0) &&
      draft.callers === env.asyncContext?.tags();
    return takes ? draft : undefined;
  }

  #open(): Draft {
    const parts = this.#parts;
    // This call also seals the open group.
    const writer = parts.writer('write') as Writer;
    const results = new Results();
    if (writer.isRemote) results.done = writer.grants.guard(results.done);
    this.#unsettled.push((this.#newest = results));
    this.#settled = undefined;
    if (!this.#isSealScheduled) runSoon(this.#sealAsScheduled);
    this.#isSealScheduled = true;
    parts.unqueued.callGroup = this;
    const callers = parts.env.asyncContext?.tags();
    const group = new CallGroup(parts, []);
    return (this.#draft = { group, results, writer, callers, durability: 'os', bytes: 0 });
  }

  readonly #sealAsScheduled = (): void => {
    this.#isSealScheduled = false;
    this.seal();
  };

  #join(draft: Draft, call: GroupedCall, rows: number, bytes: number, durability: Durability): Promise<void> {
    if (draft.writer.isRemote) draft.results.noteConditions(draft.group.calls.length, call);
    draft.group.calls.push(call);
    draft.group.rows += rows;
    draft.bytes += bytes;
    if (durability === 'disk') draft.durability = durability;
    return draft.results.done.then(draft.results.report);
  }
}

const rowsOf = ({ keys, writes }: DefinedCall): number =>
  Math.max(1, writes.length * (1 + ROWS_PER_ARRAY * keys.arrayIndexes));

function submit({ group, writer, durability, callers }: Draft): Promise<Refusals> {
  if (writer.isRemote) return writer.writeCallGroup(group, durability);
  return writer.writeDerived(group, group.parts.key, durability, callers).then(() => group.refusals);
}
