/**
 * Writers that increase the value of each key, and watchers that rebuild the rows from the changes that they receive.
 */

import { NokvError } from '../../../../src/base/errors.js';
import type { Prng } from '../../../../src/base/prng.js';
import type { Change } from '../../../../src/base/rows/change.js';
import type { ClusterClient, ClusterWatch } from '../../../../src/library/client/index.js';
import { text } from '../../../support/utf8.js';

const numberOf = (value: string): number => Number(value.split('.')[0]);
export const END = 'zz-end';

/** Applies changes, and throws on any that a watcher must not see. */
export class Follower {
  readonly rows = new Map<string, string>();
  readonly #last = new Map<string, number>();
  /** The saved tokens, each with the follower's state at that point. */
  readonly tokens: { readonly token: string; readonly follower: Follower }[] = [];
  count = 0;
  readonly #isKeeping: boolean;

  constructor(isKeeping = false, rows = new Map<string, string>(), last = new Map<string, number>()) {
    this.#isKeeping = isKeeping;
    this.rows = rows;
    this.#last = last;
  }

  apply(change: Change): void {
    if (change.type === 'deleteRange') throw new Error('a cluster has no range deletes');
    const key = text(change.key);
    this.count++;
    if (change.type === 'del') {
      this.rows.delete(key);
    } else {
      const value = text(change.value);
      // Each value is written once, and never before an earlier one.
      const before = this.#last.get(key) ?? -1;
      if (numberOf(value) <= before) throw new Error(`${key} was ${before}, and is ${value}`);
      this.#last.set(key, numberOf(value));
      this.rows.set(key, value);
    }
    const [one, other] = [this.rows.get('a-pair'), this.rows.get('y-pair')];
    if (change.isWhole && one !== other) throw new Error(`${key}: ${one} beside ${other}`);
    if (!this.#isKeeping || this.count % 50 !== 7) return;
    const follower = new Follower(false, new Map(this.rows), new Map(this.#last));
    this.tokens.push({ token: change.token, follower });
  }

  /** Applies changes until the watch ends. */
  async follow(watch: ClusterWatch): Promise<this> {
    for await (const change of watch) {
      this.apply(change);
      if (change.type === 'put' && text(change.key) === END) break;
    }
    return this;
  }
}

/** Writes rows until the run is over. Each writer has its own keys. */
export async function writeRows(
  db: ClusterClient,
  random: Prng,
  name: string,
  isOver: () => boolean,
  nap: () => Promise<void>,
): Promise<number> {
  const keys = ['b', 'h', 'p', 'w'].map((first) => `${first}-${name}`);
  let count = 0;
  for (let i = 0; !isOver(); i++) {
    await nap();
    const key = keys[random.below(keys.length)] as string;
    try {
      if (random.chance(1, 8)) {
        await db.del(key);
      } else if (random.chance(1, 6)) {
        await db.batch(keys.map((one) => ({ type: 'put', key: one, value: `${i}.${name}` })));
      } else {
        await db.put(key, `${i}.${'x'.repeat(random.below(600))}`);
      }
      count++;
    } catch (error) {
      if (!(error instanceof NokvError)) throw error;
    }
  }
  return count;
}

/** Writes two distant rows that must always be equal. */
export async function writePairs(db: ClusterClient, isOver: () => boolean, nap: () => Promise<void>): Promise<number> {
  let count = 0;
  for (let i = 0; !isOver(); i++) {
    await nap();
    try {
      await db.update((txn) => {
        txn.put('a-pair', `${i}`);
        txn.put('y-pair', `${i}`);
      });
      count++;
    } catch (error) {
      if (!(error instanceof NokvError)) throw error;
    }
  }
  return count;
}

export async function rowsOf(db: ClusterClient): Promise<Map<string, string>> {
  const rows = new Map<string, string>();
  for await (const { key, value } of db.scan()) rows.set(text(key), text(value));
  return rows;
}
