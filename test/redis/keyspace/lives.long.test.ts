/** Keys of several databases come, move, expire and go, beside the reaper and over kills. Compared with a model. */

import { expect, it } from 'vitest';
import { SILENT_LOG } from '../../../src/base/env.js';
import { Prng } from '../../../src/base/prng.js';
import { Reaper } from '../../../src/redis/expiry/reaper.js';
import { DUE_ROWS, ELEMENT_ROWS, PARENT_ROWS } from '../../../src/redis/rows/row-keys.js';
import { seeds } from '../../support/depth.js';
import { killAndServe, serve, serveAgain, type Served } from '../backend/embedded/backend-fixture.js';
import { countRows, fill, read, run } from './keyspace-fixture.js';

const KEYS = ['', 'a', 'b', 'c'];
const DBS = [0, 1, 2];

type Database = Map<string, { value: string | string[]; lastMs: number }>;

const reap = ({ backend, env }: Served): Promise<void> => new Reaper(backend, env.clock, SILENT_LOG).work();

/** Sends one command, and does the same to the model. */
function step({ backend, env }: Served, model: Database[], random: Prng): Promise<unknown> {
  const [db, otherDb] = [random.below(DBS.length), random.below(DBS.length)];
  const [key, otherKey] = [KEYS[random.below(4)]!, KEYS[random.below(4)]!];
  const [here, there] = [model[db]!, model[otherDb]!];
  const held = here.get(key);
  const text = String(random.u32());
  switch (random.below(13)) {
    case 0:
      here.set(key, { value: text, lastMs: Infinity });
      return run(backend, db, 'SET', key, text);
    case 1:
      here.delete(key);
      return run(backend, db, 'DEL', key);
    case 2:
      if (held && here.delete(key)) here.set(otherKey, held);
      return run(backend, db, 'RENAME', key, otherKey);
    case 3:
      if (held && !there.has(key) && here.delete(key)) there.set(key, held);
      return run(backend, db, 'MOVE', key, String(otherDb));
    case 4:
      [model[db], model[otherDb]] = [there, here];
      return run(backend, db, 'SWAPDB', String(db), String(otherDb));
    case 5:
      here.clear();
      return run(backend, db, 'FLUSHDB');
    case 6:
      if (held) held.lastMs = Infinity;
      return run(backend, db, 'PERSIST', key);
    case 7:
    case 8: {
      const lastMs = env.clock.nowMs() + 1 + random.below(3000);
      if (held) held.lastMs = lastMs;
      return run(backend, db, 'PEXPIREAT', key, String(lastMs));
    }
    default: {
      const count = random.chance(1, 20) ? 300 : 2;
      here.set(key, { value: Array<string>(count).fill(text), lastMs: Infinity });
      return fill(backend, db, key, count, text);
    }
  }
}

async function pass({ env, backend }: Served, model: Database[], ms: number): Promise<void> {
  env.clock.advance(ms);
  await backend.expireSome();
  for (const [db, keys] of model.entries()) {
    for (const [key, { lastMs }] of keys) if (lastMs < env.clock.nowMs()) keys.delete(key);
    expect(await run(backend, db, 'DBSIZE')).toBe(String(keys.size));
    for (const key of KEYS) expect(await read(backend, db, key)).toEqual(keys.get(key)?.value);
  }
}

it.each(seeds(1, 4))('seed %i: no row is lost, and none is left over', async (seed) => {
  const random = new Prng(seed);
  const model = DBS.map((): Database => new Map());
  let served = await serve();
  for (let round = 0; round < 60; round++) {
    const reaping = reap(served);
    for (let i = 0; i < 3; i++) await Promise.all([step(served, model, random), step(served, model, random)]);
    if (random.chance(1, 10)) served = await killAndServe(served);
    else await reaping;
    await pass(served, model, random.below(1500));
  }
  await pass(served, model, 10_000);
  await reap(served);
  const collections = model
    .flatMap((keys) => [...keys.values()].map(({ value }) => value))
    .filter((value) => Array.isArray(value));
  const counts = [ELEMENT_ROWS, PARENT_ROWS, DUE_ROWS].map((span) => countRows(served.backend, span));
  expect(await Promise.all(counts)).toEqual([collections.flat().length, collections.length, 0]);
});

it('counts each database again, without rows of collections, after another program has written', async () => {
  const before = await serve();
  await fill(before.backend, 0, 'a', 10);
  await fill(before.backend, 15, 'b', 10);
  await run(before.backend, 15, 'SET', 'c', 'v', 'PX', '100');
  await before.db.put('other', 'v');
  const { backend, env } = await serveAgain(before);
  expect([await run(backend, 0, 'DBSIZE'), await run(backend, 15, 'DBSIZE')]).toEqual(['2', '2']);
  env.clock.advance(200);
  expect(await run(backend, 15, 'DBSIZE')).toBe('1');
});
