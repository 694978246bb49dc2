/**
 * The part of a read set that comes from listing or counting keys. A closure depends on which keys exist there, and not on their values.
 *
 * A leader can validate only that a range has had no write at all. If that check fails, the batch lists the same keys again at a new
 * snapshot. If the result is the same, the closure would do the same, so its changes are committed as they are, and the ranges are
 * validated from the new snapshot on. Only an insert, a delete or an expiry thus makes the closure run again.
 */
import { compareArrays } from '../../../base/bytes.js';
import { FAMILY_DEFAULT } from '../../../engine/key.js';
import { intersectRanges, isEmptyRange, keyAfter } from '../../../engine/key-range.js';
import type { RowRange } from '../../../rpc/messages/kv.js';
import type { KeyCounts } from '../../backend.js';
import { spansOf } from '../../keyspace/row-keys.js';
import type { ClusterReader } from './cluster-reader.js';
import { type KeyRun, type SnapshotReads, Wants } from './snapshot-reads.js';

export class KeySets {
  /** For each run, how many of its leading keys were seen. Infinity means that the end of the database was seen too. */
  readonly #listed = new Map<KeyRun, number>();
  /** The counts that were seen, by database. */
  readonly #counted = new Map<number, KeyCounts>();

  addListing(run: KeyRun, seen: number): void {
    this.#listed.set(run, Math.max(seen, this.#listed.get(run) ?? 0));
  }

  addCounts(db: number, counts: KeyCounts): void {
    this.#counted.set(db, counts);
  }

  add(other: KeySets): void {
    for (const [run, seen] of other.#listed) this.addListing(run, seen);
    for (const [db, counts] of other.#counted) this.addCounts(db, counts);
  }

  /** Returns the key ranges that were listed or counted. They do not include the empty key. */
  ranges(): RowRange[] {
    const listed = [...this.#listed].flatMap(([{ db, after, keys }, seen]) => {
      const [start, last] = [after && keyAfter(after), keys[seen - 1]];
      // The greatest possible key has no successor.
      if (after !== undefined && start === undefined) return [];
      return spansOf(db).map((span) =>
        intersectRanges(span, { start, end: last && keyAfter(last) }),
      );
    });
    return [...[...this.#counted.keys()].flatMap(spansOf), ...listed]
      .filter((range) => !isEmptyRange(range))
      .map(({ start, end }) => ({ family: FAMILY_DEFAULT, start, end }));
  }

  /** True if the snapshot of `reads` has the same keys and counts. @throws (rejects) the errors of `ClusterCalls.run` */
  async areSameAt(reader: ClusterReader, reads: SnapshotReads): Promise<boolean> {
    for (const [{ db, after, keys }, seen] of this.#listed) {
      let same = 0;
      const isEnd = await reader.visit(spansOf(db), after, seen, reads, ({ key }) => {
        const expected = keys[same];
        return expected !== undefined && compareArrays(key, expected) === 0 && ++same < seen;
      });
      if (same !== seen && !(seen === Infinity && isEnd && same === keys.length)) return false;
    }
    const wants = new Wants();
    for (const db of this.#counted.keys()) wants.counts.add(db);
    await reader.fetch(wants, reads, 0);
    return [...this.#counted].every(([db, { keys, expiring }]) => {
      const counts = reads.counts.get(db);
      return counts?.keys === keys && counts.expiring === expiring;
    });
  }
}
