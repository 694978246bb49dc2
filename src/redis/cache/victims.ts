/**
 * Chooses the keys to evict, in rounds. A round ranks the sampled keys (size-sample.ts) by the policy, and sets a
 * cutoff rank below which the worst of them lie. Its victims are the keys up to that rank:
 *
 * 1. those that the sample knows by name, which are all of them in a small cache;
 * 2. if the sample shows that there are others, those that one pass over all key names finds.
 *
 * A key is ranked again just before its eviction, so a key that was used during the round stays.
 */

import type { Random } from '../../base/env.js';
import { type Backend, NO_EXPIRY } from '../backend.js';
import type { CacheSettings } from '../config/cache-settings.js';
import { fractionOf, keyId } from '../rows/key-id.js';
import type { AccessTable } from './access-table.js';
import { FIRST_PAGE, keyPageAt } from './key-pages.js';
import type { SizeSample } from './size-sample.js';

const PAGE_KEYS = 2048;
/** The rank of a key that the policy does not allow to evict. It is above every cutoff. */
const PROTECTED = Infinity;

export interface Victim {
  readonly id: number;
  readonly row: Uint8Array;
}

interface Candidate {
  readonly id: number;
  /** The row key, or its name. */
  readonly row: Uint8Array | string;
  readonly expiresAt: number;
  readonly rank: number;
}

export class Victims {
  /** The number of consecutive rounds without a victim. If it keeps growing, the sample has keys that do not exist. */
  emptyRounds = 0;
  readonly #backend: Backend;
  readonly #settings: CacheSettings;
  readonly #accesses: AccessTable;
  readonly #random: Random;
  /** The worst candidate is last. */
  #candidates: Candidate[] = [];
  #cutoff = 0;
  /** Gives each round of a random policy another order. */
  #salt = 1;
  /** Where the pass of this round goes on, or undefined if it needs none. */
  #passFrom: Uint8Array | undefined;

  /** A change of the policy requires a new object. */
  constructor(backend: Backend, settings: CacheSettings, accesses: AccessTable, random: Random) {
    this.#backend = backend;
    this.#settings = settings;
    this.#accesses = accesses;
    this.#random = random;
  }

  /** Returns the next victim, or undefined if the caller has to `search` first. The key may be gone already. */
  take(sample: SizeSample, nowMs: number): Victim | undefined {
    for (let next = this.#candidates.pop(); next !== undefined; next = this.#candidates.pop()) {
      const { id, row } = next;
      const sampled = sample.keys.get(id);
      const isNamed = typeof row === 'string';
      if (isNamed && sampled === undefined) continue;
      if (this.#rankOf(id, (sampled ?? next).expiresAt, nowMs) > this.#cutoff) continue;
      this.emptyRounds = 0;
      return { id, row: isNamed ? Buffer.from(row, 'latin1') : row };
    }
    return undefined;
  }

  /** Looks for more victims in one bounded step, which may find none. @throws (rejects) the errors of a read */
  async search(sample: SizeSample, nowMs: number): Promise<void> {
    if (this.#passFrom === undefined) {
      this.#beginRound(sample, nowMs);
      return;
    }
    const { keys, expiries, next } = await keyPageAt(this.#backend, this.#passFrom, PAGE_KEYS);
    this.#passFrom = next;
    this.#offer(keys.map((row, i) => this.#candidateOf(keyId(row), row, expiries[i] as number, nowMs)));
  }

  #beginRound({ keys }: SizeSample, nowMs: number): void {
    this.emptyRounds++;
    this.#salt = this.#random.u32() | 1;
    const ranks = new Float64Array(keys.size);
    let at = 0;
    keys.forEach(({ expiresAt }, id) => (ranks[at++] = this.#rankOf(id, expiresAt, nowMs)));
    const sorted = ranks.filter((rank) => rank !== PROTECTED).sort();
    this.#cutoff = sorted[Math.floor((sorted.length - 1) / this.#settings.samples)] ?? 0;
    const named: Candidate[] = [];
    at = 0;
    keys.forEach(({ name, expiresAt }, id) => {
      const rank = ranks[at++] as number;
      if (rank > this.#cutoff) return;
      if (name === undefined) this.#passFrom = FIRST_PAGE;
      else named.push({ id, row: name, expiresAt, rank });
    });
    this.#offer(named);
  }

  #offer(candidates: readonly Candidate[]): void {
    this.#candidates = candidates.filter(({ rank }) => rank <= this.#cutoff).sort((a, b) => b.rank - a.rank);
  }

  #candidateOf(id: number, row: Uint8Array, expiresAt: number, nowMs: number): Candidate {
    return { id, row, expiresAt, rank: this.#rankOf(id, expiresAt, nowMs) };
  }

  #rankOf(id: number, expiresAt: number, nowMs: number): number {
    const { policy, isVolatile } = this.#settings;
    if (isVolatile && expiresAt === NO_EXPIRY) return PROTECTED;
    if (policy === 'volatile-ttl') return expiresAt;
    const isRandom = policy === 'allkeys-random' || policy === 'volatile-random';
    return isRandom ? fractionOf(id, this.#salt) : this.#accesses.rankOf(id, nowMs);
  }
}
