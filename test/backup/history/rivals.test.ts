/** A restore refuses to choose between histories, its list leads to each of them, and a choice ends the refusal. */

import { describe, expect, it } from 'vitest';
import { FILES_FOLDER } from '../../../src/backup/format.js';
import { describeWith } from '../../../src/backup/list-backups.js';
import { openChains } from '../../../src/backup/log/chain.js';
import { headName } from '../../../src/backup/log/layout.js';
import { removeDirectorySteps } from '../../../src/backup/restore/restore-directory.js';
import { openTarget } from '../../../src/backup/target/target.js';
import { runBlocking } from '../../../src/base/files/sync-steps.js';
import { createFile, overwrite } from '../../support/files.js';
import { DAY_MS, LATEST, Site, TARGET } from './site-fixture.js';

describe('a restore to a time', () => {
  it('is refused if a start with a slow clock has claimed that time again', async () => {
    const site = new Site();
    const beforeMs = await site.run('/db', 'a');
    await site.run('/db', 'mistake');
    site.env.clock.jumpWall(-DAY_MS);
    const { follow, close } = await site.open('/db');
    await follow();
    site.env.clock.jumpWall(DAY_MS);
    await close();
    expect(await site.answers({ at: beforeMs })).toEqual(['refused', 'a', 'a mistake']);
    expect(await site.answers({ at: beforeMs, id: 1 })).toEqual(['a']);
    expect(await site.answers({ at: await site.run('/db', 'z') })).toEqual(['a mistake z']);
  });

  it('is refused after a start with a fast clock', async () => {
    const site = new Site();
    await site.run('/db', 'a');
    site.env.clock.jumpWall(DAY_MS);
    const fastMs = await site.run('/db', 'b');
    await site.backUp('/db');
    site.env.clock.jumpWall(-DAY_MS);
    const rightMs = await site.run('/db', 'mistake');
    expect(await site.answers({ at: rightMs })).toEqual(['refused', 'a', 'a b mistake']);
    expect(await site.answers(LATEST)).toEqual(['a b mistake']);
    // Only the log with the wrong times reaches this far.
    expect(await site.answers({ at: rightMs + 60_000 })).toEqual(['refused', 'a', 'a b mistake']);
    site.env.clock.jumpWall(DAY_MS);
    await site.run('/db');
    expect(await site.answers({ at: fastMs })).toEqual(['refused', 'a b', 'a b mistake']);
  });

  it('does not start from a backup that a slow clock has dated before its writes', async () => {
    const site = new Site();
    const { clock } = site.env;
    const { put, follow, close } = await site.open('/db');
    const checkpoint = await follow();
    clock.jumpWall(2 * DAY_MS);
    await put('a');
    const beforeMs = await checkpoint();
    await put('mistake');
    await checkpoint();
    clock.jumpWall(-DAY_MS);
    await checkpoint();
    await close();
    expect(await site.answers({ at: beforeMs })).toEqual(['refused', 'a', 'a mistake']);
  });

  it('lists the backup alone if it is also a base of the log with the wrong times', async () => {
    const site = new Site();
    const { clock } = site.env;
    const { put, follow, close } = await site.open('/db');
    await put('a');
    const checkpoint = await follow();
    const beforeMs = await checkpoint();
    clock.jumpWall(-DAY_MS);
    await checkpoint();
    await put('mistake');
    await checkpoint();
    clock.jumpWall(DAY_MS);
    await close();
    expect(await site.answers({ at: beforeMs })).toEqual(['refused', 'a mistake', 'a']);
  });

  it('is silent about logs that follow each other', async () => {
    const site = new Site();
    const firstMs = await site.run('/db', 'a');
    await site.restoreForNewChain('/copy');
    const secondMs = await site.run('/copy', 'b');
    expect(await site.answers({ at: firstMs })).toEqual(['a']);
    expect(await site.answers({ at: secondMs })).toEqual(['a b']);
  });
});

