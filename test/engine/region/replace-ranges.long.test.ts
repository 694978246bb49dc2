/**
 * Replaces key ranges with the rows of tables. Random runs are compared with a map, and a crash is injected before
 * every operation.
 */

import { describe, expect, it } from 'vitest';
import { Prng } from '../../../src/base/prng.js';
import { type Db, openDb } from '../../../src/engine/db.js';
import { TableWriter } from '../../../src/engine/external/table-writer.js';
import { encodeKey, FAMILY_DEFAULT } from '../../../src/engine/key.js';
import type { OpenOptions } from '../../../src/engine/options.js';
import { KEEP_UNSYNCED, LOSE_UNSYNCED } from '../../../src/tools/sim/env/mem-crash.js';
import type { MemFs } from '../../../src/tools/sim/env/mem-fs.js';
import type { SimEnv } from '../../../src/tools/sim/env/sim-env.js';
import { randomSteps } from '../../../src/tools/sim/env/sim-executor.js';
import { namedFiles } from '../../crash/simulation.js';
import { repetitions } from '../../support/depth.js';
import { createDbEnv, filesBelow, rowsOf, text, TINY, WORKDIR } from '../db-fixture.js';

const OPTIONS: OpenOptions = { ...TINY, valueThreshold: 200, l0CompactionTrigger: 3 };
const KEYS = 400;

const keyAt = (i: number): string => `k${String(i).padStart(3, '0')}`;

const rangeOf = (from: string, to: string) => ({
  lower: encodeKey(FAMILY_DEFAULT, from),
  upper: encodeKey(FAMILY_DEFAULT, to),
});

const replace = async (db: Db, from: string, to: string, paths: string[]): Promise<unknown> =>
  db.ingester?.replace([rangeOf(from, to)], paths);

async function tablesOf(env: SimEnv, name: string, rows: [string, string][]): Promise<string[]> {
  const writer = new TableWriter(env, '/in', { name, tableBytes: 4096 });
  for (const [key, value] of rows) writer.put(key, value);
  return (await writer.finish()).map(({ file }) => file);
}

class Program {
  readonly #random: Prng;
  readonly #seed: number;
  #env: SimEnv;
  #db!: Db;
  #rows = new Map<string, string>();
  #tables = 0;

  constructor(seed: number) {
    this.#seed = seed;
    this.#random = new Prng(seed);
    this.#env = createDbEnv(seed, undefined, { policy: randomSteps(seed) });
  }

