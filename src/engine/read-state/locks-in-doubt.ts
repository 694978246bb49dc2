/**
 * The locks in a store's workdir whose transactions only another store can decide (store-rows/stored-locks.ts). Such a
 * transaction may have been acknowledged, so neither the old row nor the locked write is known to be right, and a
 * read-only database refuses to read the key.
 */

import { compareArrays } from '../../base/bytes/bytes.js';
import { NokvError } from '../../base/errors.js';
import type { EncodedRange } from '../../base/key-range.js';
import { lowerBound } from '../../base/lower-bound.js';
import { readableKey } from '../../base/text/escaped-text.js';
import { encodeKey, type KeyBuffer, keySuccessor } from '../key.js';

interface Lock {
  readonly family: number;
  readonly key: Uint8Array;
  readonly startTs: number;
}

const HINT =
  'Read through the cluster (--cluster ADDR), which resolves the lock. If the cluster is lost, "nokv export --workdir DIR ' +
  '--skip-missing" writes the earlier values, and lists the keys in doubt';

export class LocksInDoubt {
  readonly #workdir: string;
  /** Sorted by encoded key. */
  readonly #locks: readonly (Lock & { readonly encoded: Uint8Array })[];

  constructor(workdir: string, locks: readonly Lock[]) {
    this.#workdir = workdir;
    this.#locks = locks
      .map(({ family, key, startTs }) => ({
        family,
        key,
        startTs,
        encoded: encodeKey(family, key),
      }))
      .sort((a, b) => compareArrays(a.encoded, b.encoded));
  }

  /** @throws NokvError NOKV_KEY_LOCKED if the key is in doubt */
  checkKey(key: KeyBuffer): void {
    const lower = key.copy();
    this.checkRange({ lower, upper: keySuccessor(lower) });
  }

  /** @throws NokvError NOKV_KEY_LOCKED if a key of this encoded range is in doubt */
  checkRange(range: EncodedRange): void {
    const lock = this.firstIn(range, false);
    if (lock === undefined) return;
    const [workdir, key] = [this.#workdir, readableKey(lock.key)];
    throw new NokvError(
      'NOKV_KEY_LOCKED',
      `Cannot read the key ${key} in ${workdir}: only another store can tell whether the transaction that has locked it has committed`,
      { hint: HINT, details: { workdir, key, startTs: lock.startTs } },
    );
  }

  /** Returns the lock that a scan of this encoded range would meet first. */
  firstIn({ lower, upper }: EncodedRange, isReverse: boolean): Lock | undefined {
    const [from, to] = [this.#countBelow(lower), this.#countBelow(upper)];
    return from < to ? this.#locks[isReverse ? to - 1 : from] : undefined;
  }

  #countBelow(bound: Uint8Array): number {
    return lowerBound(this.#locks, ({ encoded }) => compareArrays(encoded, bound) < 0);
  }
}
