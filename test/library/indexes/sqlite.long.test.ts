/** Runs seeded programs on a defined collection and on SQLite, and compares every result and every refusal. */

import { describe, expect, it } from 'vitest';
import { z } from 'zod';
import { hasCode } from '../../../src/base/errors.js';
import { Prng } from '../../../src/base/prng.js';
import type { Database, DatabaseTransaction, DefinedCollection } from '../../../src/library/types/database.js';
import type { Index, IndexReads } from '../../../src/library/types/defined.js';
import { startClusterForm, startEmbedded } from '../../conformance/forms.js';
import { IS_FULL, seeds } from '../../support/depth.js';
import { confined } from './bounds-model.js';
import { type Form, storedKey } from './fixture.js';
import { type Bounds, type Field, Oracle, type Shape, SHAPES, type Ticket, type Tuple } from './sqlite-oracle.js';

const STEPS = 60;
const ALL = 1000;
const VALUES: Record<Field, Tuple> = {
  email: [null, ...'a@x A@x b@x B@X c@x C@x d@x e@x f@x F@x g@x h@x i@x j@x'.split(' ')],
  team: [null, 'red', 'Red', 'reds', 'blue', ''],
  rank: [null, -1, 0, 0.5, 2, 10],
  tags: ['bug', 'Bug', 'bugs', 'UI', 'ui', ''],
  codes: Array.from('abcdefghijklmABCDEFGHIJKLM'),
};
const [text, texts] = [z.string().nullish(), z.array(z.string())];
const SCHEMA = z.object({
  email: text,
  team: text,
  rank: z.number().nullish(),
  tags: texts,
  codes: texts,
});

/** Resolves to false if the call fails with a duplicate. */
async function isAccepted(call: () => unknown): Promise<boolean> {
  try {
    await call();
    return true;
  } catch (error) {
    if (hasCode(error, 'NOKV_DUPLICATE')) return false;
    throw error;
  }
}

const plain = (rows: readonly { key: unknown; value: unknown }[]) => rows.map(({ key, value }) => ({ key, value }));

/** One of two programs that take turns. Both share the random numbers and the oracle. */
class Program {
  #tickets!: DefinedCollection<number, Ticket>;
  readonly #indexes = new Map<Shape, Index<number, Ticket, Tuple>>();
  readonly #db: Database;
  readonly #sql: Oracle;
  readonly #random: Prng;

  constructor(db: Database, sql: Oracle, random: Prng) {
    [this.#db, this.#sql, this.#random] = [db, sql, random];
  }

  /** The other indexes are created at their first read, so that their backfills meet rows. */
  async define(options: object): Promise<void> {
    this.#tickets = await this.#db.define<number, Ticket>('tickets', options);
    this.#indexes.clear();
    for (const shape of SHAPES) if (shape.unique) await this.#index(shape);
  }

  async #index(shape: Shape): Promise<Index<number, Ticket, Tuple>> {
    if (!this.#indexes.has(shape)) {
      this.#indexes.set(shape, (await this.#tickets.index(shape.fields.join(), shape as never)) as never);
    }
    return this.#indexes.get(shape)!;
  }

  #pick<T>(choices: readonly T[]): T {
    return choices[this.#random.below(choices.length)] as T;
  }

  #some<T>(min: number, max: number, make: () => T): T[] {
    return Array.from({ length: min + this.#random.below(max - min + 1) }, make);
  }

  #key(): number {
    return this.#random.below(14) - 2;
  }

