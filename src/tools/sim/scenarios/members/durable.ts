/**
 * The workloads that aim at the disk: writes that must survive a power loss, and the bulk that keeps the background
 * jobs busy.
 */

import type { Db } from '../../../../library/types/embedded.js';
import { pick } from '../../pick.js';
import { Violation } from '../../violation.js';
import { isThreadKilled } from '../../world/shared-machine.js';
import { call, numberOf, type User, type Workload } from './user.js';

/** The transactions and `look` read the rows that were written last. */
const RECENT_KEYS = 3;
const BULK_KEYS = 150;

/**
 * Each process writes increasing numbers to rows of its own, and no row may fall below a number that is known to be
 * durable. A plain read can see a write with durability `disk` before its sync, but a transaction that has read it
 * proves that it is durable, even if it writes nothing.
 */
export class DurableRows implements Workload {
  readonly #floors = new Map<string, number>();
  #recent: readonly string[] = [];
  #last = 0;

  async step(user: User): Promise<void> {
    const { db, random, name } = user;
    if (random.chance(1, 3)) return this.#readInTransaction(user);
    const value = ++this.#last;
    const way = pick(random, 'disk', 'disk', 'sync');
    const key = `durable/${way}/${name}`;
    if (way === 'disk') this.#recent = [...new Set([key, ...this.#recent])].slice(0, RECENT_KEYS);
    const { outcome } = await call(user, async () => {
      const durability = way === 'disk' ? 'disk' : 'os';
      await db.put(key, String(value), durability === db.options.durability ? {} : { durability });
      if (way === 'sync') await db.sync();
    });
    if (outcome === 'done') this.#raise(key, value);
  }

  async #readInTransaction(user: User): Promise<void> {
    const read = (txn: Pick<Db, 'get'>): [string, number][] => this.#recent.map((key) => [key, this.#read(txn, key)]);
    const result = await call(user, () => user.db.transaction(read));
    if (result.outcome === 'done') for (const [key, value] of result.value) this.#raise(key, value);
  }

  /** Closes the member while a write is pending, which `close` must finish and sync. */
  async close(user: User): Promise<void> {
    const { db, name } = user;
    const key = `durable/close/${name}`;
    const written = call(user, () => db.put(key, '1', { durability: 'os' }));
    user.isLeaving = true;
    const closed = call(user, () => db.close(), isThreadKilled);
    const results = await Promise.all([written, closed]);
    if (results.every(({ outcome }) => outcome === 'done')) this.#raise(key, 1);
  }

  look({ db }: User): void {
    for (const key of this.#recent) this.#read(db, key);
  }

  audit(db: Pick<Db, 'get'>): void {
    for (const key of this.#floors.keys()) this.#read(db, key);
  }

  #read(db: Pick<Db, 'get'>, key: string): number {
    const [value, floor = 0] = [numberOf(db.get(key)), this.#floors.get(key)];
    if (value >= floor) return value;
    throw new Violation('fresh-reads', `${key} has ${value}, although ${floor} was durable`);
  }

  #raise(key: string, value: number): void {
    this.#floors.set(key, Math.max(value, this.#floors.get(key) ?? 0));
  }
}

/** Fills the memtables and the value log. Each value repeats its key, so a read from a wrong file shows. */
export class Bulk implements Workload {
  async step(user: User): Promise<void> {
    const { db, random } = user;
    const rows = Array.from({ length: pick(random, 4, 20, 60) }, () => {
      const key = `bulk/${random.below(BULK_KEYS)};`;
      return { type: 'put', key, value: key.repeat(pick(random, 25, 25, 100)) } as const;
    });
    await call(user, async () => {
      await db.batch(rows);
      const lost = rows.find(({ key }) => db.get(key) === undefined);
      if (lost !== undefined) throw new Violation('fresh-reads', `${lost.key} is missing`);
    });
    if (random.chance(1, 20)) await call(user, () => db.flush());
    if (random.chance(1, 40)) await call(user, () => db.collectValueLog({ ratio: 0.1 }));
  }

  look({ db, random }: User): void {
    const key = `bulk/${random.below(BULK_KEYS)};`;
    const value = Buffer.from(db.get(key) ?? []).toString();
    if (value.replaceAll(key, '') !== '') throw new Violation('fresh-reads', `${key} has ${value}`);
  }
}
