/** A gateway serves during an outage only of a backup target that has worked for its workdir. */

import { expect, it } from 'vitest';
import { notedDatabase, OriginNote } from '../../../src/backup/history/origin.js';
import { restoreWith } from '../../../src/backup/restore/restore-workdir.js';
import { openDatabaseStore } from '../../../src/server/redis/redis-store.js';
import { MemFs } from '../../../src/tools/sim/env/mem-fs.js';
import { SMALL } from '../../crash/simulation.js';
import { BACKUPS, envOn, openOn } from '../backup-fixture.js';
import { drive } from './log-fixture.js';

let seed = 1;

/** Starts a gateway's store on what a killed process has left. Files whose path contains `full` cannot be created. */
function start(disk: MemFs, { workdir = '/db', target = BACKUPS, full = '', startSignal = undefined as Signal } = {}) {
  const env = envOn(disk.killClone(), ++seed);
  if (full !== '') env.fs.injectFault({ op: 'create', path: full, errno: 'ENOSPC', times: Infinity });
  return { env, started: drive(env.clock, openDatabaseStore(env, workdir, SMALL, { target, startSignal })) };
}

type Signal = AbortSignal | undefined;

async function diskWithRow(): Promise<MemFs> {
  const { db, env } = await openOn();
  await db.put('a', '1');
  await db.close();
  return env.fs;
}

it('exits at every start while a new target accepts no write', async () => {
  let disk = await diskWithRow();
  for (let i = 0; i < 2; i++) {
    const { env, started } = start(disk, { full: BACKUPS });
    await expect(started).rejects.toMatchObject({ code: 'NOKV_NO_SPACE' });
    disk = env.fs;
  }
});

it('waits for the first checkpoint if it is empty, and exits at every start while there can be none', async () => {
  let disk = new MemFs();
  for (let i = 0; i < 2; i++) {
    const { env, started } = start(disk, { full: '.backup' });
    await expect(started).rejects.toMatchObject({ code: 'NOKV_NO_SPACE' });
    disk = env.fs;
  }
  const { env, started } = start(disk);
  expect((await started).stats()).toMatchObject({ backup_log: { checkpoint_ms: expect.any(Number) as number } });
  expect(env.fs.list(BACKUPS)).toContain('000001.backup');
});

it('does not wait for the full backup if it has rows', async () => {
  const { env, started } = start(await diskWithRow(), { full: '.backup' });
  expect(await (await started).keyCount()).toBe(1);
  expect(env.fs.list(BACKUPS)).not.toContain('000001.backup');
});

it('serves during an outage of each target that it has followed, and of no other', async () => {
  let disk = new MemFs();
  for (const target of ['/first', '/second']) {
    const { env, started } = start(disk, { target });
    await started;
    disk = env.fs;
  }
  for (const target of ['/first', '/second']) {
    expect(await (await start(disk, { target, full: target }).started).keyCount()).toBe(0);
  }
  await expect(start(disk, { target: '/third', full: '/third' }).started).rejects.toThrow('/third');
});

it('serves during an outage of the target from which it was restored', async () => {
  const { db, env } = await openOn(await diskWithRow(), 2);
  await db.backup(BACKUPS);
  await restoreWith(env, BACKUPS, '/restored');
  expect(await (await start(env.fs, { workdir: '/restored', full: BACKUPS }).started).keyCount()).toBe(1);
});

it('takes the target of a workdir that 0.10.0 has followed for its own, until one accepts a write', async () => {
  const first = start(await diskWithRow());
  await first.started;
  const disk = first.env.fs.killClone();
  const note = new OriginNote(disk, '/db', notedDatabase(disk, '/db') ?? '');
  await note.write({ ancestors: [], forkPoint: note.read()?.forkPoint });

  const down = start(disk, { full: BACKUPS });
  expect(await (await down.started).keyCount()).toBe(1);
  const up = start(down.env.fs);
  await up.started;
  expect(await (await start(up.env.fs, { full: BACKUPS }).started).keyCount()).toBe(1);
  await expect(start(up.env.fs, { target: '/other', full: '/other' }).started).rejects.toThrow('/other');
});

it('stops waiting for a new target at a signal', async () => {
  const abort = new AbortController();
  const { env, started } = start(new MemFs(), { startSignal: abort.signal });
  env.fs.onOperation = ({ path }) => {
    if (path.includes('.backup')) abort.abort(new Error('interrupted'));
  };
  await expect(started).rejects.toThrow('interrupted');
});
