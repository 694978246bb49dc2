/**
 * The locks of one transaction in a region. They are kept in groups, each with the bounds of its keys. A large transaction prewrites in
 * key order, so its groups hardly overlap, and a search for a range looks into few of them.
 */
import { compareArrays } from '../../base/bytes/bytes.js';
import type { RowRange } from '../../base/key-range.js';
import type { RowKey } from '../../rpc/messages/txn.js';

const GROUP_LOCKS_MAX = 1024;

export interface LockGroup<Lock> {
  readonly family: number;
  /** The least and the greatest key that the group has ever had. */
  least: Uint8Array;
  greatest: Uint8Array;
  /** By `rowName`. */
  readonly locks: Map<string, Lock>;
}

export class LockGroups<Lock extends RowKey> {
  /** No group is empty. */
  readonly groups = new Set<LockGroup<Lock>>();
  #last: LockGroup<Lock> | undefined = undefined;

  /** The locks of a transaction share this one copy of its primary key. */
  constructor(readonly primaryKey: Uint8Array) {}

  /** Adds a lock, and returns its group. */
  add(name: string, lock: Lock): LockGroup<Lock> {
    const { family, key } = lock;
    let group = this.#last;
    if (group?.family !== family || group.locks.size >= GROUP_LOCKS_MAX) {
      group = this.#last = { family, least: key, greatest: key, locks: new Map() };
      this.groups.add(group);
    } else if (compareArrays(key, group.greatest) > 0) group.greatest = key;
    else if (compareArrays(key, group.least) < 0) group.least = key;
    group.locks.set(name, lock);
    return group;
  }

  remove(name: string, group: LockGroup<Lock>): void {
    group.locks.delete(name);
    if (group.locks.size > 0) return;
    this.groups.delete(group);
    if (this.#last === group) this.#last = undefined;
  }
}

/** False if the group certainly has no lock in the range. */
export function mayOverlap(group: LockGroup<unknown>, { family, start, end }: RowRange): boolean {
  if (group.family !== family) return false;
  if (start !== undefined && compareArrays(group.greatest, start) < 0) return false;
  return end === undefined || compareArrays(group.least, end) < 0;
}
