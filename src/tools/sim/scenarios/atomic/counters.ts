/**
 * The workload of the scenario `atomic`. All workers increment the same few counters, in every way that the client
 * offers. The keys lie on both sides of each key at which the scenario cuts its regions.
 */

import type { Prng } from '../../../../base/prng.js';
import type { ClusterClient, ClusterTransaction } from '../../../../library/client/index.js';
import type { Counts } from '../../counts.js';
import { pick } from '../../pick.js';
import { Violation } from '../../violation.js';
import { Tally } from './tally.js';

const [LEFT, RIGHT, HIGHEST, LOWEST] = ['a3', 'z1', 'a4', 'z4'];
/** Longer than any run. The first increment sets it, and no later one may change the expiry. */
const TTL_MS = 86_400_000;

const numberOf = (bytes: Uint8Array | undefined): number =>
  bytes === undefined ? 0 : Number(new TextDecoder().decode(bytes));

export class Counters {
  readonly #random: Prng;
  /** Only `add` writes it. */
  readonly #plain: Tally;
  /** Atomic operations, transactions that read it, and conditional puts write it. */
  readonly #mixed: Tally;
  /** Each write adds to LEFT and RIGHT, and applies `max` and `min` of opposite numbers to HIGHEST and LOWEST. */
  readonly #pair: Tally;
  #lastTicket = 0;
  #highestAcknowledged = 0;
  #expiresAt: number | undefined = undefined;

  constructor(random: Prng, counts: Counts) {
    this.#random = random;
    this.#plain = new Tally('a1', counts);
    this.#mixed = new Tally('z3', counts);
    this.#pair = new Tally(LEFT, counts);
  }

  /** Runs one random increment. @throws Violation */
  step(db: ClusterClient): Promise<void> {
    const [plain, mixed, pair] = [this.#plain, this.#mixed, this.#pair];
    const add = ({ key }: Tally) => db.add(key, 1, { ttlMs: TTL_MS });
    const steps = [
      () => plain.increment(() => add(plain)),
      () => plain.increment(() => add(plain)),
      () => mixed.increment(() => add(mixed)),
      () => mixed.increment(() => this.#transact(db)),
      () => mixed.increment(() => this.#putIfVersion(db)),
      () => pair.increment(() => this.#writePair(db)),
    ];
    return (steps[this.#random.below(steps.length)] as () => Promise<void>)();
  }

  #transact(db: ClusterClient): Promise<number> {
    const { key } = this.#mixed;
    const readFirst = async (txn: ClusterTransaction): Promise<number> => {
      const next = numberOf((await txn.getEntry(key))?.value) + 1;
      txn.put(key, String(next), { keepExpiry: true, ttlMs: TTL_MS });
      return next;
    };
    const addFirst = async (txn: ClusterTransaction): Promise<number> => {
      txn.add(key, 1, { ttlMs: TTL_MS });
      return numberOf(await txn.get(key));
    };
    const isolation = pick(this.#random, 'snapshot', 'serializable');
    return db.transaction(this.#random.chance(1, 2) ? readFirst : addFirst, { isolation });
  }

  async #putIfVersion(db: ClusterClient): Promise<number> {
    const { key } = this.#mixed;
    const entry = await db.getEntry(key);
    if (entry !== undefined && entry.expiresAt !== (this.#expiresAt ??= entry.expiresAt)) {
      throw new Violation('outcomes', `the expiry of ${key} has changed`);
    }
    const next = numberOf(entry?.value) + 1;
    await db.put(key, String(next), { ifVersion: entry?.version, keepExpiry: true, ttlMs: TTL_MS });
    return next;
  }

  async #writePair(db: ClusterClient): Promise<undefined> {
    const ticket = ++this.#lastTicket;
    if (this.#random.chance(1, 2)) {
      await db.batch([
        { type: 'add', key: LEFT, value: 1 },
        { type: 'add', key: RIGHT, value: 3 },
        { type: 'add', key: RIGHT, value: -2 },
        { type: 'max', key: HIGHEST, value: ticket },
        { type: 'min', key: LOWEST, value: -ticket },
      ]);
    } else {
      await db.transaction(async (txn) => {
        await txn.get('n: never written');
        for (const key of [LEFT, RIGHT]) txn.add(key, 1);
        txn.max(HIGHEST, ticket);
        txn.min(LOWEST, -ticket);
      });
    }
    this.#highestAcknowledged = Math.max(this.#highestAcknowledged, ticket);
    return undefined;
  }

  /** Reads all counters. @throws Violation; the errors of the client */
  async check(db: ClusterClient): Promise<void> {
    for (const tally of [this.#plain, this.#mixed]) await tally.read(async () => numberOf(await db.get(tally.key)));
    const least = this.#highestAcknowledged;
    await this.#pair.read(async () => {
      const values = (await db.getMany([LEFT, RIGHT, HIGHEST, LOWEST])).map(numberOf);
      const [left = 0, right, highest = 0, lowest = 0] = values;
      if (left === right && highest + lowest === 0 && highest >= least) return left;
      throw new Violation('transactions', `a snapshot shows a part of a write: ${values.join(', ')}`);
    });
    // These operands change nothing, so each call returns the stored number.
    const bounds = [await db.max(HIGHEST, 0), -(await db.min(LOWEST, 0))];
    if (bounds.some((bound) => bound < least || bound > this.#lastTicket)) {
      throw new Violation('outcomes', `max and min have returned ${bounds.join(' and ')}`);
    }
  }
}

/** Starts many transactions on one key at once, without faults. None may be refused. @throws Violation */
export async function burst(clients: readonly ClusterClient[], each: number): Promise<void> {
  const order = async (txn: ClusterTransaction): Promise<number> => {
    const id = numberOf(await txn.get('a5')) + 1;
    txn.put('a5', String(id));
    txn.put(`z5:${id}`, '');
    return id;
  };
  const runs = clients.flatMap((db) => Array.from({ length: each }, () => db.transaction(order)));
  const ids = await Promise.all(runs).catch((error: unknown) => {
    throw new Violation('progress', `a transaction on a hot key was refused: ${String(error)}`);
  });
  if (new Set(ids).size < ids.length) {
    throw new Violation('transactions', 'two transactions have taken the same number');
  }
}
