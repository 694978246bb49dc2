/**
 * The table and the indexes of the differential test in SQLite, which enforces uniqueness and orders the results by
 * itself.
 */

import sqlite from 'node-sqlite3-wasm';

export interface Ticket {
  readonly email?: string | null;
  readonly team?: string | null;
  readonly rank?: number | null;
  readonly tags: readonly string[];
  readonly codes: readonly string[];
}
export type Field = keyof Ticket;
export type Tuple = readonly (string | number | null)[];
export type Bounds<T> = Partial<Record<'prefix' | 'gte' | 'gt' | 'lte' | 'lt', T>>;

export interface Shape {
  readonly fields: readonly Field[];
  readonly unique?: boolean;
  readonly ignoreCase?: readonly Field[];
  readonly each?: Field;
  readonly sparse?: boolean;
}

/** The constraints of `TABLES` correspond to the unique ones. */
export const SHAPES: readonly Shape[] = [
  { fields: ['email'], unique: true, ignoreCase: ['email'] },
  { fields: ['team', 'rank'], unique: true },
  { fields: ['codes'], unique: true, each: 'codes', ignoreCase: ['codes'] },
  { fields: ['rank'], sparse: true },
  { fields: ['tags', 'rank'], each: 'tags' },
  { fields: ['team', 'tags'], each: 'tags', ignoreCase: ['team', 'tags'], sparse: true },
];

const TABLES = `
  CREATE TABLE tickets (id INTEGER PRIMARY KEY, doc TEXT, email AS (doc ->> 'email'), team AS (doc ->> 'team'), rank AS (doc ->> 'rank'));
  CREATE UNIQUE INDEX email ON tickets (email COLLATE NOCASE);
  CREATE UNIQUE INDEX place ON tickets (team, rank);
  CREATE TABLE codes (code TEXT COLLATE NOCASE UNIQUE, id INTEGER);
  CREATE TRIGGER added AFTER INSERT ON tickets BEGIN
    INSERT INTO codes SELECT DISTINCT value COLLATE NOCASE, new.id FROM json_each(new.doc, '$.codes');
  END;
  CREATE TRIGGER removed AFTER DELETE ON tickets BEGIN DELETE FROM codes WHERE id = old.id; END;`;

const OPERATORS = { prefix: '=', gte: '>=', gt: '>', lte: '<=', lt: '<' } as const;
/** Null sorts first in an index, and in a bound that names it. This number sorts below all values of the test. */
const LOWEST = -999;

export class Oracle {
  readonly #db = new sqlite.Database(':memory:');

  constructor() {
    this.exec(TABLES);
  }

  [Symbol.dispose](): void {
    this.#db.close();
  }

  exec(sql: string): void {
    this.#db.exec(sql);
  }

  /** Replaces or deletes rows atomically. Returns false, and changes nothing, if the result would have a duplicate. */
  write(writes: readonly (readonly [number, Ticket | undefined])[]): boolean {
    this.exec(`SAVEPOINT write; DELETE FROM tickets WHERE id IN (${writes.map(([id]) => id).join()})`);
    try {
      for (const [id, ticket] of new Map(writes)) {
        if (ticket) this.exec(`INSERT INTO tickets VALUES (${id}, '${JSON.stringify(ticket)}')`);
      }
      return true;
    } catch (error) {
      if (!String(error).includes('UNIQUE constraint failed')) throw error;
      this.exec('ROLLBACK TO write');
      return false;
    } finally {
      this.exec('RELEASE write');
    }
  }

  rows(where = 'true'): { key: number; value: Ticket }[] {
    return this.#select(`SELECT id, doc FROM tickets WHERE ${where} ORDER BY id`, []);
  }

  /** Returns one row for each entry that the index should have in the range. */
  range({ fields, each, ignoreCase = [], sparse }: Shape, bounds: Bounds<Tuple>) {
    const collations = fields.map((field) => (ignoreCase.includes(field) ? 'NOCASE' : 'BINARY'));
    const columns = fields.map(
      (field, i) => `ifnull(${field === each ? 'value' : field}, ${LOWEST}) COLLATE ${collations[i]}`,
    );
    const conditions = Object.entries(bounds)
      .filter(([, values]) => values.length > 0)
      .map(([name, values]) => {
        const operator = OPERATORS[name as keyof typeof OPERATORS];
        // As in SQL, the comparison of a value with null is not true.
        const compared = values.map((value, i) =>
          value === null ? columns[i] : `nullif(${columns[i]}, ${LOWEST}) COLLATE ${collations[i]}`,
        );
        return `(${compared.join()}) ${operator} (${values.map(() => '?').join()})`;
      });
    if (sparse) conditions.push(...columns.map((column) => `${column} != ${LOWEST}`));
    return this.#select(
      `SELECT DISTINCT tickets.id, doc, ${columns.join()} FROM tickets ${each ? `, json_each(doc, '$.${each}')` : ''}
       WHERE ${['true', ...conditions].join(' AND ')} ORDER BY ${columns.join()}, tickets.id`,
      Object.values(bounds).flatMap((values) => values.map((value) => value ?? LOWEST)),
    );
  }

  #select(sql: string, values: (string | number)[]): { key: number; value: Ticket }[] {
    const rows = this.#db.all(sql, values) as { id: number; doc: string }[];
    return rows.map(({ id, doc }) => ({ key: id, value: JSON.parse(doc) as Ticket }));
  }
}
