/**
 * Builds copies of a database from its change feed alone. Whatever happens to the database and its watchers, after each
 * complete batch a copy equals a state that the database had. That state never goes backwards, and in the end is the
 * current one.
 */

import { describe, expect, it } from 'vitest';
import type { BatchInput } from '../../../src/base/arguments/types.js';
import { hasCode } from '../../../src/base/errors.js';
import { Prng } from '../../../src/base/prng.js';
import type { Change, Watch } from '../../../src/base/rows/change.js';
import { TableWriter } from '../../../src/engine/external/table-writer.js';
import type { Db } from '../../../src/library/types/embedded.js';
import { repetitions } from '../../support/depth.js';
import { text, TINY } from '../db-fixture.js';
import { openWatched, reopened, type Watched } from './watch-fixture.js';

type Rows = Map<string, string>;
const KEYS = ['a', 'b', 'ba', 'bb', 'bc', 'c', 'ca', 'd'];
const PREFIXES = ['', 'b', 'c'];
const OPTIONS = { ...TINY, valueThreshold: 600 };

function apply(rows: Rows, change: Change | BatchInput): void {
  const nameOf = (key: Uint8Array | string): string => text(Buffer.from(key)) as string;
  if (change.type === 'put') {
    rows.set(nameOf(change.key), nameOf(change.value));
  } else if (change.type === 'del') {
    rows.delete(nameOf(change.key));
  } else if (change.type === 'deleteRange') {
    const end = change.end === undefined ? undefined : nameOf(change.end);
    for (const key of [...rows.keys()]) {
      if (key >= nameOf(change.start) && (end === undefined || key < end)) rows.delete(key);
    }
  }
}

function stateOf(rows: Rows, prefix: string): string {
  const own = [...rows].filter(([key]) => key.startsWith(prefix));
  return own
    .map(([key, value]) => `${key}=${value.slice(0, 8)}`)
    .sort()
    .join(' ');
}

function rowsIn(db: Db): Rows {
  return new Map(Array.from(db.scan(), (row) => [text(row.key) as string, text(row.value) as string]));
}

class Copy {
  readonly prefix: string;
  readonly states: readonly Rows[];
  rows: Rows = new Map();
  watch: Watch;
  /** A lower bound for the index of the state that the copy has reached. */
  at = 0;
  /** The positions from which the copy can resume. */
  saved: { token: string; rows: Rows; at: number }[] = [];

  constructor(db: Db, prefix: string, states: readonly Rows[]) {
    this.prefix = prefix;
    this.states = states;
    this.watch = db.watch({ prefix });
    this.begin(db);
  }

  begin(db: Db): void {
    this.watch = db.watch({ prefix: this.prefix });
    this.rows = rowsIn(db);
    this.at = this.states.length - 1;
    this.saved = [{ token: this.watch.token as string, rows: new Map(this.rows), at: this.at }];
  }

  resume(db: Db, random: Prng): void {
    void this.watch.return();
    const from = this.saved[random.below(this.saved.length)] as Copy['saved'][number];
    this.rows = new Map(from.rows);
    this.at = from.at;
    this.watch = db.watch({ prefix: this.prefix, after: from.token });
  }

  async step(): Promise<Change> {
    const { value } = await this.watch.next();
    const change = value as Change;
    apply(this.rows, change);
    if (change.isWhole) {
      const now = stateOf(this.rows, this.prefix);
      while (this.at < this.states.length && stateOf(this.states[this.at] as Rows, this.prefix) !== now) this.at++;
      expect(this.at, `a state with ${now}`).toBeLessThan(this.states.length);
    }
    // Resuming in the middle of a batch is safe too.
    this.saved.push({ token: change.token, rows: new Map(this.rows), at: this.at });
    return change;
  }
}

class Life {
  readonly random: Prng;
  readonly states: Rows[] = [new Map()];
  readonly copies: Copy[] = [];
  watched: Watched;
  #count = 0;
  lost = 0;

  constructor(seed: number, watched: Watched) {
    this.random = new Prng(seed);
    this.watched = watched;
  }

