/**
 * A random program in which calls of `modify` meet each other and every other kind of write, at any distance in
 * microtasks. It returns a trace of all calls and results, each with the microtask in which it happened. It uses only
 * the public API, so it runs on any release.
 */

import type { Database } from '../../../src/library/types/database.js';
import type { Db } from '../../../src/library/types/embedded.js';

interface Row {
  readonly n: number;
  readonly email: string;
}

const ENCODINGS = { keyEncoding: 'utf8', valueEncoding: 'json' } as const;
const KEYS = ['a', 'b', 'c'];
/** The microtasks of a round are counted up to this number. */
const TICKS_MAX = 80;
/** An expiry time that no run reaches. */
const FAR_MS = 9e12;

async function ticks(count: number): Promise<void> {
  for (let i = 0; i < count; i++) await Promise.resolve();
}

async function collectionsOf(db: Database) {
  const plain = db.collection<string, Row>('plain', ENCODINGS);
  const defined = await db.define<string, Row>('defined', ENCODINGS);
  await defined.index('email', { fields: ['email'], unique: true });
  const byNumber = await defined.index('n', { fields: ['n'] });
  return { all: [plain, defined as unknown as typeof plain], byNumber };
}

type Rows = Awaited<ReturnType<typeof collectionsOf>>['all'][number];

class Program {
  readonly trace: string[] = [];
  #state: number;
  #tick = 0;
  #calls: Promise<void>[] = [];
  #lastId = 0;

  constructor(seed: number) {
    this.#state = 1 + ((seed * 7919) % 2_147_483_646);
  }

  below(limit: number): number {
    return (this.#state = (this.#state * 48_271) % 2_147_483_647) % limit;
  }

  pick<T>(list: readonly T[]): T {
    return list[this.below(list.length)]!;
  }

  note(...event: unknown[]): void {
    this.trace.push(`${this.#tick}: ${JSON.stringify(event)}`);
  }

  /** Starts a call, and notes its end. */
  start(name: string, call: (id: string) => Promise<unknown>): void {
    const id = `${name} ${++this.#lastId}`;
    this.note(id, 'is called');
    const ended = call(id).then(
      (value) => this.note(id, 'returns', value),
      (error: unknown) => this.note(id, 'fails', String(error)),
    );
    this.#calls.push(ended);
  }

  /** Runs the steps at random distances, and waits for all their calls. */
  async round(steps: readonly (() => void)[]): Promise<void> {
    this.#tick = 0;
    const counting = async (): Promise<void> => {
      for (; this.#tick < TICKS_MAX; this.#tick++) await Promise.resolve();
    };
    const delayed = steps.map((step, i) => ticks(i === 0 ? 1 : this.below(12)).then(step));
    await Promise.all([counting(), ...delayed]);
    while (this.#calls.length > 0) await Promise.all(this.#calls.splice(0));
  }

  row(): Row {
    return { n: this.below(1000), email: `e${this.below(12)}` };
  }

  modify(rows: Rows, key: string): void {
    const [kind, other, { email }] = [this.below(14), this.pick(KEYS), this.row()];
    const options = this.pick([{}, {}, {}, {}, { expiresAt: FAR_MS }, { retries: 0 }]);
    this.start('modify', (id) => {
      let runs = 0;
      const write = (): void => (runs === 1 ? this.put(rows, other) : undefined);
      const fn = (row: Row): unknown => {
        this.note(id, 'gets', row, ++runs);
        const next = { n: row.n + 1, email: kind % 2 === 0 ? row.email : email };
        if (kind === 0) throw new Error('refused');
        if (kind === 1) return undefined;
        if (kind === 2) void ticks(0).then(write);
        if (kind === 3) return ticks(this.below(5)).then(() => next);
        if (kind === 4) return { toJSON: () => (this.note(id, 'encodes'), write(), next) };
        if (kind === 5 && runs === 1) void ticks(0).then(() => this.modify(rows, other));
        return next;
      };
      // A result with `toJSON` must not be encoded again for the trace.
      const result = rows.modify(key, fn as (row: Row) => Row, options);
      return kind === 4 ? result.then(() => 'encoded') : result;
    });
  }

  put(rows: Rows, key: string): void {
    this.start('put', () => rows.put(key, this.row()));
  }

  /** Makes a call that may meet a `modify`. */
  rival(rows: Rows, key: string): void {
    const kind = this.below(12);
    if (kind < 3) {
      this.modify(rows, key);
    } else if (kind < 6) {
      this.put(rows, key);
    } else if (kind === 6) {
      this.start('del', () => rows.del(key));
    } else if (kind === 7) {
      this.start('deleteRange', () => rows.deleteRange(key, 'c'));
    } else if (kind === 8) {
      this.note('get', rows.getEntry(key));
    } else if (kind === 9) {
      this.start('put if', () => rows.put(key, this.row(), { ifAbsent: true }));
    } else {
      this.start('transaction', (id) =>
        rows.transaction(async (txn) => {
          const row = await txn.get(key);
          this.note(id, 'gets', row);
          await ticks(this.below(8));
          txn.put(key, { n: (row?.n ?? 0) + 100, email: row?.email ?? id });
        }),
      );
    }
  }
}

/** Runs the program of a seed, whose last round closes the database. */
export async function traceOf(db: Database, seed: number, rounds: number): Promise<string[]> {
  const program = new Program(seed);
  const { all, byNumber } = await collectionsOf(db);
  for (let round = 0; round < rounds; round++) {
    const [rows, key] = [program.pick(all), program.pick(KEYS)];
    if (program.below(4) > 0 && !rows.has(key)) await program.round([() => program.put(rows, key)]);
    const rival = (): void => program.rival(program.pick([rows, rows, ...all]), program.pick([key, key, ...KEYS]));
    const rivals = Array.from({ length: program.below(4) }, () => rival);
    await program.round([() => program.modify(rows, key), ...rivals]);
    const entries = all.map((one) => KEYS.map((name) => one.getEntry(name)));
    program.note('rows', entries, (await byNumber.page({ limit: 9 })).rows);
  }
  const stats = (db as unknown as Db).stats();
  const counters = Object.entries(stats).filter(([name]) => name.startsWith('txns_'));
  program.note('stats', counters, stats.txn.failed, stats.txn.rolled_back);
  const rows = program.pick(all);
  await rows.put('a', { n: 0, email: 'last' });
  await program.round([
    () => program.start('modify', () => rows.modify('a', (row) => ({ ...row, n: 1 }))),
    () => void ticks(0).then(() => program.start('close', () => db.close().then(() => ticks(TICKS_MAX)))),
  ]);
  return program.trace;
}
