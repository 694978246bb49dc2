/** A standalone workdir becomes a replica in place, and then a standalone database again. */

import { describe, expect, it } from 'vitest';
import { Prng } from '../../../src/base/prng.js';
import { encodeNumberRow, TIME_OFFSET_KEY } from '../../../src/cluster/raftstore/region/store-rows.js';
import { systemPut } from '../../../src/cluster/raftstore/system-rows.js';
import { openDb } from '../../../src/engine/db.js';
import { readMode } from '../../../src/engine/files/mode-file.js';
import { adoptClusterId } from '../../../src/tools/migrate/init.js';
import { rollBackWorkdir } from '../../../src/tools/migrate/migrate-workdir.js';
import { LOSE_UNSYNCED } from '../../../src/tools/sim/env/mem-crash.js';
import type { MemFs } from '../../../src/tools/sim/env/mem-fs.js';
import type { SimEnv } from '../../../src/tools/sim/env/sim-env.js';
import { sampler } from '../../crash/sampler.js';
import { IS_FULL, repetitions, stride } from '../../support/depth.js';
import {
  again,
  contentIn,
  contentOf,
  during,
  ENGINE,
  envOn,
  fill,
  MEMBER,
  migrate,
  put,
  rollBack,
  serve,
  WORKDIR,
} from './standalone-db.js';

async function standalone(seed: number): Promise<SimEnv> {
  const env = envOn(seed);
  const db = await openDb(env, WORKDIR, ENGINE);
  await fill(db, new Prng(seed), 400);
  await db.close();
  return envOn(seed, env.fs, env.clock);
}

describe('a migrated workdir', () => {
  it('has the same rows, is refused by open, and names the next command', async () => {
    const before = await standalone(1);
    const content = await contentIn(before);
    const env = again(before);
    expect(await migrate(env)).toBe(true);
    expect(readMode(env.fs, WORKDIR)).toEqual({ mode: 'seeded', ...MEMBER });
    expect(await contentIn(again(env))).toEqual(content);
    await expect(openDb(again(env), WORKDIR)).rejects.toThrow(
      'it is in mode "seeded"; go on with "nokv serve --workdir /db --store 3 --own-user-only"',
    );
    expect(await migrate(env)).toBe(false);
  });

  it('is rolled back with its current rows, and later writes take effect', async () => {
    const before = await standalone(2);
    const env = again(before);
    await migrate(env);
    const node = again(env);
    const opened = await serve(node);
    expect(readMode(env.fs, WORKDIR).mode).toBe('cluster');
    await put(node, opened, 'k01', 'by the cluster');
    await put(node, opened, 'new', 'row');
    // The process dies, and its acknowledged writes are in the Raft log.
    const disk = node.fs.killClone();
    opened.store.close();
    const back = again(env, disk);
    expect(await rollBack(back)).toBe(true);
    const db = await openDb(again(back), WORKDIR, ENGINE);
    expect(Buffer.from(db.get('k01') ?? []).toString()).toBe('by the cluster');
    expect(Buffer.from(db.get('new') ?? []).toString()).toBe('row');
    await db.put('k01', 'embedded again');
    await db.del('new');
    await db.compact();
    expect(Buffer.from(db.get('k01') ?? []).toString()).toBe('embedded again');
    expect(db.get('new')).toBeUndefined();
    const content = contentOf(db);
    await db.close();
    const third = again(back);
    await migrate(third, { ...MEMBER, peerId: 5 });
    expect(await contentIn(again(third))).toEqual(content);
  });
});