describe('the follower of a restored copy', () => {
  const RESTORES = {
    'the latest state': () => LATEST,
    'a full backup': () => ({ id: 2 }),
    'a time': (at: number) => ({ at }),
  };

  it.each(Object.entries(RESTORES))('refuses to begin where the original has gone on: %s', async (_, request) => {
    const site = new Site();
    const timeMs = await site.run('/db', 'a');
    await site.backUp('/db');
    await site.restore(request(timeMs), '/copy');
    await site.run('/db', 'b');
    // The copy passes the sequence number of the original, and follows another target first.
    const { put, follow, close } = await site.open('/copy');
    await follow('/scratch');
    await put('x', 'x', 'x', 'x');
    await close();
    await expect(site.run('/copy')).rejects.toMatchObject({ code: 'NOKV_REFUSED' });
    // The log of the original has not been ended.
    await site.run('/db', 'c');
    expect((await describeWith(site.env, TARGET)).backups).toHaveLength(2);
    expect(await site.answers({})).toEqual(['a b c']);
  });

  it.each(Object.entries(RESTORES))('begins if the original wrote no more: %s', async (_, request) => {
    const site = new Site();
    const timeMs = await site.run('/db', 'a');
    await site.backUp('/db');
    await site.restore(request(timeMs), '/copy');
    await site.run('/db');
    await site.run('/copy', 'y');
    expect(await site.answers({})).toEqual(['a y']);
  });

  it('begins once its own backup has been chosen', async () => {
    const site = new Site();
    await site.run('/db', 'a');
    await site.restore({}, '/copy');
    await site.run('/db', 'b');
    await site.backUp('/copy', 'x');
    expect(await site.answers({})).toEqual(['refused', 'a b', 'a x']);
    await site.restore({ choose: 2 });
    await site.run('/copy', 'y');
    expect(await site.answers({})).toEqual(['a x y']);
  });
});

describe('a return to an earlier state', () => {
  it.each(['a time', 'a full backup'])('needs no choice, also after further restores: %s', async (kind) => {
    const site = new Site();
    const at = await site.run('/db', 'a');
    await site.backUp('/db');
    await site.run('/db', 'mistake');
    await site.backUp('/db', 'unlogged', 'unlogged');
    await site.restore(kind === 'a time' ? { at } : { id: 2 }, '/new');
    // Until the restored database writes to the target, the restore may have been a drill.
    expect(await site.answers({})).toEqual(['a mistake unlogged']);
    await site.run('/new', 'b');
    expect(await site.answers({})).toEqual(['a b']);
    await site.restoreForNewChain('/third');
    await site.run('/third', 'c');
    await site.prune(1);
    expect(await site.answers({})).toEqual(['a b c']);
  });

  it('needs no choice in a target without a log', async () => {
    const site = new Site();
    await site.backUp('/db', 'a');
    await site.backUp('/db', 'mistake', 'mistake');
    await site.restore({ id: 1 }, '/new');
    await site.backUp('/new', 'b');
    expect(await site.answers({})).toEqual(['a b']);
  });

  it('gives up nothing in another target', async () => {
    const site = new Site();
    await site.backUp('/db', 'a');
    await site.restore({ id: 1 }, '/new');
    const { follow, close } = await site.open('/new');
    await follow('/scratch');
    await close();
    expect(site.env.fs.list('/scratch')).not.toContain('choice');
  });
});