  #operation(): BatchInput {
    const { random } = this;
    const key = KEYS[random.below(KEYS.length)] as string;
    const kind = random.below(10);
    if (kind < 2) return { type: 'del', key };
    if (kind < 3) return { type: 'deleteRange', start: key, end: `${key}c` };
    return {
      type: 'put',
      key,
      value: `${++this.#count} `.padEnd(random.chance(1, 3) ? 2000 : 300),
    };
  }

  #write(): Promise<void> {
    const { random } = this;
    const operations = Array.from({ length: random.chance(1, 3) ? 1 + random.below(5) : 1 }, () => this.#operation());
    const next = new Map(this.states.at(-1));
    for (const operation of operations) apply(next, operation);
    this.states.push(next);
    const durability = random.chance(1, 5) ? 'disk' : 'os';
    return this.watched.db.batch(operations, { durability });
  }

  async writeSome(): Promise<void> {
    const writes: Promise<void>[] = [];
    for (let i = this.random.below(60); i >= 0; i--) {
      writes.push(this.#write());
      if (this.random.chance(1, 4)) await writes.at(-1);
    }
    await Promise.all(writes);
  }

  /** Ingests new values for a random subset of the keys. */
  async ingest(): Promise<void> {
    const { db, env } = this.watched;
    const writer = new TableWriter(env, `/in/${++this.#count}`, {});
    const next = new Map(this.states.at(-1));
    for (const key of KEYS.filter(() => this.random.chance(1, 2))) {
      const value = `${++this.#count} `.padEnd(20);
      writer.put(key, value);
      next.set(key, value);
    }
    const tables = await writer.finish();
    this.states.push(next);
    await db.ingest(tables.map(({ file }) => file));
  }

  async takeSome(): Promise<void> {
    for (const copy of this.copies) {
      if (this.random.chance(1, 2)) copy.resume(this.watched.db, this.random);
      if (this.random.chance(1, 2)) await this.#take(copy, 1 + this.random.below(40));
    }
  }

  /** Consumes up to `count` changes. A marker is written first, so that the copy never waits forever. */
  async #take(copy: Copy, count: number): Promise<void> {
    const mark = `${++this.#count} `;
    const key = `${copy.prefix}mark`;
    this.states.push(new Map(this.states.at(-1)).set(key, mark));
    await this.watched.db.put(key, mark);
    try {
      for (let i = 0; i < count; i++) {
        const change = await copy.step();
        if (change.type === 'put' && text(change.value) === mark) break;
      }
    } catch (error) {
      if (!hasCode(error, 'NOKV_HISTORY_GONE')) throw error;
      this.lost++;
      copy.begin(this.watched.db);
    }
  }

  async check(): Promise<void> {
    for (const copy of this.copies) {
      await this.#take(copy, Infinity);
      const present = rowsIn(this.watched.db);
      expect(stateOf(copy.rows, copy.prefix)).toBe(stateOf(present, copy.prefix));
    }
  }

  async crash(isPowerLoss: boolean): Promise<void> {
    const { env } = this.watched;
    const seed = this.random.u32();
    const disk = isPowerLoss ? env.fs.crashClone({ seed }) : env.fs.killClone();
    env.fs.halt();
    env.executor.abandon();
    this.watched = await openWatched(OPTIONS, disk, { clock: env.clock });
    this.#follow();
  }

  async restart(): Promise<void> {
    this.watched = await reopened(this.watched, OPTIONS);
    this.#follow();
  }

  #follow(): void {
    this.states.push(rowsIn(this.watched.db));
    for (const copy of this.copies) copy.resume(this.watched.db, this.random);
  }
}

async function live(seed: number, mayLosePower: boolean): Promise<Life> {
  const life = new Life(seed, await openWatched(OPTIONS));
  const { random } = life;
  for (const prefix of PREFIXES) life.copies.push(new Copy(life.watched.db, prefix, life.states));
  for (let round = 0; round < 25; round++) {
    await life.writeSome();
    await life.takeSome();
    const what = random.below(12);
    if (what === 0) await life.watched.db.flush();
    else if (what === 1) await life.watched.db.compact();
    else if (what === 2) await life.watched.db.collectValueLog({ ratio: 0.1 });
    else if (what === 3) await life.restart();
    else if (what === 4) await life.crash(mayLosePower);
    else if (what === 5) await life.check();
    else if (what < 8) await life.ingest();
  }
  await life.check();
  await life.watched.db.close();
  return life;
}

describe('copies built from the change feed', () => {
  it.each(Array.from({ length: repetitions(4, 12) }, (_, i) => i + 1))(
    'follow through restarts, crashes and compactions, seed %i',
    async (seed) => {
      expect((await live(seed, false)).lost).toBe(0);
    },
  );

  it.each(Array.from({ length: repetitions(4, 12) }, (_, i) => i + 101))(
    'are never wrong after power losses, seed %i',
    async (seed) => {
      await live(seed, true);
    },
  );
});
