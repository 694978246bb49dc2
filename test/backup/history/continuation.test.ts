/**
 * A database that was restored to the end of a log continues that log. After any other restore, its first backup reads
 * no shared file.
 */

import { describe, expect, it } from 'vitest';
import { notedDatabase, OriginNote } from '../../../src/backup/history/origin.js';
import { describeWith } from '../../../src/backup/list-backups.js';
import { chainIds } from '../../../src/backup/log/chain.js';
import { decodeChunk, encodeChunk } from '../../../src/backup/log/chunk.js';
import { headName } from '../../../src/backup/log/layout.js';
import { removeDirectorySteps } from '../../../src/backup/restore/restore-directory.js';
import { type RestoreOptions, restoreWith } from '../../../src/backup/restore/restore-workdir.js';
import { openTarget } from '../../../src/backup/target/target.js';
import { verifyWith } from '../../../src/backup/verify-backups.js';
import { SYSTEM_FAMILY } from '../../../src/base/arguments/families.js';
import { runBlocking } from '../../../src/base/files/sync-steps.js';
import { openDb } from '../../../src/library/embedded/open.js';
import { text, TINY } from '../../engine/db-fixture.js';
import { createFile } from '../../support/files.js';
import { drive } from '../log/log-fixture.js';
import { DAY_MS, LATEST, Site, TARGET } from './site-fixture.js';

/** Loses the disk of /db, and restores it. */
async function redeploy(site: Site, options: RestoreOptions = LATEST) {
  runBlocking(removeDirectorySteps(site.nextProcess().fs, '/db'));
  return site.restore(options, '/db');
}

/**
 * Lets a restored copy follow the target at the same path, as on another machine. Afterwards /db is the original again.
 */
async function runCopyElsewhere(site: Site, key: string): Promise<void> {
  site.nextProcess();
  site.copy('/db', '/original');
  await redeploy(site);
  await site.run('/db', key);
  runBlocking(removeDirectorySteps(site.nextProcess().fs, '/db'));
  site.copy('/original', '/db');
}

async function countsOf(site: Site): Promise<{ chains: number; backups: number }> {
  const chains = await chainIds(await openTarget(site.env, TARGET), undefined);
  return { chains: chains.length, backups: (await describeWith(site.env, TARGET)).backups.length };
}

/** Takes a full backup of /db, and returns whether the log turns each full backup into the next one. */
async function replays(site: Site): Promise<boolean[] | undefined> {
  const { db, follow, close } = await site.open('/db');
  await follow();
  await db.backup(TARGET);
  await close();
  const report = await verifyWith(site.nextProcess(), TARGET, { replay: true, tempDirectory: '/' });
  return report.replay?.stretches.map(({ isEqual }) => isEqual);
}

/** Kills a program whose last chunk has the writes of `write`, which are later than the last checkpoint. */
async function killWhileBusy(site: Site, write: (db: Awaited<ReturnType<typeof openDb>>) => Promise<unknown>) {
  const { db, put, follow } = await site.open('/db');
  const checkpoint = await follow();
  await db.put('changed', 'old', { ttlMs: DAY_MS });
  await put('deleted');
  await checkpoint();
  const { clock } = site.env;
  const chunks = (): number => site.env.fs.paths().filter((one) => one.endsWith('.chunk')).length;
  const before = chunks();
  // The follower's next poll is due in the millisecond of the writes.
  clock.advance(5000);
  await write(db);
  while (chunks() === before) await clock.run(0);
}

function replaceFile({ env }: Site, path: string, bytes: Uint8Array): void {
  env.fs.remove(path);
  createFile(env.fs, path, bytes);
}

function corruptFiles(site: Site, intact: readonly string[] = []): void {
  const { fs } = site.env;
  for (const name of fs.list(`${TARGET}/files`).filter((one) => !intact.includes(one))) {
    const path = `${TARGET}/files/${name}`;
    const bytes = fs.readFile(path).map((byte, i) => (i === 10 ? byte ^ 1 : byte));
    replaceFile(site, path, bytes);
  }
}

/**
 * Kills the program of /db, and removes from its note and from the head of its chain what release 0.9.0 does not write.
 */
async function asOfEarlierRelease(site: Site): Promise<void> {
  const { fs } = site.nextProcess();
  const [chain = ''] = await chainIds(await openTarget(site.env, TARGET), undefined);
  const note = new OriginNote(fs, '/db', notedDatabase(fs, '/db') ?? '');
  await note.write({ ancestors: [], forkPoint: { kind: 'following', chain } });
  const path = `${TARGET}/${headName(chain)}`;
  const { header } = decodeChunk(fs.readFile(path), path);
  replaceFile(site, path, encodeChunk({ ...header, notesRun: undefined }, new Uint8Array(0)).bytes);
}

