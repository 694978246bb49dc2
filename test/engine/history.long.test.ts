/**
 * Tests the history of a cluster database. Every version from the safe point on stays readable through flushes and
 * compactions, and the space of older versions is reclaimed.
 */

import { describe, expect, it } from 'vitest';
import { SEQ_MAX } from '../../src/base/limits.js';
import { Prng } from '../../src/base/prng.js';
import type { BatchOperation } from '../../src/engine/batch.js';
import { openDb } from '../../src/engine/db.js';
import { KIND_DELETE, KIND_PUT, NO_EXPIRY } from '../../src/engine/entry.js';
import { writeMode } from '../../src/engine/files/mode-file.js';
import { listWorkdir } from '../../src/engine/files/workdir-files.js';
import { FAMILY_DEFAULT } from '../../src/engine/key.js';
import { type ClusterDb, openClusterDb } from '../../src/engine/region/cluster-db.js';
import type { SimEnv } from '../../src/tools/sim/env/sim-env.js';
import { repetitions } from '../support/depth.js';
import { utf8 } from '../support/utf8.js';
import { createDbEnv, text, TINY, WORKDIR } from './db-fixture.js';

const OPTIONS = { ...TINY, valueThreshold: 200 };
const KEYS = Array.from({ length: 40 }, (_, i) => `k${String(i).padStart(2, '0')}`);
/** Versions are wall milliseconds plus this offset, because real timestamps are above all sequence numbers. */
const EPOCH = 2 ** 45;

interface Write {
  readonly version: number;
  /** Undefined for a delete. */
  readonly value: string | undefined;
  readonly expiresAt: number;
}

/** Records all writes of each key in version order. */
class Model {
  readonly #writes = new Map<string, Write[]>();

  add(key: string, write: Write): void {
    const writes = this.#writes.get(key) ?? [];
    this.#writes.set(key, [...writes, write]);
  }

  read(key: string, version: number, atMs: number): string | undefined {
    const last = this.#writes.get(key)?.findLast((write) => write.version <= version);
    const isOver = last !== undefined && last.expiresAt !== NO_EXPIRY && last.expiresAt <= atMs;
    return isOver ? undefined : last?.value;
  }
}

const pick = (random: Prng): string => KEYS[random.below(KEYS.length)] as string;

class History {
  readonly model = new Model();
  readonly random: Prng;
  readonly env: SimEnv;
  db: ClusterDb | undefined;
  safePoint: number;

  constructor(seed: number) {
    this.random = new Prng(seed);
    this.env = createDbEnv(seed);
    this.safePoint = this.version;
  }

  get version(): number {
    return EPOCH + this.env.clock.nowMs();
  }

  get #value(): string {
    return String(this.random.u32()).repeat(this.random.chance(1, 3) ? 50 : 1);
  }

  /** Fills an embedded database, as an application would before a migration. */
  async embed(count: number): Promise<void> {
    const { env, random, model } = this;
    const db = await openDb(env, WORKDIR, OPTIONS);
    const write = { version: 0, value: undefined, expiresAt: NO_EXPIRY };
    for (let i = 0; i < count; i++) {
      const key = pick(random);
      if (random.chance(1, 6)) {
        await db.del(key);
        model.add(key, write);
      } else {
        const value = this.#value;
        const ttlMs = random.chance(1, 4) ? 1 + random.below(3000) : undefined;
        await db.put(key, value, ttlMs === undefined ? {} : { ttlMs });
        const expiresAt = ttlMs === undefined ? NO_EXPIRY : env.clock.nowMs() + ttlMs;
        model.add(key, { version: 0, value, expiresAt });
      }
      if (random.chance(1, 30)) {
        const [start, end] = [random.below(20), 20 + random.below(20)];
        await db.deleteRange(KEYS[start] as string, KEYS[end] as string);
        for (const gone of KEYS.slice(start, end)) model.add(gone, write);
      }
      if (random.chance(1, 40)) await db.flush();
      env.clock.advance(random.below(20));
    }
    await db.close();
    writeMode(env.fs, WORKDIR, { mode: 'cluster' });
    this.safePoint = this.version;
  }

  async open(): Promise<ClusterDb> {
    await this.db?.db.close();
    const env = createDbEnv(this.random.u32(), this.env.fs, { clock: this.env.clock });
    this.db = await openClusterDb(env, WORKDIR, OPTIONS);
    this.moveTo(this.safePoint);
    return this.db;
  }

  moveTo(safePoint: number): void {
    this.safePoint = safePoint;
    this.db?.keepHistoryFrom({ version: safePoint, wallMs: safePoint - EPOCH });
  }

  async write(db: ClusterDb): Promise<void> {
    const { random, model, version } = this;
    const operations: BatchOperation[] = [];
    for (const name of new Set([pick(random), pick(random)])) {
      const kind = random.chance(1, 5) ? KIND_DELETE : KIND_PUT;
      const value = kind === KIND_DELETE ? undefined : this.#value;
      const isBrief = kind === KIND_PUT && random.chance(1, 4);
      const expiresAt = isBrief ? version - EPOCH + 1 + random.below(3000) : NO_EXPIRY;
      model.add(name, { version, value, expiresAt });
      const [key, bytes] = [utf8(name), utf8(value ?? '')];
      operations.push({ kind, family: FAMILY_DEFAULT, key, value: bytes, expiresAt, version });
    }
    await db.db.commit(operations, 'os');
    this.env.clock.advance(1 + random.below(50));
  }

  check(db: ClusterDb, what: string): void {
    const { random, safePoint, version: now } = this;
    const between = Array.from({ length: 4 }, () => safePoint + random.below(now - safePoint + 1));
    for (const version of [safePoint, ...between, now]) {
      const atMs = version - EPOCH;
      const found = KEYS.map((key) => text(db.reader.get(FAMILY_DEFAULT, utf8(key), atMs, version)));
      const wanted = KEYS.map((key) => this.model.read(key, version, atMs));
      expect(found, `${what}, version ${version - EPOCH}`).toEqual(wanted);
    }
  }
}

