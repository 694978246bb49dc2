/** A defined collection with every kind of index that a release knows, which several releases write in turn. */

import type { Database } from '../../../src/index.js';
import { isAtLeast, type Release } from '../../lib/releases.mjs';
import { checkEqual, codeOf, padded, range } from '../chaos/run.js';

interface User {
  readonly email: string;
  readonly address: { readonly city: string };
  readonly joined: number;
  readonly aliases?: readonly string[];
}
interface Row {
  readonly key: number;
  readonly value: User;
}

const ENCODINGS = { keyEncoding: 'ordered', valueEncoding: 'msgpack' } as const;
const EMAIL = { fields: ['email'], unique: true } as const;
const CITY = { fields: ['address.city', 'joined'] } as const;
/** Release 0.8.0 added these options, and with them format 2 of the definition. */
const ALIASES = {
  fields: ['aliases'],
  each: 'aliases',
  ignoreCase: ['aliases'],
  sparse: true,
  unique: true,
} as const;

/**
 * Ten rows, half of which replace rows of the previous stage and thereby their index entries. Every second row has two
 * aliases.
 */
const rowsOf = (stage: number): Row[] =>
  range(10).map((i) => ({
    key: 5 * stage + i,
    value: {
      email: `${i}.${stage}@x`,
      address: { city: `c${i % 3}` },
      joined: 10 * stage + i,
      ...(i % 2 === 0 && { aliases: [`Ä${i}.${stage}`, `b${i}.${stage}`] }),
    },
  }));

export class IndexedRows {
  readonly #name: string;
  readonly #hasAliasIndex: boolean;
  #stages: number;

  constructor(name: string, hasAliasIndex = true, stages = 0) {
    this.#name = name;
    this.#hasAliasIndex = hasAliasIndex;
    this.#stages = stages;
  }

  /**
   * Returns undefined if the release has no indexes. `stages` is the number of stages that have been written already.
   */
  static of(release: Release, name: string, stages = 0): IndexedRows | undefined {
    if (!isAtLeast(release, '0.7.0')) return undefined;
    return new IndexedRows(name, isAtLeast(release, '0.8.0'), stages);
  }

  /** Writes the rows of the next stage, or those of the last one again. */
  async write(db: Pick<Database, 'define'>, stage: number): Promise<void> {
    const users = await db.define<number, User>(this.#name, ENCODINGS);
    if (stage === 0) {
      await users.index('email', EMAIL);
      await users.index('city', CITY);
      if (this.#hasAliasIndex) await users.index('aliases', ALIASES);
    }
    await users.batch(rowsOf(stage).map((row) => ({ type: 'put', ...row })));
    this.#stages = stage + 1;
  }

  /** Each index must list exactly the written rows, and the unique ones must refuse a duplicate. */
  async verify(db: Pick<Database, 'define'>): Promise<void> {
    const users = await db.define<number, User>(this.#name, ENCODINGS);
    const written = range(this.#stages).flatMap(rowsOf);
    const rows = [...new Map(written.map((row) => [row.key, row])).values()];
    const orderOf = (textsOf: (user: User) => readonly string[]): Row[] =>
      rows
        .flatMap((row) => textsOf(row.value).map((text) => ({ text: text.toLowerCase(), row })))
        .sort((a, b) => (a.text < b.text ? -1 : 1))
        .map(({ row }) => row);
    const byEmail = orderOf(({ email }) => [email]);
    const byCity = orderOf(({ address, joined }) => [address.city + padded(joined)]);
    const byAlias = orderOf(({ aliases = [] }) => aliases);
    const expected = [byEmail, byCity, ...(this.#hasAliasIndex ? [byAlias] : [])];
    // The check comes first, because `index` would build an index that is missing.
    const { isConsistent, indexes } = await users.check();
    checkEqual(
      { isConsistent, entries: indexes.map(({ entries }) => entries) },
      { isConsistent: true, entries: expected.map(({ length }) => length) },
      `the check of the collection ${this.#name}`,
    );
    const checkRefused = async (duplicate: User): Promise<void> => {
      const outcome = await users.put(-1, duplicate).catch((error: unknown) => {
        if (codeOf(error) === 'NOKV_DUPLICATE') return 'refused';
        throw error;
      });
      checkEqual(outcome, 'refused', `the put of the duplicate ${JSON.stringify(duplicate)}`);
    };
    const [emails, cities] = [await users.index('email', EMAIL), await users.index('city', CITY)];
    checkEqual((await emails.page()).rows, byEmail, 'the rows of the unique index');
    checkEqual((await cities.page()).rows, byCity, 'the rows of the compound index');
    const { value: first } = rows[0]!;
    await checkRefused({ ...first, aliases: [] });
    if (!this.#hasAliasIndex) return;
    const aliases = await users.index('aliases', ALIASES);
    checkEqual((await aliases.page()).rows, byAlias, 'the rows of the index of an array');
    await checkRefused({ ...first, email: 'new@x', aliases: [first.aliases![0]!.toLowerCase()] });
  }
}