describe('a database that was restored to the end of the log', () => {
  it('continues that log through several deployments, without a full backup', async () => {
    const site = new Site();
    const times = [await site.run('/db', 'a')];
    for (const key of ['b', 'c', 'd']) {
      expect((await redeploy(site)).warning).toBeUndefined();
      times.push(await site.run('/db', key));
      await site.prune(1);
    }
    expect(await countsOf(site)).toEqual({ chains: 1, backups: 1 });
    const answers = [];
    for (const at of times) answers.push(...(await site.answers({ at })));
    expect(answers).toEqual(['a', 'a b', 'a b c', 'a b c d']);
    expect(await replays(site)).toEqual([true]);
  });

  it('logs the writes that it takes before it follows', async () => {
    const site = new Site();
    await site.run('/db', 'a');
    await redeploy(site);
    const { db, put, close } = await site.open('/db');
    await put('early');
    await db.flush();
    await close();
    await site.run('/db', 'late');
    expect(await site.answers(LATEST)).toEqual(['a early late']);
    expect(await countsOf(site)).toEqual({ chains: 1, backups: 1 });
  });

  it('goes on after the sequence numbers of unlogged writes', async () => {
    const site = new Site();
    const { db, put, follow, close } = await site.open('/db');
    await follow();
    for (let i = 0; i < 20; i++) await db.put('unlogged', '1', { columnFamily: SYSTEM_FAMILY });
    await put('a');
    await close();
    await redeploy(site);
    await site.run('/db', 'b');
    expect(await site.answers(LATEST)).toEqual(['a b']);
    expect(await countsOf(site)).toEqual({ chains: 1, backups: 1 });
  });

  it('claims no state for the time in which the original may have had more writes', async () => {
    const site = new Site();
    const { put, follow } = await site.open('/db');
    await follow();
    await put('lost');
    const at = site.env.clock.nowMs();
    await redeploy(site);
    await site.run('/db', 'b');
    await expect(site.restore({ at })).rejects.toMatchObject({ code: 'NOKV_NOT_FOUND' });
    expect(await site.answers(LATEST)).toEqual(['b']);
  });

  it('undoes the logged writes after the last checkpoint, which it never had', async () => {
    const site = new Site();
    await killWhileBusy(site, (db) =>
      db.batch([
        { type: 'put', key: 'added', value: 'new' },
        { type: 'put', key: 'changed', value: 'new' },
        { type: 'del', key: 'deleted' },
      ]),
    );
    expect((await redeploy(site)).keys).toBe('changed deleted');
    await site.run('/db', 'later');
    expect(await countsOf(site)).toEqual({ chains: 1, backups: 1 });
    expect(await redeploy(site)).toEqual({ keys: 'changed deleted later', warning: undefined });
    {
      await using db = await openDb(site.nextProcess(), '/db', { ...TINY, readOnly: true });
      expect(Array.from(db.scan(), ({ value }) => text(value))).toEqual(['old', '1', '1']);
    }
    expect(await replays(site)).toEqual([true]);
  });

  it('is a rival if the killed original comes back with higher sequence numbers', async () => {
    const site = new Site();
    const { put, follow } = await site.open('/db');
    await follow();
    await put('a', 'a', 'a', 'a', 'a');
    await runCopyElsewhere(site, 'x');
    await site.run('/db');
    expect(await site.answers(LATEST)).toEqual(['refused', 'x', 'a']);
  });

  it.each(['closed', 'killed'])(
    'is a rival of a full backup of the %s original, which has written more',
    async (end) => {
      const site = new Site();
      const { put, follow, close } = await site.open('/db');
      const checkpoint = await follow();
      await put('a');
      await checkpoint();
      if (end === 'closed') await close();
      await runCopyElsewhere(site, 'x');
      await site.backUp('/db', ...Array<string>(9).fill('b'));
      expect(await site.answers({})).toEqual(['refused', 'a x', 'a b']);
      await redeploy(site, { id: 2 });
      await site.run('/db', 'c');
      expect(await site.answers(LATEST)).toEqual(['a b c']);
    },
  );

  it('begins a new chain at another path, so that the backups of the old path do not keep its log', async () => {
    const site = new Site();
    await site.run('/db', 'a');
    await site.restore(LATEST, '/moved');
    await site.run('/moved', 'b');
    expect(await countsOf(site)).toEqual({ chains: 2, backups: 2 });
    expect(await site.answers(LATEST)).toEqual(['a b']);
  });

  it('is refused by no later restore if its own restore was interrupted', async () => {
    const site = new Site();
    await site.run('/db', 'a');
    const env = site.nextProcess();
    env.fs.injectFault({ op: 'rename', path: 'restoring.tmp/CURRENT', nth: 2, errno: 'EIO' });
    await expect(restoreWith(env, TARGET, '/copy', LATEST, TINY)).rejects.toMatchObject({
      code: 'NOKV_IO',
    });
    expect((await site.restore(LATEST, '/copy')).keys).toBe('a');
  });
});

