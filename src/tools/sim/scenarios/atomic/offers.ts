/**
 * The workload of the scenario `atomic` for rows that expire during transactions. It runs on a cluster and on an
 * embedded database.
 *
 * An offer is a number with a short TTL. The clients update an offer only after they have seen that it exists, and they
 * pause between the read and the write, so that it often expires in between. No offer may ever lack an expiry time.
 */

import type { Clock } from '../../../../base/env.js';
import { NokvError } from '../../../../base/errors.js';
import type { Prng } from '../../../../base/prng.js';
import type { Db } from '../../../../engine/db.js';
import type { Transaction } from '../../../../engine/txn/transaction.js';
import type { ClusterClient, ClusterTransaction } from '../../../../library/client/index.js';
import { pick } from '../../pick.js';
import { Violation } from '../../violation.js';

type Store = ClusterClient | Db;
type Txn = ClusterTransaction | Transaction;

/** The keys lie on both sides of the regions' boundaries. */
const KEYS = ['a6', 'z6'] as const;
const STOCK = '5';
const TTL_MS_MIN = 20;
const TTL_MS_MAX = 80;
const PAUSE_MS_MAX = 40;

/** Each of these returns true if the key exists. */
const READS: readonly ((txn: Txn, key: string) => Promise<boolean>)[] = [
  async (txn, key) => (await txn.get(key)) !== undefined,
  async (txn, key) => txn.has(key),
  async (txn, key) => (await txn.scan({ gte: key, lte: key }).take(2)).length > 0,
];

const UPDATES: readonly ((txn: Txn, key: string) => void)[] = [
  (txn, key) => txn.add(key, -1),
  (txn, key) => txn.min(key, 2),
  (txn, key) => txn.put(key, STOCK, { keepExpiry: true }),
];

export class Offers {
  readonly #random: Prng;
  readonly #clock: Pick<Clock, 'sleep'>;

  constructor(random: Prng, clock: Pick<Clock, 'sleep'>) {
    this.#random = random;
    this.#clock = clock;
  }

  /** Creates an offer unless it exists, and then updates it in a random way. @throws Violation */
  async step(db: Store): Promise<void> {
    const random = this.#random;
    const key = pick(random, ...KEYS);
    const ttlMs = TTL_MS_MIN + random.below(TTL_MS_MAX - TTL_MS_MIN);
    try {
      if ((await versionOf(db, key)) === undefined) await db.put(key, STOCK, { ttlMs });
      await (random.chance(1, 5) ? this.#putIfVersion(db, key) : this.#transact(db, key));
    } catch (error) {
      // The invariant holds whatever the outcome of a failed call is.
      if (!(error instanceof NokvError)) throw error;
    }
  }

  /** @throws Violation; the errors of a read */
  async check(db: Store): Promise<void> {
    for (const key of KEYS) await versionOf(db, key);
  }

  async #putIfVersion(db: Store, key: string): Promise<void> {
    const ifVersion = await versionOf(db, key);
    if (ifVersion === undefined) return;
    await this.#pause();
    await db.put(key, STOCK, { ifVersion, keepExpiry: true });
  }

  #transact(db: Store, key: string): Promise<void> {
    const random = this.#random;
    const [read, update] = [pick(random, ...READS), pick(random, ...UPDATES)];
    const spansRegions = random.chance(1, 3);
    const body = async (txn: Txn): Promise<void> => {
      if (!(await read(txn, key))) return;
      update(txn, key);
      if (spansRegions) txn.put(key === KEYS[0] ? 'z7' : 'a7', '');
      await this.#pause();
    };
    return db.update(body, { isolation: pick(random, 'snapshot', 'serializable') });
  }

  #pause(): Promise<void> {
    return this.#clock.sleep(1 + this.#random.below(PAUSE_MS_MAX));
  }
}

/** Returns the version of an offer, or undefined if it is absent. @throws Violation if it has no expiry time */
async function versionOf(db: Store, key: string): Promise<number | undefined> {
  const entry = await db.getEntry(key);
  if (entry?.expiresAt !== 0) return entry?.version;
  const value = new TextDecoder().decode(entry.value);
  throw new Violation('outcomes', `the offer ${key} holds ${value} and has lost its expiry`);
}
