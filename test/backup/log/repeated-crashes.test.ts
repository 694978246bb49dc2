/**
 * A process is killed before each sync of a directory in turn, and the next one must not lose the history or the log
 * through that.
 */

import { expect, it } from 'vitest';
import { restoreWith } from '../../../src/backup/restore/restore-workdir.js';
import { openDb } from '../../../src/library/embedded/open.js';
import { LOSE_UNSYNCED } from '../../../src/tools/sim/env/mem-crash.js';
import type { MemFs } from '../../../src/tools/sim/env/mem-fs.js';
import { SimClock } from '../../../src/tools/sim/env/sim-clock.js';
import type { SimEnv } from '../../../src/tools/sim/env/sim-env.js';
import { createDbEnv, TINY } from '../../engine/db-fixture.js';
import { drive } from './log-fixture.js';

/** Returns the disks that a kill before each sync of a directory would leave from now on. */
function killsOf({ fs }: SimEnv): MemFs[] {
  const disks: MemFs[] = [];
  fs.onOperation = ({ op }, when) => {
    if (op === 'syncdir' && when === 'before') disks.push(fs.killClone());
  };
  return disks;
}

const envAfter = ({ clock }: SimEnv, disk: MemFs) => createDbEnv(2, disk, { clock: new SimClock(clock.nowMs() + 10) });

it('keeps the change history if an open is killed after a process that wrote nothing', async () => {
  const first = createDbEnv(1);
  const db = await openDb(first, '/db', TINY);
  const after = db.watch().token as string;
  await db.close();
  const second = envAfter(first, first.fs.killClone());
  const disks = killsOf(second);
  await (await openDb(second, '/db', TINY)).close();
  expect(disks).not.toHaveLength(0);
  for (const disk of disks) {
    await using next = await openDb(envAfter(second, disk), '/db', TINY);
    await next.put('a', '1');
    expect((await next.watch({ after }).next()).value).toMatchObject({ type: 'put' });
  }
});

it('makes durable what a killed follower has left, before a checkpoint relies on it', async () => {
  const first = createDbEnv(1);
  const db = await openDb(first, '/db', TINY);
  const disks = killsOf(first);
  const follower = await db.followBackup('/backups');
  await drive(first.clock, follower.checkpoint());
  await db.put('a', '1');
  await drive(first.clock, db.close());
  expect(disks).not.toHaveLength(0);
  const problems: string[] = [];
  for (const disk of disks) {
    const env = envAfter(first, disk);
    const next = await openDb(env, '/db', TINY);
    const at = await drive(env.clock, (await next.followBackup('/backups')).checkpoint());
    const rebooted = envAfter(env, env.fs.crashClone(LOSE_UNSYNCED));
    await restoreWith(rebooted, '/backups', '/restored', { at }, TINY).catch((error: unknown) =>
      problems.push(String(error)),
    );
    await drive(env.clock, next.close());
  }
  expect(problems).toEqual([]);
});
