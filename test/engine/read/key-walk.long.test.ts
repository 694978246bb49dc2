import { expect, it } from 'vitest';
import { Prng } from '../../../src/base/prng.js';
import type { Db } from '../../../src/engine/db.js';
import { AT_END, AT_GONE, AT_KEY } from '../../../src/engine/read/key-walk.js';
import { repetitions } from '../../support/depth.js';
import { openSim } from '../db-fixture.js';

/** Returns the keys of a walk. A deleted key at which the walk stopped is prefixed with `-`. */
function walked(db: Db, after: string | undefined, goneMax: number): string[] {
  const walk = db.entryReader().walk(after === undefined ? {} : { gt: after });
  const visited: string[] = [];
  for (let step = walk.step(goneMax); step !== AT_END; step = walk.step(goneMax)) {
    visited.push(`${step === AT_KEY ? '' : '-'}${Buffer.from(walk.key).toString()}`);
  }
  expect(walk.step(goneMax)).toBe(AT_END);
  walk.close();
  return visited;
}

it('KeyWalk stops at its limit of deleted keys, and resumes from there', async () => {
  const { db } = await openSim();
  for (const key of 'abcdefgh') await db.put(key, 'v');
  for (const key of 'bcdefh') await db.del(key);
  expect(walked(db, undefined, Infinity)).toEqual(['a', 'g']);
  expect(walked(db, undefined, 2)).toEqual(['a', '-d', 'g']);
  expect(walked(db, 'd', 0)).toEqual(['-e', '-f', 'g', '-h']);
  const walk = db.entryReader().walk({ gt: 'a' });
  expect(walk.step(0)).toBe(AT_GONE);
  // The walk reads from the snapshot of its start.
  await db.put('c', 'new');
  expect(walk.step(10)).toBe(AT_KEY);
  expect(Buffer.from(walk.key).toString()).toBe('g');
  await db.close();
  expect(() => walk.step(10)).toThrow('closed');
});

it('KeyWalk returns the same keys as an iterator, however short its steps are', async () => {
  for (let seed = 1; seed <= repetitions(15, 30); seed++) {
    const random = new Prng(seed);
    const { db } = await openSim();
    for (let i = 0; i < 200; i++) {
      const key = String(random.below(60)).padStart(3, '0');
      if (random.chance(1, 2)) await db.put(key, 'v');
      else if (random.chance(1, 8)) await db.deleteRange(key, `${key}~`);
      else await db.del(key);
      if (random.chance(1, 60)) await db.flush();
    }
    const keys = Array.from(db.scan({ keysOnly: true }), ({ key }) => Buffer.from(key).toString());
    const visited = walked(db, undefined, random.below(4));
    expect(
      visited.filter((key) => !key.startsWith('-')),
      `seed ${seed}`,
    ).toEqual(keys);
    const order = visited.map((key) => key.replace('-', ''));
    expect(order, `seed ${seed}`).toEqual([...new Set(order)].sort());
    await db.close();
  }
});
