/**
 * A call group is a sequence of calls that share one batch in the write queue. This file derives that batch, with the
 * index entries, from the rows at the group's position in the queue. With `multiProcess`, the owner does so for its
 * members.
 */

import type { Durability } from '../../../base/arguments/types.js';
import type { BatchOperation, DerivedBatch, PendingGroups } from '../../../engine/batch.js';
import { KIND_PUT } from '../../../engine/entry.js';
import type { DbParts } from '../../../engine/parts.js';
import type { WriteGroup } from '../../../engine/write/write-group.js';
import type { CollectionLayout } from '../collection-keys.js';
import { IndexedRowWriter } from '../write/row-writer.js';
import type { Write } from '../write/writes.js';
import { QueueRows } from './queue-rows.js';

/** A `put`, `del` or `batch` of a defined collection. */
export interface DefinedCall {
  readonly keys: CollectionLayout;
  readonly writes: readonly Write[];
}

/**
 * A call to a defined collection, or an unconditional put or delete of any other key. An atomic group takes every plain
 * operation.
 */
export type GroupedCall = DefinedCall | BatchOperation;

/** The error of each call that was refused, by its position in the group. */
export type Refusals = (Error | undefined)[];

/** The writer of a member, as far as groups need it. */
export interface CallGroupSender {
  /** False while the owner may refuse one key and accept another. */
  readonly mayShare: boolean;
  /** `guard` wraps the result of a write. It must be called in the async context of the write's caller. */
  readonly grants: { guard(done: Promise<void>): Promise<void> };
  writeCallGroup(group: CallGroup, durability: Durability): Promise<Refusals>;
}

export const isDefinedCall = (call: GroupedCall): call is DefinedCall => 'keys' in call;

const hasPut = (call: GroupedCall): boolean =>
  isDefinedCall(call) ? call.writes.some(({ value }) => value !== undefined) : call.kind === KIND_PUT;

export class CallGroup implements DerivedBatch<WriteGroup> {
  readonly parts: DbParts;
  readonly calls: GroupedCall[];
  /** True if the calls are the parts of one mixed batch. The first refusal then stands for all of them. */
  isAtomic: boolean;
  rows = 0;
  /** Only the plain writes count towards the limit on waiting writes. */
  waitingBytes = 0;
  /** The refusals of the latest derivation. */
  refusals: Refusals = [];
  #noSpace: Error | undefined = undefined;

  constructor(parts: DbParts, calls: GroupedCall[], isAtomic = false) {
    this.isAtomic = isAtomic;
    this.parts = parts;
    this.calls = calls;
  }

  refusePuts(error: Error): boolean {
    if (this.#noSpace !== undefined) return false;
    this.#noSpace = error;
    return true;
  }

  /** Returns the operations in the order of the calls. */
  derive(pending: PendingGroups<WriteGroup>, nowMs: number): BatchOperation[] {
    const rows = new QueueRows(this.parts, pending, nowMs);
    if (this.isAtomic) return this.#deriveAtomically(rows);
    const { calls } = this;
    const refusals: Refusals = (this.refusals = []);
    const writers: Writers = new Map();
    const versioned: BatchOperation[] = [];
    while (refusals.length < calls.length) {
      const first = calls[refusals.length] as GroupedCall;
      if (this.#lacksSpace(first)) {
        refusals.push(this.#noSpace);
      } else if (isDefinedCall(first)) {
        const together = this.#consecutive(first.keys, refusals.length);
        for (const refusal of apply(writers, rows, first.keys, together)) refusals.push(refusal);
      } else {
        const refusal = this.#refusalOf(first, versioned);
        if (refusal === undefined) rows.operations.push(first);
        if (first.version !== 0) versioned.push(first);
        refusals.push(refusal);
      }
    }
    return rows.operations;
  }

  #deriveAtomically(rows: QueueRows): BatchOperation[] {
    const { calls } = this;
    try {
      if (this.#noSpace !== undefined && calls.some(hasPut)) throw this.#noSpace;
      const plain = rows.resolve(calls.filter((call): call is BatchOperation => !isDefinedCall(call)));
      const writers: Writers = new Map();
      for (const { keys, writes } of calls.filter(isDefinedCall)) {
        const [refusal] = apply(writers, rows, keys, [writes]);
        if (refusal !== undefined) throw refusal;
      }
      this.refusals = [];
      return rows.operations.concat(plain);
    } catch (error) {
      this.refusals = [error as Error];
      return [];
    }
  }

  /**
   * Returns the error of a plain write that a custom version would hide, for which the write queue would refuse the
   * whole group. `versioned` has the earlier writes of the group that have such a version.
   */
  #refusalOf(call: BatchOperation, versioned: readonly BatchOperation[]): Error | undefined {
    try {
      if (call.version === 0) this.parts.refuseHidden([...versioned, call]);
      return undefined;
    } catch (error) {
      return error as Error;
    }
  }

  #lacksSpace(call: GroupedCall): boolean {
    return this.#noSpace !== undefined && hasPut(call);
  }

  /** Returns the writes of the calls of one handle that follow each other from the position `from` on. */
  #consecutive(keys: CollectionLayout, from: number): (readonly Write[])[] {
    const together: (readonly Write[])[] = [];
    for (let at = from; at < this.calls.length; at++) {
      const call = this.calls[at] as GroupedCall;
      if (!isDefinedCall(call) || call.keys !== keys || this.#lacksSpace(call)) break;
      together.push(call.writes);
    }
    return together;
  }
}

/** The writer of each collection by its description, or the error that has left the writer's state incomplete. */
type Writers = Map<string, IndexedRowWriter | Error>;

/**
 * An error such as a deleted definition or a corrupt row refuses the remaining calls of its collection, and no others.
 */
function apply(
  writers: Writers,
  rows: QueueRows,
  keys: CollectionLayout,
  calls: readonly (readonly Write[])[],
): Refusals {
  const { length } = rows.operations;
  let writer = writers.get(keys.description);
  try {
    if (writer === undefined) {
      writer = new IndexedRowWriter(keys, rows, keys.maintainedOf(rows.borrow(keys.definitionKey)));
      writers.set(keys.description, writer);
    }
    if (writer instanceof IndexedRowWriter) return writer.apply(calls) as Refusals;
  } catch (error) {
    rows.operations.length = length;
    writers.set(keys.description, (writer = error as Error));
  }
  return new Array<Error>(calls.length).fill(writer);
}
