/** A running follower whose target is replaced by another place, and comes back. */

import { expect, it } from 'vitest';
import { startFollower } from '../../../src/backup/log/follower.js';
import { restoreWith } from '../../../src/backup/restore/restore-workdir.js';
import { openDb } from '../../../src/library/embedded/open.js';
import { createSimEnv } from '../../../src/tools/sim/env/sim-env.js';
import { SMALL } from '../../crash/simulation.js';
import { envOn, openOn, rowsOf } from '../backup-fixture.js';
import { drive, MemoryStore, pass, ScriptedCluster } from './log-fixture.js';

it('writes nothing to a bare mount point, reports it, and continues when the disk is back', async () => {
  const { db, env } = await openOn();
  const { fs, clock } = env;
  const follower = await db.followBackup('/mnt/backups', { fullBackupEveryMs: 30_000 });
  await drive(clock, follower.checkpoint());
  fs.rename('/mnt', '/unmounted');
  fs.makeDirectory('/mnt');
  await db.put('meanwhile', 'x');
  await pass(clock, 70_000);
  expect(fs.list('/mnt')).toEqual([]);
  expect(follower.stats().lagMs).toBeGreaterThan(60_000);
  expect(follower.stats().lastError).toContain('the log is no longer there');
  fs.removeDirectory('/mnt');
  fs.rename('/unmounted', '/mnt');
  const at = await drive(clock, follower.checkpoint());
  expect(follower.stats().gaps).toBe(0);
  const other = envOn(fs, 2);
  await restoreWith(other, '/mnt/backups', '/restored', { at });
  const restored = await openDb(other, '/restored', SMALL);
  expect(rowsOf(restored)).toEqual(rowsOf(db));
  await restored.close();
  await drive(clock, db.close());
});

it.each(['nothing', 'an earlier log of the same cluster'])(
  'leaves a bucket alone that now holds %s',
  async (content) => {
    const env = createSimEnv(1);
    const store = new MemoryStore();
    const cluster = new ScriptedCluster(env.clock, store);
    const follow = () => startFollower(env, store, cluster.source(), { keepsAlive: false });
    const swap = (objects: ReadonlyMap<string, Uint8Array>): Map<string, Uint8Array> => {
      const before = new Map(store.objects);
      store.objects.clear();
      for (const [name, bytes] of objects) store.objects.set(name, bytes);
      return before;
    };
    if (content !== 'nothing') await drive(env.clock, (await follow()).stop());
    const stranger = swap(new Map());
    const follower = await follow();
    await drive(env.clock, follower.checkpoint());
    const own = swap(stranger);
    await cluster.writeFor(15);
    expect(follower.stats().lagMs).toBeGreaterThan(15_000);
    expect(follower.stats().errors).toBeGreaterThan(0);
    expect(swap(own)).toEqual(stranger);
    await drive(env.clock, follower.stop());
    expect(follower.stats()).toMatchObject({ gaps: 0, fullBackups: 1 });
    await cluster.checkRestore('latest');
  },
);
