/**
 * The part of a read set that comes from listing or counting keys. A closure depends on which keys exist there, and not
 * on their values.
 *
 * The leader validates just that, so only an insert or a delete makes the closure run again.
 */

import { intersectRanges, isEmptyRange } from '../../../base/key-range.js';
import type { Unchanged } from '../../../cluster/rpc/messages/kv.js';
import { keyAfter } from '../../../engine/key-range.js';
import { FAMILY_DEFAULT } from '../../../engine/key.js';
import { NO_EXPIRY } from '../../backend.js';
import { databasesIn, spansOf } from '../../rows/row-keys.js';
import type { KeyListing } from './snapshot-reads.js';

export class KeySets {
  /** A bit mask of the databases whose keys were counted. */
  counted = 0;
  /** True if the expiring keys were counted, whose number an update can change. */
  hasExpiries = false;
  /**
   * For each listing, how many of its leading keys were seen. Infinity means that the end of the database was seen too.
   */
  readonly #listed = new Map<KeyListing, number>();

  addListing(listing: KeyListing, seen: number): void {
    this.#listed.set(listing, Math.max(seen, this.#listed.get(listing) ?? 0));
  }

  add(other: KeySets): void {
    for (const [listing, seen] of other.#listed) this.addListing(listing, seen);
    this.counted |= other.counted;
    this.hasExpiries ||= other.hasExpiries;
  }

  /** Returns the ranges that were listed or counted, as entries of a read set. They do not include the empty key. */
  reads(since: number, listedAtMs: number): Unchanged[] {
    const listed = [...this.#listed].flatMap(([{ db, after, keys }, seen]) => {
      const [start, last] = [after && keyAfter(after), keys[seen - 1]];
      // The greatest possible key has no successor.
      if (after !== undefined && start === undefined) return [];
      return spansOf(db).map((span) => intersectRanges(span, { start, end: last && keyAfter(last) }));
    });
    const read = {
      family: FAMILY_DEFAULT,
      since,
      expiresAt: NO_EXPIRY,
      listedAtMs: this.hasExpiries ? undefined : listedAtMs,
    };
    return [...databasesIn(this.counted).flatMap(spansOf), ...listed]
      .filter((range) => !isEmptyRange(range))
      .map(({ start, end }) => ({ rows: { start, end }, ...read }));
  }
}
