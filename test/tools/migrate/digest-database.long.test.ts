import { describe, expect, it } from 'vitest';
import { SYSTEM_FAMILY } from '../../../src/base/arguments/families.js';
import { Prng } from '../../../src/base/prng.js';
import { type Db, openDb } from '../../../src/engine/db.js';
import { sumOfFamilies } from '../../../src/engine/digest/family-totals.js';
import { digestText, type RowTotals } from '../../../src/engine/digest/row-digest.js';
import { KIND_PUT } from '../../../src/engine/entry.js';
import { writeMode } from '../../../src/engine/files/mode-file.js';
import { FAMILY_SYSTEM } from '../../../src/engine/key.js';
import { EMPTY_KEY_PLACES } from '../../../src/engine/read/empty-key.js';
import { type ClusterDb, openClusterDb } from '../../../src/engine/region/cluster-db.js';
import { EMPTY_KEY } from '../../../src/redis/backend/embedded/layout.js';
import { digestDatabase } from '../../../src/tools/migrate/digest-database.js';
import type { SimEnv } from '../../../src/tools/sim/env/sim-env.js';
import { createDbEnv, killAndReopen, openSim, reopen, WORKDIR } from '../../engine/db-fixture.js';
import { carry } from '../../engine/region/exported-tables.js';
import { repetitions } from '../../support/depth.js';
import { naiveDigest, OPTIONS, writeAnything } from './digest-fixture.js';

async function totalOf(db: Db, atMs: number): Promise<RowTotals> {
  return sumOfFamilies(await digestDatabase(db, atMs, () => Promise.resolve()));
}

const digestOf = async (db: Db, atMs: number): Promise<string> => digestText(await totalOf(db, atMs));

describe('the digest of a database', () => {
  it('depends only on its live rows, not on shadowed versions', async () => {
    for (let seed = 1; seed <= repetitions(6, 20); seed++) {
      const random = new Prng(seed);
      let opened = await openSim(OPTIONS);
      await writeAnything(opened.db, random, 400, random.chance(1, 2));
      const nowMs = opened.env.clock.nowMs();
      const times = [nowMs, nowMs + 5000, nowMs + 2 ** 40];
      const expected = times.map((ms) => naiveDigest(opened.db, ms));
      expect(new Set(expected).size, `seed ${seed}`).toBe(3);
      const check = async (what: string, first = 0): Promise<void> => {
        const found: string[] = [];
        for (const ms of times.slice(first)) found.push(await digestOf(opened.db, ms));
        expect(found, `seed ${seed}, ${what}`).toEqual(expected.slice(first));
      };
      await check('written');
      opened = await killAndReopen(opened, OPTIONS);
      await check('killed');
      await opened.db.compact();
      await check('compacted');
      await opened.db.close();
      opened = await reopen(opened, { ...OPTIONS, readOnly: true });
      await check('open to read');
      await opened.db.close();
      // Rows that expire meanwhile may be dropped, but the digests at later times exclude them anyway.
      opened.env.clock.advance(4000);
      opened = await reopen(opened, OPTIONS);
      await opened.db.compact();
      await check('later', 1);
      await opened.db.close();
    }
  });

  it('changes if any part of a row changes', async () => {
    const digests = new Set<string>();
    const rows: readonly (readonly [string, string, object])[] = [
      ['key', 'value', { version: 7 }],
      ['kez', 'value', { version: 7 }],
      ['key', 'valuf', { version: 7 }],
      ['key', 'value', { version: 8 }],
      ['key', 'value', { version: 7, columnFamily: 'lock' }],
      ['key', 'value', { version: 7, expiresAt: 2 ** 50 }],
      ['keyv', 'alue', { version: 7 }],
    ];
    for (const [key, value, options] of rows) {
      const { db } = await openSim();
      expect(await digestOf(db, 1)).toBe('0000000000000000');
      await db.put(key, value, options);
      digests.add(await digestOf(db, 1));
      await db.close();
    }
    expect(digests.size).toBe(rows.length);
  });

  it('includes the empty Redis key wherever it is stored, and no other system row', async () => {
    const key = new Uint8Array(EMPTY_KEY);
    expect(EMPTY_KEY_PLACES).toContainEqual({ family: FAMILY_SYSTEM, key });
    for (const place of EMPTY_KEY_PLACES) {
      const { db } = await openSim();
      await db.put('other', 'row of the system', { columnFamily: SYSTEM_FAMILY });
      expect(await totalOf(db, 1)).toMatchObject({ rows: 0 });
      const value = Buffer.from('of the empty key');
      await db.commit([{ kind: KIND_PUT, ...place, value, expiresAt: 0, version: 0 }], 'os');
      expect(await totalOf(db, 1)).toMatchObject({ rows: 1, bytes: 16, maxVersion: 0 });
      expect(await digestOf(db, 1)).toBe(naiveDigest(db, 1, 'of the empty key'));
      await db.close();
    }
  });

  it('skips many deleted rows in steps', async () => {
    const { db } = await openSim();
    const keys = Array.from({ length: 5000 }, (_, i) => String(i));
    await db.batch(keys.map((key) => ({ type: 'put' as const, key, value: key })));
    await db.batch(keys.map((key) => ({ type: 'del' as const, key })));
    await db.put('last', 'row');
    let steps = 0;
    const count = (): Promise<void> => {
      steps++;
      return Promise.resolve();
    };
    expect(sumOfFamilies(await digestDatabase(db, 1, count)).rows).toBe(1);
    expect(steps).toBeGreaterThan(3);
    await db.close();
  });
});

describe('a Raft snapshot', () => {
  it('has the digest of its source', async () => {
    for (let seed = 1; seed <= repetitions(5, 15); seed++) {
      const random = new Prng(seed);
      const here = await clusterDir(seed, random);
      const there = await clusterDir(100 + seed, random);
      const from = await openClusterDb(here, WORKDIR, OPTIONS);
      const to = await openClusterDb(there, WORKDIR, OPTIONS);
      const atMs = here.clock.nowMs() + 10_000;
      const expected = await digestOf(from.db, atMs);
      expect(await digestOf(to.db, atMs)).not.toBe(expected);
      await copyRows(here, from, there, to);
      expect(await digestOf(to.db, atMs), `seed ${seed}`).toBe(expected);
      await to.db.compact();
      expect(await digestOf(to.db, atMs), `seed ${seed}, compacted`).toBe(expected);
      await from.db.close();
      await to.db.close();
    }
  });
});

/** Creates an application's workdir, and converts it to a cluster node. */
async function clusterDir(seed: number, random: Prng): Promise<SimEnv> {
  const env = createDbEnv(seed);
  const db = await openDb(env, WORKDIR, OPTIONS);
  await writeAnything(db, random, 300, false);
  await db.close();
  writeMode(env.fs, WORKDIR, { mode: 'cluster' });
  return createDbEnv(seed, env.fs);
}

async function copyRows(here: SimEnv, from: ClusterDb, there: SimEnv, to: ClusterDb) {
  const paths = await carry(await from.beginExport(undefined, undefined, 0), here, there);
  const key = Buffer.from('region');
  await to.installRows(undefined, undefined, paths, [
    { kind: KIND_PUT, family: FAMILY_SYSTEM, key, value: key, expiresAt: 0, version: 0 },
  ]);
}