describe('the latest state of two histories', () => {
  /** The original logs 'a' and 'b'. A copy of its workdir, which lacks 'b', then logs 'x'. */
  async function forked() {
    const site = new Site();
    await site.run('/db', 'a');
    site.copy('/db', '/copy');
    await site.run('/db', 'b');
    await site.run('/copy', 'x');
    return site;
  }

  it('is refused, with or without the flag, before anything is written', async () => {
    const site = await forked();
    for (const request of [{}, LATEST]) expect(await site.answers(request)).toEqual(['refused', 'a b', 'a x']);
    await expect(site.restore({}, '/new')).rejects.toThrow(/--choose 1.*--choose 2/);
    expect(site.env.fs.stat('/new')).toBeUndefined();
  });

  it.each([
    [1, 'a b'],
    [2, 'a x'],
  ])('is the chosen one from then on: %i', async (choose, keys) => {
    const site = await forked();
    expect(await site.answers({ choose })).toEqual([keys]);
    await site.prune(1, true);
    expect(await site.answers({})).toEqual([keys]);
    await site.restore({}, '/new');
    await site.run('/new', 'z');
    expect(await site.answers({})).toEqual([`${keys} z`]);
  });

  it('is not set back by a repeated choice', async () => {
    const site = await forked();
    await site.restore({ choose: 1 });
    await site.restore({ choose: 1 }, '/new');
    await site.run('/new', 'z');
    await expect(site.restore({ choose: 1 })).rejects.toThrow(/already chosen, and the target has a later state/);
    expect(await site.answers({})).toEqual(['a b z']);
  });

  it('is not chosen by a prune, although both have the same path', async () => {
    const site = new Site();
    await site.run('/db', 'a');
    site.copy('/db', '/saved');
    await site.run('/db', 'b');
    runBlocking(removeDirectorySteps(site.env.fs, '/db'));
    site.copy('/saved', '/db');
    await site.run('/db', 'x');
    expect(await site.prune(1)).toMatchObject({ removed: [], warnings: [expect.stringContaining('--choose')] });
    expect(await site.answers({})).toEqual(['refused', 'a b', 'a x']);
    await site.restore({ choose: 2 });
    expect(await site.prune(1)).toMatchObject({ removed: [1] });
  });

  it('is not chosen by a prune while damage hides the latest state', async () => {
    const site = new Site();
    await site.run('/db', 'a');
    site.copy('/db', '/saved');
    await site.run('/db', 'b');
    runBlocking(removeDirectorySteps(site.env.fs, '/db'));
    site.copy('/saved', '/db');
    await site.run('/db', 'x');
    const target = () => openTarget(site.env, TARGET);
    const head = headName((await openChains(await target())).chains.at(-1)?.id ?? '');
    const intact = site.env.fs.readFile(`${TARGET}/${head}`);
    await (await target()).put(head, Buffer.from('junk'));
    await expect(site.prune(1)).rejects.toMatchObject({
      code: 'NOKV_CORRUPTION',
      message: expect.stringContaining(head),
      hint: expect.stringMatching(/^Nothing was pruned.*--across-databases/),
    });
    await (await target()).put(head, intact);
    expect(await site.answers({})).toEqual(['refused', 'a b', 'a x']);
    await (await target()).put(head, Buffer.from('junk'));
    expect((await site.prune(1, true)).removed).toEqual([1]);
  });

  it('is refused again if the history that was given up goes on', async () => {
    const site = await forked();
    await site.restore({ choose: 1 });
    await site.run('/copy');
    expect(await site.answers({})).toEqual(['a b']);
    await site.run('/copy', 'y');
    expect(await site.answers({})).toEqual(['refused', 'a b', 'a x y']);
  });

  it('is not chosen by a stale choice once the history that was given up has gone on', async () => {
    const site = await forked();
    await site.restore({ choose: 1 });
    await site.run('/copy', 'y');
    await expect(site.restore({ choose: 1 })).rejects.toThrow(/already chosen, and the target has a later state/);
    await expect(site.restore({})).rejects.toThrow(/\(--id 1 --at latest\).*\(--choose 2\)/);
    await site.restore({ id: 1, at: 'latest' }, '/new');
    await site.run('/new', 'z');
    expect(await site.answers({})).toEqual(['a b z']);
  });

  it('is not chosen by a restore that is refused', async () => {
    const site = await forked();
    await expect(site.restore({ choose: 1 }, '/copy')).rejects.toThrow('it is not empty');
    expect(await site.answers({})).toEqual(['refused', 'a b', 'a x']);
  });

  it('is chosen by a restore that finds its state in place', async () => {
    const site = await forked();
    await site.restore({ id: 1, at: 'latest' }, '/new');
    await site.restore({ choose: 1 }, '/new');
    expect(await site.answers({})).toEqual(['a b']);
  });

  it('keeps an intact backup in a prune if the chosen one is corrupt', async () => {
    const site = new Site();
    await site.backUp('/db', 'a');
    site.copy('/db', '/saved');
    const files = `${TARGET}/${FILES_FOLDER}`;
    const ofFirst = site.env.fs.list(files);
    await site.backUp('/db', 'b', 'c');
    const ofChosen = site.env.fs.list(files).filter((name) => !ofFirst.includes(name));
    runBlocking(removeDirectorySteps(site.env.fs, '/db'));
    site.copy('/saved', '/db');
    await site.backUp('/db', 'x');
    await site.restore({ choose: 2 });
    for (const name of ofChosen) overwrite(site.env.fs, files + name, 0, Buffer.from('junk'));
    expect(await site.prune(1)).toMatchObject({ removed: [], damaged: [2] });
    expect(await site.answers({ id: 1 })).toEqual(['a']);
  });

  it('is refused again if the choice is corrupt', async () => {
    const site = await forked();
    await site.restore({ choose: 1 });
    await (await openTarget(site.env, TARGET)).put('choice', Buffer.from('junk'));
    expect(await site.answers({})).toEqual(['refused', 'a b', 'a x']);
  });

  it('is chosen by a database that was restored from one of them by its id', async () => {
    const site = await forked();
    await site.restore({ id: 1, at: 'latest' }, '/new');
    await site.run('/new', 'z');
    expect(await site.answers({})).toEqual(['a b z']);
  });

  it.each([{ choose: 0 }, { choose: 1, id: 1 }, { choose: 1, at: 5 }, { choose: 9 }])(
    'is not chosen by %j',
    async (request) => {
      const site = await forked();
      await expect(site.restore(request)).rejects.toThrow(/choose (must|cannot)|no backup 9/);
      expect(site.env.fs.list(TARGET)).not.toContain('choice');
    },
  );

  it.each([
    [[], ['a b c']],
    [['drill'], ['refused', 'a drill', 'a b c']],
  ])('counts only the writes of a drill once the original is back: %j', async (keys, answers) => {
    const site = new Site();
    await site.run('/db', 'a');
    site.copy('/db', '/copy');
    await site.run('/db', 'b');
    await site.run('/copy', ...keys);
    await site.run('/db', 'c');
    expect(await site.answers({})).toEqual(answers);
  });

  it('is refused if a prune has removed the log of the copy', async () => {
    const site = new Site();
    await site.run('/db', 'a');
    site.copy('/db', '/copy');
    runBlocking(removeDirectorySteps(site.env.fs, '/db'));
    await site.restoreForNewChain('/db');
    await site.run('/db', 'b');
    await site.prune(1);
    const { put, close } = await site.open('/copy');
    await put('x', 'x', 'x', 'x');
    await close();
    await site.run('/copy');
    expect(await site.answers({})).toEqual(['refused', 'a b', 'a x']);
  });

  it('is refused for a backup with unlogged rows, also once it has been overtaken', async () => {
    const site = new Site();
    await site.run('/db', 'a');
    await site.restore({}, '/copy');
    await site.backUp('/db', 'b', 'b', 'b');
    await site.run('/copy', 'x', 'x', 'x', 'x');
    expect(await site.answers({})).toEqual(['refused', 'a b', 'a x']);
  });

  it('is refused if the log of the original was unreadable when the copy began', async () => {
    const site = new Site();
    await site.run('/db', 'a');
    site.copy('/db', '/copy');
    await site.run('/db', 'b');
    await site.run('/empty');
    const { follow, close } = await site.open('/copy');
    const path = site.env.fs.list(`${TARGET}/log`).find((name) => /^000001-\w+$/.test(name));
    site.env.fs.injectFault({ op: 'open', path: `${path}/head`, errno: 'EACCES' });
    await follow();
    await close();
    const { chains } = await openChains(await openTarget(site.env, TARGET));
    expect(chains.at(-1)?.origin).toMatchObject({ lacks: undefined });
    expect(await site.answers({})).toEqual(['refused', 'a b', 'a']);
  });

  it('is refused if the copy has no note of its origin', async () => {
    const site = new Site();
    await site.run('/db', 'a');
    await site.restore(LATEST, '/copy');
    site.env.fs.remove('/copy/changes/origin.json');
    await site.run('/db', 'b', 'b', 'b');
    await site.run('/copy');
    expect(await site.answers({})).toEqual(['refused', 'a b', 'a']);
  });

  it.each([
    [1000, ['a c']],
    [600_000, ['refused', 'a b lost', 'a c']],
  ])('accepts that a running workdir has lost its last seconds: %i ms', async (lostMs, answers) => {
    const site = new Site();
    const { put, follow } = await site.open('/db');
    const checkpoint = await follow();
    await put('a');
    await checkpoint();
    site.copy('/db', '/disk');
    await put('b');
    await checkpoint();
    site.env.clock.jumpWall(lostMs);
    await put('lost');
    await checkpoint();
    runBlocking(removeDirectorySteps(site.nextProcess().fs, '/db'));
    site.copy('/disk', '/db');
    await site.run('/db', 'c');
    expect(await site.answers({})).toEqual(answers);
  });
});

