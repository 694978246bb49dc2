/**
 * Compares and copies Redis collections that have element rows (docs/internals/redis.md).
 *
 * A copy gets a new id, because the reaper may be deleting the rows of the old id, or a renamed key may still own them.
 * Clients see the copy only when its head is written, which is the last step. A copy that needs several writes is
 * *staged*: its parent row names a staging row, which holds a head with the new id and expires unless each write renews
 * it. The reaper therefore leaves the rows alone while the copy runs, and deletes them after a crash. Every later write
 * requires that the staging row still exists, so a copy whose rows may have been reaped is never published.
 */

import { EMPTY_BYTES } from '../../base/bytes/bytes.js';
import type { Env } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { type Condition, type FoundValue, type RowOperation, WRITE_BYTES_MAX } from '../../cluster/rpc/messages/kv.js';
import { FAMILY_DEFAULT } from '../../engine/key.js';
import { familyOfRow, storedKeyOfRow, storedSpanOf } from '../../redis/backend/local-rows.js';
import { dueKey, parentRowKey, parentValue } from '../../redis/keyspace/parent-rows.js';
import { collectionIdOf, elementSpan, newCollectionId } from '../../redis/rows/element-keys.js';
import { encodeHead, typeOfValue, withId } from '../../redis/rows/head.js';
import { STAGING_ROWS } from '../../redis/rows/row-keys.js';
import { fieldDueKeyOf } from '../../redis/types/table/table-body.js';
import {
  BATCH_BYTES,
  BATCH_ROWS,
  bytesOf,
  isSameRow,
  pairsOf,
  putOf,
  type State,
  type UndoCalls,
} from './undo-calls.js';

/**
 * The lifetime of a staging row. At the lowest rate limit, reading and writing an element of 16 MiB takes about nine
 * minutes.
 */
export const STAGING_MS = 15 * 60_000;
/** The write of an element also has its id, the staging row, and either the parent row or a condition. */
const ELEMENT_BYTES_MAX = WRITE_BYTES_MAX - 1024;

/** The row of a key at a snapshot. */
export interface KeyState {
  readonly row: FoundValue | undefined;
  readonly at: State;
}

export const idIn = (row: FoundValue | undefined): Uint8Array | undefined => row && collectionIdOf(row.value);

/** True if a key has the same content in both states. Two collections may differ in their ids. */
export async function isSameContent(calls: UndoCalls, a: KeyState, b: KeyState): Promise<boolean> {
  const [first, second] = [idIn(a.row), idIn(b.row)];
  if (first === undefined || second === undefined || b.row === undefined) return isSameRow(a.row, b.row);
  if (!isSameRow(a.row, { ...b.row, value: withId(b.row.value, first) })) return false;
  // Equal heads prove nothing: a command that overwrites an element writes the same head again.
  const pages = pairsOf(elementsOf(calls, first, a.at), elementsOf(calls, second, b.at));
  for await (const pairs of pages) if (pairs.some((pair) => !isSameRow(pair.first, pair.second))) return false;
  return true;
}

/** True if the collection has an element that does not fit into a write. */
export async function hasLargeElement(calls: UndoCalls, id: Uint8Array, at: State): Promise<boolean> {
  for await (const page of elementsOf(calls, id, at)) {
    if (page.some((row) => bytesOf(row) > ELEMENT_BYTES_MAX)) return true;
  }
  return false;
}

/**
 * Tells the reaper to check a collection at this time. It deletes the rows only if their parent no longer names the id.
 */
export function checkAt(timeMs: number, id: Uint8Array): RowOperation {
  return putOf(FAMILY_DEFAULT, dueKey(timeMs, id), EMPTY_BYTES);
}

export class CollectionCopy {
  /** True once some rows have been written. */
  isStaged = false;
  readonly #calls: UndoCalls;
  readonly #head: FoundValue;
  readonly #id: Uint8Array;
  /** The staging row, as the condition that it still exists. */
  readonly #staging: Condition & { readonly value: Uint8Array };
  #pending: RowOperation[] = [];

