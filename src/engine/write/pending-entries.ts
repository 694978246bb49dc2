/**
 * Finds the newest entry of a key in the open write group, which is not visible yet (write-queue.ts). Its entries lie
 * in a memtable's arena, but are not in its index. A group is indexed on its first lookup, so writes pay nothing while
 * no update or condition needs one.
 */

import { compareBytes } from '../../base/bytes/bytes.js';
import type { EncodedRange } from '../../base/key-range.js';
import { keyText } from '../concurrency/write-set.js';
import {
  entryBytes,
  entryExpiresAt,
  entryKeyLength,
  entryKeyStart,
  entryKind,
  entryValueLength,
  entryValueStart,
  entryVersion,
  KIND_RANGE_DELETE,
} from '../entry.js';
import { type KeyBuffer, userKeyOf } from '../key.js';
import type { WriteGroup } from './write-group.js';

export interface PendingEntry {
  /** KIND_RANGE_DELETE stands for a range delete that covers the key. */
  readonly kind: number;
  readonly version: number;
  readonly expiresAt: number;
  /** The value or the value pointer, as a view of the arena. */
  readonly value: Uint8Array;
}

/** The arena offsets of a group's entries. */
class GroupIndex {
  readonly #group: WriteGroup;
  readonly #points = new Map<string, number>();
  readonly #ranges: number[] = [];
  #indexed = 0;
  #nextAt: number;

  constructor(group: WriteGroup) {
    this.#group = group;
    this.#nextAt = group.firstEntryAt;
  }

  /** Returns the offset of the newest entry that writes the key, or 0. `text` is the `keyText` of the key. */
  find(key: KeyBuffer, text: string): number {
    this.#extend();
    const { data, view } = this.#group.memtable;
    const compareTo = (start: number, length: number): number =>
      compareBytes(key.bytes, 0, key.length, data, start, length);
    let newest = this.#points.get(text) ?? 0;
    for (const at of this.#ranges) {
      const isCovered =
        compareTo(entryKeyStart(view, at), entryKeyLength(view, at)) >= 0 &&
        compareTo(entryValueStart(view, at), entryValueLength(view, at)) < 0;
      if (isCovered) newest = newerOf(view, newest, at);
    }
    return newest;
  }

  /** Returns the `keyText` of each key that the group puts or deletes. */
  texts(): Iterable<string> {
    this.#extend();
    return this.#points.keys();
  }

  #extend(): void {
    const { data, view } = this.#group.memtable;
    for (; this.#indexed < this.#group.entries; this.#indexed++) {
      const at = this.#nextAt;
      this.#nextAt += entryBytes(view, at);
      if (entryKind(view, at) === KIND_RANGE_DELETE) {
        this.#ranges.push(at);
        continue;
      }
      const text = keyText(data, entryKeyStart(view, at), entryKeyLength(view, at));
      this.#points.set(text, newerOf(view, this.#points.get(text) ?? 0, at));
    }
  }
}

/**
 * Compares two entries of one arena by version, and then by the order in which they were written. `a` may be 0 for no
 * entry.
 */
function newerOf(view: DataView, a: number, b: number): number {
  if (a === 0) return b;
  return (entryVersion(view, a) - entryVersion(view, b) || a - b) > 0 ? a : b;
}

// eslint-disable-next-line no-restricted-syntax -- each entry belongs to one group, and is collected with it
const indexes = new WeakMap<WriteGroup, GroupIndex>();

function indexOf(group: WriteGroup): GroupIndex {
  let index = indexes.get(group);
  if (index === undefined) indexes.set(group, (index = new GroupIndex(group)));
  return index;
}

/** Returns the user keys in a range that the group puts or deletes. */
export function pendingKeys(group: WriteGroup | undefined, { lower, upper }: EncodedRange): Uint8Array[] {
  const [from, to] = [keyText(lower, 0, lower.length), keyText(upper, 0, upper.length)];
  const texts = group === undefined ? [] : indexOf(group).texts();
  return [...texts].filter((text) => text >= from && text < to).map((text) => userKeyOf(Buffer.from(text, 'latin1')));
}

/** No batch may be in the middle of being encoded. */
export function findPending(group: WriteGroup | undefined, key: KeyBuffer): PendingEntry | undefined {
  if (group === undefined) return undefined;
  const newestAt = indexOf(group).find(key, keyText(key.bytes, 0, key.length));
  if (newestAt === 0) return undefined;
  const { data, view } = group.memtable;
  const start = entryValueStart(view, newestAt);
  return {
    kind: entryKind(view, newestAt),
    version: entryVersion(view, newestAt),
    expiresAt: entryExpiresAt(view, newestAt),
    value: data.subarray(start, start + entryValueLength(view, newestAt)),
  };
}