describe('the latest state is silent', () => {
  it('after crashes in the millisecond of a write, and restores on a new disk each time', async () => {
    const site = new Site();
    for (const keys of ['0', '0 1', '0 1 2']) {
      const { db, put, follow } = await site.open('/db');
      await follow();
      await put(keys.slice(-1));
      // Every poll of the follower now finds a write in its own millisecond.
      const { clock } = site.env;
      for (let i = 0; i < 1500; i++) {
        clock.advance(1);
        await db.put('0', '1');
        await clock.run(0);
      }
      runBlocking(removeDirectorySteps(site.nextProcess().fs, '/db'));
      expect(await site.restore(LATEST, '/db')).toEqual({ keys, warning: undefined });
    }
  });

  it('if the first backups of a log are taken before the follower has looked for one', async () => {
    const site = new Site();
    const { db, put, follow, close } = await site.open('/db');
    await follow();
    for (const key of ['a', 'b']) {
      await put(key);
      await db.backup(TARGET);
    }
    await close();
    const { fs } = site.env;
    const chain = fs.list(`${TARGET}/log`).find((name) => !name.includes('.'));
    fs.rename(`${TARGET}/log/${chain}/base-1`, `${TARGET}/log/${chain}/base-3`);
    expect(await site.answers(LATEST)).toEqual(['a b']);
  });

  it('after a gap in the log of the same workdir', async () => {
    const site = new Site();
    await site.run('/db', 'a');
    site.env.clock.jumpWall(30 * DAY_MS);
    const { db, put, close } = await site.open('/db');
    await put('b');
    await db.flush();
    await close();
    await site.run('/db', 'c');
    expect((await describeWith(site.env, TARGET)).backups).toHaveLength(2);
    expect(await site.answers(LATEST)).toEqual(['a b c']);
  });
});