async function maintain(history: History, db: ClusterDb): Promise<string> {
  const { random, env } = history;
  switch (random.below(6)) {
    case 0:
      await db.db.flush();
      return 'flush';
    case 1:
      await db.db.compact();
      return 'compact';
    case 2:
      await db.db.collectValueLog({ ratio: 0.1 });
      return 'collect';
    case 3:
      await db.db.settle();
      return 'settle';
    case 4:
      env.clock.advance(1000);
      return 'idle';
    default:
      history.moveTo(history.safePoint + random.below(history.version - history.safePoint + 1));
      return 'safe point';
  }
}

describe('a cluster database over an embedded one', () => {
  it('matches the model from the safe point on, and keeps only live rows once all versions are below it', async () => {
    for (let seed = 1; seed <= repetitions(4, 12); seed++) {
      const history = new History(seed);
      await history.embed(150);
      let db = await history.open();
      history.check(db, `seed ${seed}, opened`);
      for (let step = 0; step < 60; step++) {
        for (let i = history.random.below(12); i > 0; i--) await history.write(db);
        const done = await maintain(history, db);
        if (history.random.chance(1, 20)) db = await history.open();
        history.check(db, `seed ${seed}, step ${step}, ${done}`);
      }
      const now = history.version;
      history.moveTo(now);
      await db.db.compact();
      history.check(db, `seed ${seed}, end`);
      const live = KEYS.filter((key) => history.model.read(key, SEQ_MAX, now - EPOCH) !== undefined);
      expect(db.db.stats().entries, `seed ${seed}`).toBe(live.length);
      await db.db.close();
    }
  });

  it('reclaims space automatically when the safe point has passed, and then stays idle', async () => {
    const env = createDbEnv();
    env.fs.makeDirectory(WORKDIR);
    writeMode(env.fs, WORKDIR, { mode: 'cluster' });
    const options = { ...TINY, valueThreshold: 1024 };
    let db = await openClusterDb(env, WORKDIR, options);
    const put = async (round: number, i: number, expiresAt: number): Promise<void> => {
      const isLarge = i % 4 === 0;
      const value = new Uint8Array(isLarge ? 2000 : 200).fill(round);
      const version = EPOCH + env.clock.nowMs();
      const [key, family] = [utf8(`key${i}`), FAMILY_DEFAULT];
      await db.db.commit([{ kind: KIND_PUT, family, key, value, expiresAt, version }], 'os');
    };
    for (let round = 0; round < 6; round++) {
      for (let i = 0; i < 400; i++) await put(round, i, i % 10 === 1 ? env.clock.nowMs() + 5000 : 0);
      env.clock.advance(100);
    }
    const rest = async (): Promise<void> => {
      for (let i = 0; i < 60; i++) {
        env.clock.advance(500);
        for (let turn = 0; turn < 20; turn++) await env.clock.nextTurn();
      }
    };
    const bytes = (): number =>
      listWorkdir(env.fs, WORKDIR)
        .filter(({ kind }) => kind === 'table' || kind === 'valueLog')
        .reduce((sum, file) => sum + file.bytes, 0);
    const moveOn = async (): Promise<number> => {
      const wallMs = env.clock.nowMs();
      db.keepHistoryFrom({ version: EPOCH + wallMs, wallMs });
      await rest();
      return db.db.stats().compaction.runs;
    };
    await rest();
    const before = bytes();
    // The reopened database still knows which versions will become garbage.
    await db.db.close();
    const later = createDbEnv(2, env.fs, { clock: env.clock });
    db = await openClusterDb(later, WORKDIR, options);
    const runs = await moveOn();
    const live = 100 * 2000 + 260 * 200;
    expect(before).toBeGreaterThan(4 * live);
    expect(bytes()).toBeLessThan(1.5 * live);
    expect(await moveOn()).toBe(runs);
    await db.db.close();
  });

  it('reclaims the space of deleted large values, although little else is written', async () => {
    const env = createDbEnv();
    env.fs.makeDirectory(WORKDIR);
    writeMode(env.fs, WORKDIR, { mode: 'cluster' });
    const db = await openClusterDb(env, WORKDIR, { valueThreshold: 1024 });
    const write = async (kind: typeof KIND_PUT | typeof KIND_DELETE, name: string): Promise<void> => {
      const value = new Uint8Array(kind === KIND_PUT ? 100_000 : 0);
      const [key, family, version] = [utf8(name), FAMILY_DEFAULT, EPOCH + env.clock.nowMs()];
      await db.db.commit([{ kind, family, key, value, expiresAt: 0, version }], 'os');
      env.clock.advance(1);
    };
    for (let i = 0; i < 20; i++) await write(KIND_PUT, `key${i}`);
    await db.db.flush();
    for (let i = 0; i < 20; i++) await write(KIND_DELETE, `key${i}`);
    for (let minute = 0; minute < 30; minute++) {
      await write(KIND_PUT, 'last');
      for (let i = 0; i < 60; i++) {
        env.clock.advance(1000);
        for (let turn = 0; turn < 5; turn++) await env.clock.nextTurn();
      }
      const wallMs = env.clock.nowMs() - 600_000;
      db.keepHistoryFrom({ version: EPOCH + wallMs, wallMs });
    }
    const stored = db.db.stats().lsm.levels.reduce((sum, { value_bytes }) => sum + value_bytes, 0);
    expect(stored).toBeLessThan(14 * 100_000);
    await db.db.close();
  });
});
