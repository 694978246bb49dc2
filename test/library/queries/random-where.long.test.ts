/** Compares the pages, counts and live lists of random queries on random declarations with where-model.ts. */

import { inspect } from 'node:util';
import { describe, expect, it } from 'vitest';
import { Prng } from '../../../src/base/prng.js';
import type { LiveList } from '../../../src/library/queries/types.js';
import type { Database, DefinedCollection } from '../../../src/library/types/database.js';
import { seeds } from '../../support/depth.js';
import { pick } from './list-model.js';
import { FORMS } from './tickets.js';
import { compareRows, Model, optionsOf, type Query, randomDeclaration, type Row } from './where-model.js';

type Rows = DefinedCollection<unknown, Row>;
type Reads = Pick<Rows, 'find' | 'count'>;

const QUERIES = 30;
const LISTS = 4;
const MISMATCH = /holds only (?:other types|arrays)/;

const valuesIn = ({ rows }: { readonly rows: readonly { readonly value: Row }[] }): Row[] =>
  rows.map(({ value }) => value);
/** No encoding keeps the sign of zero. */
const textsOf = (rows: readonly Row[]): string[] =>
  rows.map((row) => inspect(row, { breakLength: Infinity }).replaceAll(/-0\b/g, '0'));

class Run {
  readonly #random: Prng;
  readonly #model: Model;
  readonly #rows: Rows;
  readonly #declared: string;
  /** The cursors of earlier queries, which a client might send with another one. */
  readonly #cursors: string[] = [];

  constructor(random: Prng, model: Model, rows: Rows, declared: string) {
    [this.#random, this.#model, this.#rows, this.#declared] = [random, model, rows, declared];
  }

  /** Changes the model, and returns the operations that do the same. */
  change(count: number): ({ type: 'put'; key: unknown; value: Row } | { type: 'del'; key: unknown })[] {
    const model = this.#model;
    return Array.from({ length: count }, () => {
      const value = model.randomRow();
      const key = model.keyOf(value);
      if (this.#random.chance(1, 6)) {
        model.rows.delete(model.nameOf(value));
        return { type: 'del', key };
      }
      model.rows.set(model.nameOf(value), value);
      return { type: 'put', key, value };
    });
  }

  #labelOf(query: Query): string {
    return `${inspect(query, { depth: 5 })} on ${this.#declared}`;
  }

  #expectMatches(query: Query, found: readonly Row[]): void {
    const label = this.#labelOf(query);
    expect(textsOf(found).sort(), label).toEqual(textsOf(this.#model.matchesOf(query)).sort());
    expect(
      found.findIndex((row, i) => i > 0 && compareRows(query, found[i - 1]!, row) > 0),
      label,
    ).toBe(-1);
  }

  async query(reads: Reads): Promise<void> {
    const [random, model] = [this.#random, this.#model];
    const query = model.randomQuery();
    const label = this.#labelOf(query);
    const options = { ...optionsOf(query), reverse: query.reverse };
    const isMismatched = model.isMismatched(query);
    if (isMismatched) await expect(reads.count(optionsOf(query)), label).rejects.toThrow(MISMATCH);
    else expect(await reads.count(optionsOf(query)), label).toBe(model.matchesOf(query).length);
    const examined = model.examinedBy(query);
    if (examined === undefined) return expect(reads.find(options), label).rejects.toThrow(/Declare by/);
    if (isMismatched) return expect(reads.find(options), label).rejects.toThrow(MISMATCH);
    const whole = await reads.find(options);
    this.#expectMatches(query, valuesIn(whole));
    expect(whole.examined, label).toBe(examined);

    const paging = { limit: 2 + random.below(12), maxRead: pick(random, [undefined, undefined, 9]) };
    if (!model.allowsMaxRead(query)) paging.maxRead = undefined;
    const paged: Row[] = [];
    let cursor: string | undefined;
    do {
      const page = await reads.find({ ...options, ...paging, cursor });
      paged.push(...valuesIn(page));
      if ((cursor = page.cursor) !== undefined) this.#cursors.push(cursor);
    } while (cursor !== undefined);
    expect(paged, label).toEqual(valuesIn(whole));

    if (this.#cursors.length === 0) return;
    const rest = await reads
      .find({ ...options, cursor: pick(random, this.#cursors) })
      .then(valuesIn, (error: unknown) => {
        expect(error).toMatchObject({ details: { option: 'cursor' } });
        return [];
      });
    expect(rest, label).toEqual(paged.slice(paged.length - rest.length));
  }

  /** Follows lists while another program writes. The simulation fails if a list misses a change and keeps waiting. */
  async follow(other: Rows): Promise<void> {
    const lists: { query: Query; options: object; list: LiveList<unknown, Row>; shown?: string }[] = [];
    while (lists.length < LISTS) {
      const query = this.#model.randomQuery();
      const options = { ...optionsOf(query), reverse: query.reverse };
      const limited = { ...options, ...(this.#random.chance(1, 2) && { limit: 3 }) };
      if (this.#model.examinedBy(query) !== undefined) {
        lists.push({ query, options: limited, list: this.#rows.live(limited) });
      }
    }
    for (let step = 0; step < 4; step++) {
      if (step > 0) await other.batch(this.change(6));
      for (const one of [...lists]) {
        if (this.#model.isMismatched(one.query)) {
          // A list that is already empty has no reason to read again.
          if (one.shown !== '') await expect(one.list.next(), this.#labelOf(one.query)).rejects.toThrow(MISMATCH);
          await one.list.return();
          lists.splice(lists.indexOf(one), 1);
          continue;
        }
        const expected = valuesIn(await this.#rows.find(one.options));
        if (!('limit' in one.options)) this.#expectMatches(one.query, expected);
        const text = textsOf(expected).join();
        if (text === one.shown) continue;
        expect(valuesIn((await one.list.next()).value!), this.#labelOf(one.query)).toEqual(expected);
        one.shown = text;
      }
    }
    for (const { list } of lists) await list.return();
  }
}

async function runCollection(random: Prng, name: string, db: Database, other: Database): Promise<void> {
  const declaration = randomDeclaration(random);
  const define = async (place: Database): Promise<Rows> =>
    (await place.define(name, declaration as object)) as unknown as Rows;
  const rows = await define(db);
  const run = new Run(random, new Model(random, declaration), rows, JSON.stringify(declaration));
  await rows.batch(run.change(60));
  for (let i = 0; i < QUERIES; i++) await run.query(rows);
  await rows.view(async (txn) => {
    for (let i = 0; i < QUERIES / 6; i++) await run.query(txn);
  });
  await rows.update(async (txn) => {
    for (let i = 0; i < QUERIES / 6; i++) {
      for (const operation of run.change(3)) {
        if (operation.type === 'put') txn.put(operation.key, operation.value);
        else txn.del(operation.key);
      }
      await run.query(txn);
    }
  });
  await run.follow(await define(other));
}

describe.each(FORMS)('on %s', (name, start) => {
  it.for(seeds(name === 'an embedded database' ? 3 : 1, 20))('agrees with the model (seed %i)', async (seed) => {
    const form = await start();
    const random = new Prng(seed + name.length);
    const collections = name === 'a cluster' ? 3 : 6;
    for (let i = 0; i < collections; i++) await form.settled(runCollection(random, `c${i}`, form.db, form.other));
  });
});