  /** `row` is the row key that will get the copy. */
  constructor({ random }: Pick<Env, 'random'>, calls: UndoCalls, row: Uint8Array, head: FoundValue) {
    this.#calls = calls;
    this.#head = head;
    this.#id = newCollectionId(calls.nowMs, () => random.u32() / 2 ** 32, row);
    const key = Buffer.concat([STAGING_ROWS.start, this.#id]);
    this.#staging = {
      family: FAMILY_DEFAULT,
      key,
      value: encodeHead(typeOfValue(head.value), this.#id, EMPTY_BYTES, 0),
    };
  }

  /** The conditions of the write that publishes the copy. */
  get conditions(): Condition[] {
    return this.isStaged ? [this.#staging] : [];
  }

  /**
   * Copies the elements, except for the last batch, which `publication` returns. Returns false at an element that is
   * too large.
   */
  async copyFrom(at: State, onProgress: () => void): Promise<boolean> {
    const prefix = elementSpan(this.#id).start.subarray(0, -1);
    let bytes = 0;
    for await (const page of elementsOf(this.#calls, idIn(this.#head) as Uint8Array, at)) {
      for (const row of page) {
        if (bytesOf(row) > ELEMENT_BYTES_MAX) return false;
        const put = putRow(Buffer.concat([prefix, row.key]), row.value);
        if (this.#pending.length >= BATCH_ROWS || (bytes > 0 && bytes + bytesOf(put) > BATCH_BYTES)) {
          await this.#stage();
          onProgress();
          bytes = 0;
        }
        this.#pending.push(put);
        bytes += bytesOf(put);
      }
    }
    // One large element leaves no room for the head.
    if (bytes > BATCH_BYTES) await this.#stage();
    return true;
  }

  /** Returns the operations that make the copy the value of a key. `parent` is the key as a parent row names it. */
  publication(family: number, key: Uint8Array, parent: Uint8Array): RowOperation[] {
    const { value, expiresAt } = this.#head;
    const head = withId(value, this.#id);
    const fieldDue = fieldDueKeyOf(head, this.#calls.nowMs);
    return [
      putOf(family, key, head, expiresAt),
      ...(fieldDue === undefined ? [] : [putOf(FAMILY_DEFAULT, fieldDue, EMPTY_BYTES)]),
      putRow(parentRowKey(this.#id), parentValue(parent)),
      ...(expiresAt === 0 ? [] : [checkAt(expiresAt, this.#id)]),
      ...(this.isStaged ? [this.#unstaging] : []),
      ...this.#pending,
    ];
  }

  /**
   * Releases the staged rows to the reaper at once. This is harmless if the copy has been published after all. Never
   * rejects.
   */
  async abandon(): Promise<void> {
    if (this.isStaged) await this.#calls.cleanUp([this.#unstaging, checkAt(this.#calls.nowMs, this.#id)]);
  }

  get #unstaging(): RowOperation {
    return { type: 'del', family: FAMILY_DEFAULT, key: this.#staging.key };
  }

  async #stage(): Promise<void> {
    const { family, key, value } = this.#staging;
    const { conditions } = this;
    const operations = this.#pending;
    this.#pending = [];
    operations.push({ type: 'put', family, key, value, ttlMs: STAGING_MS, expiresAt: 0 });
    if (!this.isStaged) operations.push(putRow(parentRowKey(this.#id), parentValue(key)));
    this.isStaged = true;
    if ((await this.#calls.write({ conditions, operations })) >= 0) throw stagingLost();
  }
}

export function stagingLost(): NokvError {
  return new NokvError(
    'NOKV_CONFLICT',
    'Cannot undo: the copy of a Redis collection paused for too long, and was discarded',
    {
      hint: 'Run the command again',
    },
  );
}

/** Yields the element rows of a collection. Their keys consist only of the tag and the name. */
async function* elementsOf(calls: UndoCalls, id: Uint8Array, at: State): ReturnType<UndoCalls['pages']> {
  const span = storedSpanOf(elementSpan(id));
  for await (const page of calls.pages(span, at)) {
    yield page.map((row) => ({ ...row, key: row.key.subarray(span.start.length - 1) }));
  }
}

function putRow(row: Uint8Array, value: Uint8Array): RowOperation {
  return putOf(familyOfRow(row), storedKeyOfRow(row), value);
}