  async run(): Promise<void> {
    this.#db = await openDb(this.#env, WORKDIR, OPTIONS);
    for (let step = 0; step < 25; step++) {
      await this.#write();
      if (this.#random.chance(1, 3)) await this.#replace();
      if (this.#random.chance(1, 12)) await this.#kill();
      if (this.#random.chance(1, 12)) await this.#db.compact();
      this.#check(`seed ${this.#seed}, step ${step}`);
    }
    await this.#db.collectValueLog({ ratio: 0.01 });
    this.#check(`seed ${this.#seed}, collected`);
    await this.#db.close();
  }

  #value(): string {
    return String(this.#random.u32()).repeat(this.#random.chance(1, 4) ? 40 : 2);
  }

  async #write(): Promise<void> {
    const writes: Promise<void>[] = [];
    for (let i = this.#random.below(200); i > 0; i--) {
      const key = keyAt(this.#random.below(KEYS));
      if (this.#random.chance(1, 5)) {
        writes.push(this.#db.del(key));
        this.#rows.delete(key);
      } else {
        const value = this.#value();
        writes.push(this.#db.put(key, value));
        this.#rows.set(key, value);
      }
    }
    if (this.#random.chance(1, 6)) {
      const from = this.#random.below(KEYS);
      const [start, end] = [keyAt(from), keyAt(from + this.#random.below(60))];
      writes.push(this.#db.deleteRange(start, end));
      for (const key of [...this.#rows.keys()]) {
        if (key >= start && key < end) this.#rows.delete(key);
      }
    }
    await Promise.all(writes);
  }

  async #replace(): Promise<void> {
    const from = this.#random.below(KEYS);
    const [start, end] = [keyAt(from), keyAt(from + 1 + this.#random.below(150))];
    for (const key of [...this.#rows.keys()]) {
      if (key >= start && key < end) this.#rows.delete(key);
    }
    const rows: [string, string][] = [];
    for (let i = 0; i < KEYS; i++) {
      const key = keyAt(i);
      if (key < start || key >= end || this.#random.chance(1, 2)) continue;
      rows.push([key, this.#value()]);
    }
    const paths = rows.length === 0 ? [] : await tablesOf(this.#env, `t${this.#tables++}`, rows);
    const replaced = replace(this.#db, start, end, paths);
    // A concurrent write goes to a key outside the ranges.
    const other = `x${this.#random.below(100)}`;
    await Promise.all([replaced, this.#db.put(other, 'beside')]);
    this.#rows.set(other, 'beside');
    for (const [key, value] of rows) this.#rows.set(key, value);
    // Versioned reads must not find the replaced rows either.
    const key = keyAt(from);
    expect(text(this.#db.get(key, { version: 2 ** 52 }))).toBe(this.#rows.get(key));
    expect(Array.from(this.#db.versions(key)).length).toBe(this.#rows.has(key) ? 1 : 0);
  }

  async #kill(): Promise<void> {
    await this.#db.sync();
    const disk = this.#env.fs.crashClone(LOSE_UNSYNCED);
    this.#env.fs.halt();
    this.#env.executor.abandon();
    const seed = this.#random.u32();
    this.#env = createDbEnv(seed, disk, { policy: randomSteps(seed) });
    this.#db = await openDb(this.#env, WORKDIR, OPTIONS);
  }

  #check(what: string): void {
    const expected = [...this.#rows].sort(([a], [b]) => (a < b ? -1 : 1));
    expect(rowsOf(this.#db.scan()), what).toEqual(expected.map(([k, v]) => `${k}=${v}`));
  }
}

describe('a replaced range', () => {
  it('contains exactly the rows of the tables, and leaves all other keys unchanged', async () => {
    for (let seed = 1; seed <= repetitions(4, 12); seed++) await new Program(seed).run();
  });

  it('is atomic under a crash before every operation', async () => {
    const before = ['a=old', 'k1=old', 'k2=old', 'k3=old', 'z=old'];
    const after = ['a=old', 'k2=new', 'k4=new', 'z=old'];
    const env = createDbEnv();
    const db = await openDb(env, WORKDIR, { ...OPTIONS, durability: 'disk' });
    for (const key of ['a', 'k1', 'k2', 'z']) await db.put(key, 'old');
    await db.compact();
    await db.put('k3', 'old');
    const rows: [string, string][] = [
      ['k2', 'new'],
      ['k4', 'new'],
    ];
    const paths = await tablesOf(env, 'new', rows);
    env.fs.syncAll();
    const copies: { fs: MemFs; what: string }[] = [];
    env.fs.onOperation = ({ index, op, path }, when) => {
      if (when !== 'before') return;
      const what = `before ${index} ${op} ${path}`;
      copies.push({ fs: env.fs.killClone(), what: `kill ${what}` });
      copies.push({ fs: env.fs.crashClone(LOSE_UNSYNCED), what: `power cut ${what}` });
      copies.push({ fs: env.fs.crashClone(KEEP_UNSYNCED), what: `late power cut ${what}` });
      copies.push({
        fs: env.fs.crashClone({ seed: index, tearPercent: 30 }),
        what: `torn ${what}`,
      });
    };
    await replace(db, 'k', 'l', paths);
    env.fs.onOperation = undefined;
    expect(rowsOf(db.scan())).toEqual(after);
    await db.close();
    const ends = new Set<number>();
    for (const { fs, what } of copies) {
      const reopened = await openDb(createDbEnv(7, fs), WORKDIR, OPTIONS);
      const found = rowsOf(reopened.scan());
      expect([before, after], what).toContainEqual(found);
      ends.add(found.length);
      await reopened.close();
      const tables = (names: string[]): string[] => names.filter((path) => path.endsWith('.sst')).sort();
      expect(tables(filesBelow(fs, WORKDIR)), what).toEqual(tables(namedFiles(fs)));
    }
    expect(ends.size).toBe(2);
  });

  it('may be replaced beside its neighbour in the same table', async () => {
    const env = createDbEnv();
    await using db = await openDb(env, WORKDIR, OPTIONS);
    for (const key of ['a', 'k1', 'l1', 'm1', 'z']) await db.put(key, 'old');
    await db.compact();
    const paths = await tablesOf(env, 'new', [['l2', 'new']]);
    await Promise.all([replace(db, 'k', 'l', []), replace(db, 'l', 'm', paths), replace(db, 'm', 'n', [])]);
    expect(rowsOf(db.scan())).toEqual(['a=old', 'l2=new', 'z=old']);
  });

  it('fails and changes nothing if the range is written concurrently', async () => {
    const env = createDbEnv();
    await using db = await openDb(env, WORKDIR, OPTIONS);
    await db.put('k1', 'old');
    const replaced = replace(db, 'k', 'l', []);
    const writes = (async () => {
      for (let i = 0; i < 2000; i++) await db.put('k2', String(i));
    })();
    await expect(replaced).rejects.toMatchObject({ code: 'NOKV_BUSY' });
    await writes;
    expect(rowsOf(db.scan())).toEqual(['k1=old', 'k2=1999']);
  });

  it('keeps compactions away from the replaced tables until the edit is durable', async () => {
    const env = createDbEnv();
    const { fs } = env;
    await using db = await openDb(env, WORKDIR, { ...OPTIONS, l0CompactionTrigger: 20 });
    for (let i = 0; i < 200; i++) await db.put(keyAt(i), String(i));
    await db.flush();
    fs.syncMode = 'manual';
    let hasEdit = false;
    fs.onOperation = ({ op, path }) => {
      hasEdit ||= op === 'write' && path.includes('MANIFEST');
    };
    const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));
    const replaced = replace(db, 'k050', 'k100', []);
    for (let i = 0; i < 200 && !hasEdit; i++) {
      fs.completeSyncs();
      await turn();
    }
    expect(hasEdit).toBe(true);
    fs.onOperation = undefined;
    const compacted = db.compact();
    // The compaction picks its tables before the edit takes effect.
    for (let i = 0; i < 20; i++) await turn();
    for (let i = 0; i < 200; i++) {
      fs.completeSyncs();
      await turn();
    }
    fs.syncMode = 'microtask';
    fs.completeSyncs();
    await Promise.all([replaced, compacted]);
    expect(rowsOf(db.scan())).toHaveLength(150);
  });
});
