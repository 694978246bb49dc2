/** The writers of an encrypted workdir never use an offset twice, however many writes fail. The file asserts that. */

import { expect, it } from 'vitest';
import { Prng } from '../../../src/base/prng.js';
import { MemFs } from '../../../src/tools/sim/env/mem-fs.js';
import { patiently } from '../../crash/patience.js';
import { abandon, openOn, SMALL, WORKDIR } from '../../crash/simulation.js';
import { seeds } from '../../support/depth.js';
import { expectNothingPlain, KEY } from '../../support/encryption.js';
import { filesBelow, text } from '../db-fixture.js';

const OPTIONS = { ...SMALL, valueLogFileBytes: 1 << 20, ...KEY };
const REFUSED = { code: 'NOKV_NO_SPACE', outcome: 'none' };
const FAILING = { op: 'write', errno: 'ENOSPC', times: Infinity } as const;

it.each(seeds(10, 200))('keeps exactly the acknowledged writes, seed %i', async (seed) => {
  const random = new Prng(seed);
  const model = new Map<string, string>();
  let fs = new MemFs({ seed });
  let writes = 0;
  for (let life = 0; life < 4; life++) {
    if (life > 0 && random.chance(1, 2)) fs.setCapacity(fs.usedBytes + random.below(12_000));
    const opened = await openOn(fs, OPTIONS, random.u32());
    const { db, env } = opened;
    const check = (): void => {
      const rows = [...db.scan()];
      expect(rows.length).toBe(model.size);
      for (const { key, value } of rows) expect(text(value) === model.get(text(key)!), text(key)).toBe(true);
    };
    const write = async (): Promise<void> => {
      if (random.chance(1, 15)) {
        const upkeep = random.chance(1, 2) ? db.compact() : db.collectValueLog({ ratio: 0.1 });
        await upkeep.catch((error: unknown) => expect(error).toMatchObject({ code: REFUSED.code }));
      }
      const rows = Array.from({ length: 1 + random.below(3) }, () => ({
        type: 'put' as const,
        key: `${random.chance(1, 3) ? 'b' : 'v'}${++writes}`,
        value: `${writes}.`.padEnd(random.below(random.chance(1, 12) ? 300_000 : 2000), 'x'),
      }));
      const options = { durability: random.chance(1, 4) ? 'disk' : 'os' } as const;
      try {
        await (rows.length > 1 ? db.batch(rows, options) : db.put(rows[0]!.key, rows[0]!.value, options));
        for (const { key, value } of rows) model.set(key, value);
      } catch (error) {
        expect(error, String(error)).toMatchObject(REFUSED);
      }
    };
    check();
    fs.setCapacity(undefined);
    const how = random.chance(1, 2) ? { applied: true } : { shortBytes: random.below(60) };
    const fault = fs.injectFault({ ...FAILING, ...how, oneIn: 3 + random.below(12) });
    for (let step = 0; step < 25; step++) {
      const group = Array.from({ length: 1 + random.below(4) }, write);
      await patiently(env.clock, 'writes', Promise.all(group));
    }
    check();
    fault.cancel();
    const end = random.below(4);
    if (end === 0) {
      await env.clock.run(2000);
      await patiently(env.clock, 'put', db.put('v', 'x'.repeat(3000)));
      model.set('v', 'x'.repeat(3000));
    }
    if (end <= 1) await patiently(env.clock, 'close', db.close());
    if (end === 2) await patiently(env.clock, 'sync', db.sync());
    expect(env.log.lines.filter(({ event }) => event === 'obsolete file not removed')).toEqual([]);
    fs = end === 3 ? fs.killClone() : fs.crashClone({ seed });
    abandon(opened);
    expectNothingPlain(fs, 'x'.repeat(12));
  }
});

it.each([
  ['.wal', 'b'],
  ['.wal', 'v'],
  ['.vlog', 'v'],
])('accumulates no files while writes to %s fail for key %s', async (ending, key) => {
  const fs = new MemFs();
  const { db, env } = await openOn(fs, OPTIONS);
  // Like a quota, this admits the header of a new file, and does not show in the free space.
  const fault = fs.injectFault({
    ...FAILING,
    path: (path) => path.endsWith(ending) && fs.stat(path)?.bytes !== 0,
  });
  for (let i = 0; i < 100; i++) {
    const put = patiently(env.clock, 'put', db.put(key, Buffer.alloc(3000, i)));
    await expect(put).rejects.toMatchObject(REFUSED);
    expect(filesBelow(fs, WORKDIR).length).toBeLessThan(14);
  }
  fault.cancel();
  await patiently(env.clock, 'put', db.put(key, Buffer.alloc(3000)));
  await patiently(env.clock, 'flush', db.flush());
  await patiently(env.clock, 'close', db.close());
  expect(env.log.lines.filter(({ event }) => event === 'obsolete file not removed')).toEqual([]);
});