describe('a restored database begins a new log', () => {
  it('if a range was deleted after the last checkpoint', async () => {
    const site = new Site();
    await killWhileBusy(site, (db) => db.clear({ gte: 'c', lt: 'e' }));
    await redeploy(site);
    await site.run('/db', 'later');
    expect(await countsOf(site)).toEqual({ chains: 2, backups: 2 });
    expect(await site.answers(LATEST)).toEqual(['changed deleted later']);
  });

  it('if release 0.9.0 has written the end of the log, so that a refusal follows if the killed original comes back', async () => {
    const site = new Site();
    const { put, follow } = await site.open('/db');
    await follow();
    await put('a', 'a', 'a', 'a', 'a');
    await asOfEarlierRelease(site);
    await runCopyElsewhere(site, 'x');
    await site.run('/db');
    expect(await site.answers(LATEST)).toEqual(['refused', 'x', 'a']);
  });

  it('if its restore has avoided the newest full backup, which is corrupt', async () => {
    const site = new Site();
    await site.run('/db', 'a');
    const intact = site.env.fs.list(`${TARGET}/files`);
    const { db, put, follow, close } = await site.open('/db');
    await follow();
    await put('b');
    await db.backup(TARGET, { link: false });
    await close();
    corruptFiles(site, intact);
    await redeploy(site, { id: 1, ...LATEST });
    await site.run('/db', 'c');
    expect((await site.restore(LATEST)).keys).toBe('a b c');
  });

  it('whose base shares no corrupt file that the restore has not read', async () => {
    const site = new Site();
    const first = await site.open('/db');
    await first.db.put('large', 'v'.repeat(5000));
    await first.follow();
    await first.close();
    // Backup 1 has the open value-log segment as a piece, and backup 2 has the same bytes as a sealed file.
    const intact = site.env.fs.list(`${TARGET}/files`);
    const second = await site.open('/db');
    await second.follow();
    await second.db.backup(TARGET);
    await second.close();
    expect(site.env.fs.list(`${TARGET}/files`).filter((name) => !intact.includes(name))).toEqual([
      expect.stringMatching(/\.vlog$/),
    ]);
    corruptFiles(site, intact);
    await redeploy(site, { id: 1, ...LATEST });
    await site.run('/db', 'c');
    expect((await site.restore(LATEST)).keys).toBe('c large');
  });

  it.each<RestoreOptions>([LATEST, { id: 1 }])(
    'if it was restored from a mirror of the target, whose own files are corrupt: %o',
    async (options) => {
      const site = new Site();
      const { put, follow, close } = await site.open('/db');
      await put('a');
      await follow();
      await close();
      site.copy(TARGET, '/mirror');
      corruptFiles(site);
      runBlocking(removeDirectorySteps(site.nextProcess().fs, '/db'));
      await restoreWith(site.nextProcess(), '/mirror', '/db', options, TINY);
      await site.run('/db', 'b');
      expect((await site.restore(LATEST)).keys).toBe('a b');
    },
  );

  it('unless another copy has continued the log first', async () => {
    const site = new Site();
    await site.run('/db', 'a');
    await redeploy(site);
    await runCopyElsewhere(site, 'x');
    await expect(site.run('/db', 'y')).rejects.toMatchObject({ code: 'NOKV_REFUSED' });
    expect(await site.answers(LATEST)).toEqual(['a x']);
  });

  it.each<[string, boolean, (timeMs: number) => RestoreOptions]>([
    ['an earlier time', false, (at) => ({ at })],
    ['a full backup alone', false, () => ({ id: 1 })],
    ['a gap without a restore', true, () => ({})],
  ])('after %s, and reads the shared files again: %s', async (_, isRead, optionsAt) => {
    const site = new Site();
    const first = await site.open('/db');
    await first.put('a');
    const timeMs = await (await first.follow())();
    await first.put('b');
    await first.close();
    if (isRead) site.env.clock.jumpWall(30 * DAY_MS);
    else await redeploy(site, optionsAt(timeMs));
    const { db, put, close } = await site.open('/db');
    await put('c');
    await db.flush();
    const { fs, clock } = site.env;
    const [shared] = fs.list(`${TARGET}/files`);
    const fault = fs.injectFault({ op: 'read', path: `${TARGET}/files/${shared}`, errno: 'EIO' });
    await drive(clock, (await db.followBackup(TARGET, { link: false })).checkpoint());
    fault.cancel();
    await close();
    expect([fault.hits > 0, (await countsOf(site)).chains]).toEqual([isRead, 2]);
    expect((await site.restore(LATEST)).keys).toBe(isRead ? 'a b c' : 'a c');
  });
});