describe('a migration that is killed', () => {
  /** Returns the disks that a kill or a power loss would leave at a sample of the file changes of `work`. */
  async function disksOf(start: SimEnv, work: (env: SimEnv) => Promise<unknown>): Promise<MemFs[]> {
    const disks: MemFs[] = [];
    const env = again(start, start.fs.killClone());
    const isChosen = sampler(stride(12, 1));
    env.fs.onOperation = ({ index, op, path }, when): void => {
      if (when === 'before') return;
      const isMode = path.includes('MODE.json');
      if (isMode || isChosen(op)) disks.push(index % 2 === 0 ? env.fs.killClone() : env.fs.crashClone({ seed: index }));
      // The mode file has changed, but other writes since the last sync may be lost.
      if (isMode) {
        const count = op === 'rename' ? repetitions(8, 8) : repetitions(0, 8);
        for (let seed = 0; seed < count; seed++) disks.push(env.fs.crashClone({ seed }));
      }
    };
    await work(env);
    return disks;
  }

  it('takes the id of its PD from any point, but only in place of a drawn id that was never served', async () => {
    const adopt = (env: SimEnv): Promise<void> => during(env, adoptClusterId(again(env), WORKDIR, 'test'));
    const [drawn, chosen] = [await standalone(5), await standalone(5)];
    await migrate(chosen, { ...MEMBER, clusterId: 'chosen' });
    await expect(adopt(chosen)).rejects.toMatchObject({ code: 'NOKV_REFUSED' });
    await migrate(drawn, { ...MEMBER, clusterId: 'drawn', isIdDrawn: true });
    const content = await contentIn(again(drawn));
    for (const [i, disk] of (await disksOf(drawn, adopt)).entries()) {
      const back = again(drawn, disk.killClone());
      await rollBack(back);
      expect(await contentIn(again(back)), `disk ${i}`).toEqual(content);

      // `migrate init` finishes under the id in the mode file, and the store must start under that id.
      const env = again(drawn, disk);
      const { clusterId = '' } = readMode(env.fs, WORKDIR);
      await migrate(env, { ...MEMBER, clusterId });
      if (clusterId !== 'test') await adopt(env);
      expect(await contentIn(again(env)), `disk ${i}`).toEqual(content);
      await during(env, (await serve(again(env))).close());
      await expect(adopt(env)).rejects.toMatchObject({ code: 'NOKV_MODE' });
    }
  });

  it('can be resumed or rolled back from any point', async () => {
    const before = await standalone(3);
    const content = await contentIn(again(before));
    const disks = await disksOf(before, migrate);
    expect(disks.length).toBeGreaterThan(IS_FULL ? 50 : 20);
    for (const [i, disk] of disks.entries()) {
      const env = again(before, disk);
      await (i % 3 === 0 ? rollBack(env) : migrate(env));
      const found = readMode(env.fs, WORKDIR).mode;
      expect(found, `disk ${i}`).toBe(i % 3 === 0 ? 'standalone' : 'seeded');
      expect(await contentIn(again(env)), `disk ${i}`).toEqual(content);
    }
  });

  it('is rolled back completely, however often the rollback is killed', async () => {
    const before = await standalone(4);
    await migrate(before);
    const node = again(before);
    const opened = await serve(node);
    await put(node, opened, 'new', 'acknowledged');
    // The write is in the Raft log, but the row is not yet on the disk.
    const start = again(before, node.fs.crashClone(LOSE_UNSYNCED));
    opened.store.close();
    expect((await contentIn(again(start))).join()).not.toContain('acknowledged');
    const whole = again(before, start.fs.killClone());
    await rollBack(whole);
    const content = await contentIn(again(whole));
    expect(content.join()).toContain('acknowledged');
    const disks = await disksOf(start, rollBack);
    for (const [i, disk] of disks.entries()) {
      const env = again(before, disk);
      await rollBack(env);
      const db = await openDb(again(env), WORKDIR, ENGINE);
      expect(contentOf(db), `disk ${i}`).toEqual(content);
      await db.close();
    }
  });
});

it('the rollback of a realigned cluster needs consent, and brings no expired row back', async () => {
  const offsetMs = 2 * 86_400_000;
  const env = envOn(1);
  await (await openDb(env, WORKDIR, ENGINE)).close();
  await migrate(env);
  const before = await during(env, serve(again(env)));
  const offsetRow = systemPut(TIME_OFFSET_KEY, encodeNumberRow(offsetMs));
  await during(env, before.db.db.commit([offsetRow], 'disk'));
  await during(env, before.close());

  const opened = await during(env, serve(again(env)));
  await put(env, opened, 'long', '1', 60_000);
  await put(env, opened, 'short', '1', 100);
  await env.clock.run(500);
  await during(env, opened.close());
  await expect(rollBack(env)).rejects.toMatchObject({ hint: expect.stringContaining('--accept-late-expiry') });
  const warnings: number[] = [];
  const warn = (ms: number): void => void warnings.push(ms);
  await during(
    env,
    rollBackWorkdir(() => again(env), WORKDIR, warn),
  );
  expect(warnings).toEqual([offsetMs]);
  expect(await contentIn(again(env))).toEqual([expect.stringContaining('default long=1@')]);
});