describe('a restore without flags', () => {
  it('takes the end of the log, or a later full backup', async () => {
    const site = new Site();
    await site.run('/db', 'a');
    expect(await site.answers({})).toEqual(['a']);
    expect(await site.answers({ id: 1 })).toEqual(['']);
    await site.backUp('/db', 'b');
    expect(await site.answers({})).toEqual(['a b']);
    await site.restore({}, '/new');
    await site.run('/new', 'c');
    expect(await site.answers({})).toEqual(['a b c']);
  });

  it.each([[[]], [['x', 'x', 'x']]])('refuses the backup of a copy that lacks an earlier one: %j', async (keys) => {
    const site = new Site();
    await site.backUp('/db', 'a');
    await site.restore({}, '/copy');
    await site.backUp('/db', 'b');
    await site.backUp('/copy', ...keys);
    expect(await site.answers({})).toEqual(['refused', 'a b', keys.length === 0 ? 'a' : 'a x']);
  });

  it('is silent if a prune has left only the chunk that ends just after the backup', async () => {
    const site = new Site();
    const { db, put, follow, close } = await site.open('/db');
    await follow();
    await put('a');
    await db.backup(TARGET);
    await site.env.clock.run(2);
    await close();
    await site.prune(1);
    expect(await site.restore({}, '/copy')).toEqual({ keys: 'a', warning: undefined });
    await site.run('/copy', 'b');
    expect(await site.answers(LATEST)).toEqual(['a b']);
  });

  it('refuses a corrupt log, which does not prevent the restore of a backup by its id', async () => {
    const site = new Site();
    await site.run('/db', 'a');
    const { fs } = site.env;
    const name = `${TARGET}/log/${fs.list(`${TARGET}/log`).find((one) => one.endsWith('.chain'))}`;
    fs.remove(name);
    createFile(fs, name, Buffer.from('junk'));
    await expect(site.restore({})).rejects.toMatchObject({ code: 'NOKV_CORRUPTION' });
    expect(await site.answers({ id: 1 })).toEqual(['']);
  });
});