  #fields(): Partial<Ticket> {
    const fields = Object.entries(VALUES).map(([name, values]) => {
      const one = () => this.#pick(values);
      return [name, name === 'tags' ? this.#some(0, 4, one) : name === 'codes' ? this.#some(0, 2, one) : one()];
    });
    return Object.fromEntries(fields.filter(() => this.#random.chance(2, 3))) as Partial<Ticket>;
  }

  #write(): [number, Ticket | undefined] {
    return [this.#key(), this.#random.chance(1, 6) ? undefined : { tags: [], codes: [], ...this.#fields() }];
  }

  async step(): Promise<void> {
    const often = ['burst', 'batch', 'modify', 'transaction'] as const;
    await this[this.#pick([...often, ...often, 'deleteRange'] as const)]();
    expect(plain(await this.#tickets.scan().take(ALL))).toEqual(this.#sql.rows());
    const shape = this.#pick(SHAPES);
    const index = await this.#index(shape);
    if (this.#random.chance(3, 4)) await this.#read(shape, index);
    else await this.#db.view((txn) => this.#read(shape, txn.in(index)));
  }

  /** Calls that are not awaited must have the results that they would have one by one. */
  async burst(): Promise<void> {
    const tickets = this.#tickets;
    const writes = this.#some(1, 5, () => this.#write());
    const calls = writes.map(([key, value]) => isAccepted(() => (value ? tickets.put(key, value) : tickets.del(key))));
    expect(await Promise.all(calls)).toEqual(writes.map((write) => this.#sql.write([write])));
  }

  async batch(): Promise<void> {
    const writes = this.#some(1, 3, () => this.#write());
    const [a, b] = this.#sql.rows(`id >= ${this.#key()}`);
    // Two rows may exchange their unique values.
    if (a && b && this.#random.chance(1, 3)) writes.push([a.key, b.value], [b.key, a.value]);
    const operations = writes.map(([key, value]) => ({
      in: this.#tickets,
      key,
      ...(value ? { type: 'put', value } : { type: 'del' }),
    }));
    const mark = { type: 'put', key: `batch ${this.#random.below(2 ** 30)}`, value: '' };
    const expected = this.#sql.write(writes);
    expect(await isAccepted(() => this.#db.batch([mark, ...operations] as never))).toBe(expected);
    expect(await this.#db.has(mark.key)).toBe(expected);
  }

  async modify(): Promise<void> {
    const [key, fields] = [this.#key(), this.#fields()];
    const change = (ticket: Ticket): Ticket => ({ ...ticket, ...fields });
    const [row] = this.#sql.rows(`id = ${key}`);
    const after = row && change(row.value);
    const call = async () => expect(await this.#tickets.modify(key, change)).toEqual(after);
    expect(await isAccepted(call)).toBe(this.#sql.write([[key, after]]));
  }

  async deleteRange(): Promise<void> {
    const gte = this.#key();
    const lt = gte + 1 + this.#random.below(4);
    await this.#tickets.deleteRange(gte, lt);
    this.#sql.exec(`DELETE FROM tickets WHERE id >= ${gte} AND id < ${lt}`);
  }

  async transaction(): Promise<void> {
    let expected: boolean | undefined;
    this.#sql.exec('SAVEPOINT attempt');
    const accepted = await isAccepted(() =>
      this.#db.transaction(async (txn) => {
        this.#sql.exec('ROLLBACK TO attempt');
        expected = await this.#body(txn);
      }),
    );
    expect(accepted).toBe(expected);
    this.#sql.exec(accepted ? 'RELEASE attempt' : 'ROLLBACK TO attempt; RELEASE attempt');
  }

  /** Returns false if it leaves a duplicate, which must fail the commit. */
  async #body(txn: DatabaseTransaction): Promise<boolean> {
    const tickets = txn.in(this.#tickets);
    const savepoints: object[] = [];
    const rollBack = (): boolean => {
      if (savepoints.length === 0) return false;
      savepoints.length = 1 + this.#random.below(savepoints.length);
      txn.rollbackTo(savepoints.at(-1)!);
      this.#sql.exec(`ROLLBACK TO s${savepoints.length}`);
      return true;
    };
    for (const kind of this.#some(3, 12, () =>
      this.#pick(['write', 'write', 'write', 'save', 'save', 'back', 'read']),
    )) {
      if (kind === 'save') {
        this.#sql.exec(`SAVEPOINT s${savepoints.push(txn.savepoint())}`);
      } else if (kind === 'back') {
        rollBack();
      } else if (kind === 'read') {
        const [shape, index] = this.#pick([...this.#indexes]);
        await this.#read(shape, txn.in(index));
      } else {
        const [key, value] = this.#write();
        const [expected, readsBack] = [this.#sql.write([[key, value]]), this.#random.chance(1, 3)];
        const accepted = await isAccepted(async () => {
          if (value) tickets.put(key, value);
          else tickets.del(key);
          if (readsBack) expect(await tickets.get(key)).toEqual(value);
        });
        // A cluster reports a duplicate only at the next read.
        if (expected || readsBack) expect(accepted).toBe(expected);
        if (!expected && !rollBack()) return false;
      }
    }
    return true;
  }

  async #read(shape: Shape, index: IndexReads<number, Ticket, Tuple>): Promise<void> {
    const tuple = (): Tuple => shape.fields.map((field) => this.#pick(VALUES[field]));
    const given: Bounds<Tuple> = {};
    for (const names of [['prefix'], ['gte', 'gt'], ['lte', 'lt']] as const) {
      if (this.#random.chance(1, 3)) {
        given[this.#pick<keyof Bounds<Tuple>>(names)] = tuple().slice(0, 1 + this.#random.below(2));
      }
    }
    const bounds = confined(given);
    const [reverse, limit, fields] = [this.#random.chance(1, 2), 2 + this.#random.below(8), tuple()];
    const range: object = { reverse, ...bounds };
    const query = JSON.stringify({ shape, range, limit, fields });
    const rows = this.#sql.range(shape, bounds);
    if (reverse) rows.reverse();

    expect(await index.count(bounds as object), query).toBe(rows.length);
    expect(plain(await index.scan({ limit, ...range }).take(ALL)), query).toEqual(rows.slice(0, limit));
    const paged: unknown[] = [];
    let cursor: string | undefined;
    do {
      const page = await index.page({ limit, cursor, ...range });
      paged.push(...page.rows);
      cursor = page.cursor;
    } while (cursor !== undefined);
    expect(paged, query).toEqual(rows);
    const isVoid = shape.unique === true && fields.includes(null);
    expect(await index.get(fields), query).toEqual(isVoid ? undefined : this.#sql.range(shape, { prefix: fields })[0]);
  }

  async drop(): Promise<void> {
    expect(await this.#tickets.check()).toMatchObject({
      isConsistent: true,
      rows: this.#sql.rows().length,
    });
    await this.#tickets.drop();
    this.#sql.exec('DELETE FROM tickets');
    expect(await this.#db.count({ gte: Uint8Array.of(255) })).toBe(0);
  }
}

async function play({ db, other }: Form, random: Prng): Promise<void> {
  using sql = new Oracle();
  const [first, second] = [new Program(db, sql, random), new Program(other, sql, random)];
  for (const valueEncoding of ['msgpack', 'json']) {
    await first.define({ valueEncoding, schema: SCHEMA });
    await second.define({});
    for (let i = 0; i < STEPS / 2; i++) await (random.chance(1, 2) ? first : second).step();
    await first.drop();
  }
}

const cuts = ['\0i3', '\0r', '\0z'].map((part) => storedKey(['tickets', part]));

describe.each([
  ['an embedded database', 0, seeds(2, 30), () => startEmbedded('one process', { isStored: true })],
  ['the owner and a member', 1, seeds(1, 20), () => startEmbedded('another member', { isStored: true })],
  ['a cluster', 2, seeds(1, 6), () => startClusterForm({ isStored: true, cuts, stores: IS_FULL ? [1, 2, 3] : [1] })],
] as const)('on %s', (_name, offset, own, start) => {
  it.each(own)('agrees with SQLite, seed %i', async (seed) => {
    const form = await start();
    await form.settled(play(form, new Prng((3 * seed + offset) % 2 ** 32)));
  });
});
