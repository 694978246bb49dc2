/** Scripts that scan and write in a loop. On a cluster, the number of their runs must not grow with each step. */

import { describe, expect, it } from 'vitest';
import { Prng } from '../../../src/base/prng.js';
import { SortedNames } from '../../../src/redis/backend/sorted-names.js';
import { OneNodeCluster } from '../backend/cluster/cluster-fixture.js';
import { ScriptFixture } from './script-fixture.js';

const COUNT = 1000;
const NAMES = Array.from({ length: COUNT }, (_, i) => `k${String(i).padStart(4, '0')}`);

const cluster = OneNodeCluster.forTests(undefined, ['k05']);

/** A loop over the pages of `scan`, which calls `visit` for each `name` and returns the sum of the results. */
function loop(scan: string, stride: number, visit: string): string {
  return `local cursor, sum = '0', 0
    repeat
      local page = redis.call(${scan}, cursor, 'match', 'k*[05]', 'count', 5)
      cursor = page[1]
      for i = 1, #page[2], ${stride} do local name = page[2][i] sum = sum + ${visit} end
    until cursor == '0'
    return sum`;
}

describe.each([
  ['a database', () => ScriptFixture.embedded()],
  ['a cluster of two regions', () => ScriptFixture.on(cluster)],
])('a script on %s', (_, open) => {
  it.each([
    ['SCAN', ['MSET'], (name: string) => [name, 'v'], loop("'scan'", 1, "redis.call('del', name)")],
    ['HSCAN', ['HSET', 'h'], (name: string) => [name, 'v'], loop("'hscan', 'h'", 2, "redis.call('hdel', 'h', name)")],
    ['ZSCAN', ['ZADD', 'z'], (name: string) => ['1', name], loop("'zscan', 'z'", 2, "redis.call('zrem', 'z', name)")],
  ])('deletes what %s finds in far fewer runs than steps', async (_name, fill, wordsOf, script) => {
    const f = await open();
    await f.ask(...fill, ...NAMES.flatMap(wordsOf));
    const { engine } = f.peers.gateway.scripts!;
    const run = engine.run.bind(engine);
    let runs = 0;
    engine.run = (...args) => (runs++, run(...args));
    expect(await f.eval(script)).toBe(String(COUNT / 5));
    expect(runs).toBeLessThan(COUNT / 5 / 4);
  });

  it('sees its own writes ahead of the cursor, in order', async () => {
    const f = await open();
    await f.client.ask('MSET a 1 c 1 e 1 g 1 m 1');
    const script = `local cursor, seen = '0', {}
      repeat
        local page = redis.call('scan', cursor, 'count', 1)
        local name = page[2][1]
        cursor, seen[#seen + 1] = page[1], name
        if name == 'a' then redis.call('mset', 'b', 1, 'd', 1, 'g', 2, 'z', 1) redis.call('del', 'e') end
        if name == 'b' then redis.call('del', 'd') redis.call('set', 'f', 1) end
        if name == 'g' then redis.call('flushdb') redis.call('mset', 'n', 1, 'o', 1) end
      until cursor == '0'
      return seen`;
    expect(await f.eval(script)).toBe('[a b c f g n o]');
  });
});

it('keeps the names of pending writes sorted across pages', () => {
  const random = new Prng(1);
  const names = new SortedNames();
  const added = Array.from({ length: 5000 }, () => String(random.u32() % 2000));
  for (const name of added) names.add(name);
  const listed: string[] = [];
  for (let name = names.after(undefined); name !== undefined; name = names.after(name)) {
    listed.push(name);
  }
  expect(listed).toEqual([...new Set(added)].sort());
});