describe('the latest state of a target without a log', () => {
  it('is the newest full backup', async () => {
    const site = new Site();
    await expect(site.restore(LATEST)).rejects.toMatchObject({ code: 'NOKV_NOT_FOUND' });
    await site.backUp('/db', 'a');
    await site.backUp('/db', 'b');
    expect(await site.answers(LATEST)).toEqual(['a b']);
  });

  it('is refused with ids, times and sizes if there are several databases', async () => {
    const site = new Site();
    await site.backUp('/db', 'a');
    await site.backUp('/other');
    await expect(site.restore(LATEST)).rejects.toMatchObject({
      code: 'NOKV_INVALID',
      message: expect.stringMatching(/backup 1 of \S+Z, \d+ B, .*; backup 2 of \S+Z, 0 B/) as string,
    });
  });
});

describe('the latest state of several sources', () => {
  async function afterEmptyStart(...keys: string[]) {
    const site = new Site();
    await site.run('/db', 'a');
    await site.run('/empty', ...keys);
    return site;
  }

  it('is refused if the newest source came later', async () => {
    expect(await (await afterEmptyStart()).answers({})).toEqual(['refused', 'a', '']);
  });

  it('is that of the real database once it is back, if the other one has no rows', async () => {
    const site = await afterEmptyStart();
    await site.run('/db', 'b');
    expect(await site.answers({})).toEqual(['a b']);
    await site.prune(1);
    expect(site.env.fs.list(`${TARGET}/log`).join()).not.toContain('000001-');
    await site.run('/empty');
    expect(await site.answers({})).toEqual(['refused', 'a b', '']);
  });

  it('needs a choice if the other one has rows', async () => {
    const site = await afterEmptyStart('x');
    await site.run('/db', 'b');
    expect(await site.answers({})).toEqual(['refused', 'x', 'a b']);
    await site.restore({ choose: 3 });
    await site.run('/db', 'c');
    expect(await site.answers({})).toEqual(['a b c']);
  });

  it('is refused for the older backups of another database that had no log', async () => {
    const site = new Site();
    await site.backUp('/db', 'a');
    site.env.clock.jumpWall(DAY_MS);
    await site.run('/empty');
    expect(await site.answers({})).toEqual(['refused', 'a', '']);
  });
});

describe('a full backup of a workdir that has lost the end of its log', () => {
  async function answersAfter(...keys: string[]) {
    const site = new Site();
    const { put, follow } = await site.open('/db');
    const checkpoint = await follow();
    await put('a');
    site.copy('/db', '/taken-back');
    await put('b', 'c');
    await checkpoint();
    await site.backUp('/taken-back', ...keys);
    return site.answers({});
  }

  it('is a rival of that log', async () => {
    expect(await answersAfter('x')).toEqual(['refused', 'a b c', 'a x']);
  });

  it('is not passed over if it has reached the sequence number of the log again', async () => {
    expect(await answersAfter('x', 'y')).toContain('a x y');
  });
});
