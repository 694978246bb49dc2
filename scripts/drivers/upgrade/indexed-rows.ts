/** A defined collection with a unique and a compound index, which several releases write in turn. */
import type { Database } from '../../../src/index.js';
import { checkEqual, codeOf, padded, range } from '../chaos/run.js';

interface User {
  readonly email: string;
  readonly address: { readonly city: string };
  readonly joined: number;
}

const ENCODINGS = { keyEncoding: 'ordered', valueEncoding: 'msgpack' } as const;
const EMAIL = { fields: ['email'], unique: true } as const;
const CITY = { fields: ['address.city', 'joined'] } as const;

export class IndexedRows {
  readonly #name: string;
  readonly #expected = new Map<number, User>();

  constructor(name: string) {
    this.#name = name;
  }

  /** Writes ten rows, half of which replace rows of the previous stage and thereby their index entries. The call may be repeated. */
  async write(db: Pick<Database, 'define'>, stage: number): Promise<void> {
    const users = await db.define<number, User>(this.#name, ENCODINGS);
    if (stage === 0) {
      await users.index('email', EMAIL);
      await users.index('city', CITY);
    }
    const rows = range(10).map((i) => ({
      key: 5 * stage + i,
      value: { email: `${i}.${stage}@x`, address: { city: `c${i % 3}` }, joined: 10 * stage + i },
    }));
    await users.batch(rows.map((row) => ({ type: 'put', ...row })));
    for (const { key, value } of rows) this.#expected.set(key, value);
  }

  /** Both indexes must list exactly the written rows, and the unique one must refuse a duplicate. */
  async verify(db: Pick<Database, 'define'>): Promise<void> {
    const users = await db.define<number, User>(this.#name, ENCODINGS);
    const rows = Array.from(this.#expected, ([key, value]) => ({ key, value }));
    // The check comes first, because `index` would build an index that is missing.
    const { isConsistent, indexes } = await users.check();
    checkEqual(
      { isConsistent, entries: indexes.map(({ entries }) => entries) },
      { isConsistent: true, entries: [rows.length, rows.length] },
      `the check of the collection ${this.#name}`,
    );
    const sortedBy = (textOf: (user: User) => string): typeof rows =>
      rows.toSorted((a, b) => (textOf(a.value) < textOf(b.value) ? -1 : 1));
    const byEmail = await (await users.index('email', EMAIL)).page();
    checkEqual(
      byEmail.rows,
      sortedBy(({ email }) => email),
      'the rows of the unique index',
    );
    const byCity = await (await users.index('city', CITY)).page();
    checkEqual(
      byCity.rows,
      sortedBy(({ address, joined }) => address.city + padded(joined)),
      'the rows of the compound index',
    );
    const outcome = await users.put(-1, rows[0]!.value).catch((error: unknown) => {
      if (codeOf(error) === 'NOKV_DUPLICATE') return 'refused';
      throw error;
    });
    checkEqual(outcome, 'refused', 'the put of a duplicate');
  }
}
