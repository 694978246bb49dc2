/**
 * A restore names every other plausible answer that the target offers, its advice leads to that answer, and it is
 * silent otherwise.
 */

import { describe, expect, it } from 'vitest';
import { describeWith } from '../../../src/backup/list-backups.js';
import { encodeChain, openChains } from '../../../src/backup/log/chain.js';
import { chainName } from '../../../src/backup/log/layout.js';
import { removeDirectorySteps } from '../../../src/backup/restore/restore-directory.js';
import { openTarget } from '../../../src/backup/target/target.js';
import { runBlocking } from '../../../src/base/files/sync-steps.js';
import { createFile } from '../../support/files.js';
import { DAY_MS, LATEST, Site, TARGET } from './site-fixture.js';

describe('a restore to a time', () => {
  it('names the earlier log if a start with a slow clock has claimed that time again', async () => {
    const site = new Site();
    const beforeMs = await site.run('/db', 'a');
    await site.run('/db', 'mistake');
    site.env.clock.jumpWall(-DAY_MS);
    const { follow, close } = await site.open('/db');
    await follow();
    site.env.clock.jumpWall(DAY_MS);
    await close();
    expect(await site.answers({ at: beforeMs })).toEqual(['a mistake', 'a']);
    expect(await site.answers({ at: beforeMs, id: 1 })).toEqual(['a']);
    expect(await site.answers({ at: await site.run('/db', 'z') })).toEqual(['a mistake z']);
  });

  it('names the other log after a start with a fast clock', async () => {
    const site = new Site();
    await site.run('/db', 'a');
    site.env.clock.jumpWall(DAY_MS);
    const fastMs = await site.run('/db', 'b');
    await site.backUp('/db');
    site.env.clock.jumpWall(-DAY_MS);
    const rightMs = await site.run('/db', 'mistake');
    expect(await site.answers({ at: rightMs })).toEqual(['a b mistake', 'a']);
    expect(await site.answers(LATEST)).toEqual(['a b mistake']);
    // Only the log with the wrong times reaches this far.
    expect(await site.answers({ at: rightMs + 60_000 })).toEqual(['a', 'a b mistake']);
    site.env.clock.jumpWall(DAY_MS);
    await site.run('/db');
    expect(await site.answers({ at: fastMs })).toEqual(['a b mistake', 'a b']);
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
    expect(await site.answers({ at: beforeMs })).toEqual(['a', 'a mistake']);
  });

  it('advises the backup alone if it is also a base of the log with the wrong times', async () => {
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
    expect(await site.answers({ at: beforeMs })).toEqual(['a mistake', 'a']);
    expect(await site.answers({ at: beforeMs, id: 1 })).toEqual(['a mistake', 'a']);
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

describe('the latest state of a copy', () => {
  const COPIES = {
    'the end of the log': (site: Site) => site.restore(LATEST, '/copy'),
    'a full backup': (site: Site) => site.restore({}, '/copy'),
    'the closed workdir': (site: Site) => site.copy('/db', '/copy'),
  };

  it.each(Object.entries(COPIES))('names the later writes of the original: %s', async (_, copy) => {
    const site = new Site();
    await site.run('/db', 'a');
    await site.backUp('/db');
    await copy(site);
    await site.run('/db', 'b');
    // The copy passes the sequence number of the original before it follows.
    const { put, close } = await site.open('/copy');
    await put('x', 'x', 'x', 'x');
    await close();
    await site.run('/copy', 'y');
    expect(await site.answers(LATEST)).toEqual(['a x y', 'a b']);
    expect(await site.answers({ at: 'latest', id: 1 })).toEqual(['a b', 'a x', 'a x y']);
    // A further restore inherits the omission.
    await site.restoreForNewChain('/third');
    await site.run('/third', 'z');
    expect(await site.answers(LATEST)).toEqual(['a x y z', 'a b']);
    runBlocking(removeDirectorySteps(site.env.fs, '/third'));
    await site.restoreForNewChain('/third');
    await site.run('/third');
    runBlocking(removeDirectorySteps(site.env.fs, '/copy'));
    await site.restoreForNewChain('/copy');
    await site.run('/copy');
    // This removes the log of the copy that has left the original.
    await site.prune(1);
    expect(site.env.fs.list(`${TARGET}/log`).join()).not.toContain('000002-');
    expect(await site.answers(LATEST)).toEqual(['a x y z', 'a b']);
    await site.prune(1, true);
    expect(await site.answers(LATEST)).toEqual(['a x y z']);
  });

  it.each(Object.entries(COPIES))('is silent if the original wrote no more: %s', async (_, copy) => {
    const site = new Site();
    await site.run('/db', 'a');
    await site.backUp('/db');
    await copy(site);
    await site.run('/db');
    await site.run('/copy', 'y');
    expect(await site.answers(LATEST)).toEqual(['a y']);
  });

  it('names the writes of the original if the copy has followed another target first', async () => {
    const site = new Site();
    await site.run('/db', 'a');
    await site.restore(LATEST, '/copy');
    await site.run('/db', 'b');
    const { put, follow, close } = await site.open('/copy');
    await follow('/scratch');
    await put('x', 'x', 'x');
    await close();
    await site.run('/copy');
    expect(await site.answers(LATEST)).toEqual(['a x', 'a b']);
  });

  it('names the writes of the original if a prune has removed the log of the copy', async () => {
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
    expect(await site.answers(LATEST)).toEqual(['a x', 'a b']);
  });

  it('names a backup with unlogged rows, also once it has been overtaken', async () => {
    const site = new Site();
    const timeMs = await site.run('/db', 'a');
    await site.backUp('/db', 'b', 'b', 'b');
    await site.restore({ at: timeMs }, '/copy');
    await site.run('/copy', 'x', 'x', 'x', 'x');
    expect(await site.answers(LATEST)).toEqual(['a x', 'a b']);
  });

  it('names the writes of the original if its log was unreadable when the copy began', async () => {
    const site = new Site();
    await site.run('/db', 'a');
    await site.restore(LATEST, '/copy');
    await site.run('/db', 'b');
    await site.run('/empty');
    const { follow, close } = await site.open('/copy');
    const path = site.env.fs.list(`${TARGET}/log`).find((name) => /^000001-\w+$/.test(name));
    site.env.fs.injectFault({ op: 'open', path: `${path}/head`, errno: 'EACCES' });
    await follow();
    await close();
    const { chains } = await openChains(await openTarget(site.env, TARGET));
    expect(chains.at(-1)?.origin).toMatchObject({ lacks: undefined });
    expect(await site.answers(LATEST)).toEqual(['a', 'a b', '']);
  });

  it('names the rest of a log that an earlier release has followed with another one', async () => {
    const site = new Site();
    const timeMs = await site.run('/db', 'a');
    await site.run('/db', 'b');
    await site.restoreForNewChain('/second');
    await site.run('/second', 'c');
    const store = await openTarget(site.nextProcess(), TARGET);
    for (const { id, source } of (await openChains(store)).chains) await store.put(chainName(id), encodeChain(source));
    await site.restore({ at: timeMs }, '/copy');
    await site.run('/copy', 'x', 'x', 'x', 'x');
    expect(await site.answers(LATEST)).toEqual(['a x', 'a b c', 'a b']);
  });

  it('names the writes of the original if the copy has no note of its origin', async () => {
    const site = new Site();
    await site.run('/db', 'a');
    await site.restore(LATEST, '/copy');
    site.env.fs.remove('/copy/changes/origin.json');
    await site.run('/db', 'b', 'b', 'b');
    await site.run('/copy');
    expect(await site.answers(LATEST)).toEqual(['a', 'a b']);
  });

  it.each([
    [[], ['a b c']],
    [['drill'], ['a b c', 'a drill']],
  ])('names only the writes of a drill once the original is back: %j', async (keys, answers) => {
    const site = new Site();
    await site.run('/db', 'a');
    await site.restore(LATEST, '/copy');
    await site.run('/db', 'b');
    await site.run('/copy', ...keys);
    await site.run('/db', 'c');
    expect(await site.answers(LATEST)).toEqual(answers);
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

describe('a restore without a time', () => {
  it('names the log if that has later changes', async () => {
    const site = new Site();
    await site.run('/db', 'a');
    expect(await site.answers({})).toEqual(['', 'a']);
    expect(await site.answers({ id: 1 })).toEqual(['']);
    await site.backUp('/db');
    await site.run('/db');
    expect(await site.answers({})).toEqual(['a']);
  });

  it('names an earlier backup whose writes the newest one lacks', async () => {
    const site = new Site();
    await site.backUp('/db', 'a');
    await site.restore({}, '/copy');
    await site.backUp('/db', 'b');
    await site.backUp('/copy');
    expect(await site.answers({})).toEqual(['a', 'a b']);
  });

  it('names the log of the original if the newest backup is that of a copy', async () => {
    const site = new Site();
    await site.run('/db', 'a');
    await site.restore(LATEST, '/copy');
    await site.run('/db', 'b');
    site.env.clock.advance(DAY_MS);
    await site.backUp('/copy', 'x', 'x', 'x');
    expect(await site.answers({})).toEqual(['a x', 'a b']);
    await site.restore({}, '/third');
    await site.run('/third');
    expect(await site.answers(LATEST)).toEqual(['a x', 'a b']);
  });

  it('names only the drill if the newest backup is that of the original', async () => {
    const site = new Site();
    await site.run('/db', 'a');
    await site.restore(LATEST, '/copy');
    await site.run('/db', 'b');
    await site.run('/copy', 'drill');
    await site.backUp('/db', 'c');
    expect(await site.answers({})).toEqual(['a b c', 'a drill']);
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

  it('is not prevented by a corrupt log', async () => {
    const site = new Site();
    await site.run('/db', 'a');
    const { fs } = site.env;
    const name = `${TARGET}/log/${fs.list(`${TARGET}/log`).find((one) => one.endsWith('.chain'))}`;
    fs.remove(name);
    createFile(fs, name, Buffer.from('junk'));
    expect((await site.restore({})).warning).toContain('data that cannot be read');
  });
});

describe('the latest state of a target without a log', () => {
  it('is the newest full backup', async () => {
    const site = new Site();
    await expect(site.restore(LATEST)).rejects.toMatchObject({ code: 'NOKV_NOT_FOUND' });
    await site.backUp('/db', 'a');
    await site.backUp('/db', 'b');
    const warning = expect.stringContaining('the latest state is backup 2') as string;
    expect(await site.restore(LATEST)).toEqual({ keys: 'a b', warning });
  });

  it('is refused with ids, times and sizes if there are several databases', async () => {
    const site = new Site();
    await site.backUp('/db', 'a');
    await site.backUp('/other');
    await expect(site.restore(LATEST)).rejects.toMatchObject({
      code: 'NOKV_INVALID',
      message: expect.stringMatching(/backup 1 of \S+Z, \d+ B; backup 2 of \S+Z, 0 B/) as string,
    });
  });
});

describe('the latest state of several sources', () => {
  async function afterEmptyStart() {
    const site = new Site();
    await site.run('/db', 'a');
    await site.run('/empty');
    return site;
  }

  async function expectRefusal(site: Site, answers: string[]) {
    const { code, message } = (await site.restore(LATEST).catch((error: unknown) => error)) as {
      code: string;
      message: string;
    };
    expect(code).toBe('NOKV_INVALID');
    expect(message).toMatch(/database [0-9a-f]{16} of \/empty, with 0 B in backup \d of \S+Z and/);
    expect((await site.advised(message)).sort()).toEqual(answers);
  }

  it('is refused if the newest source came later', async () => {
    await expectRefusal(await afterEmptyStart(), ['', 'a']);
  });

  it('is that of the source with the first and the newest log, also after the first is pruned', async () => {
    const site = await afterEmptyStart();
    await site.run('/db', 'b');
    expect(await site.answers(LATEST)).toEqual(['a b', '']);
    await site.prune(1);
    expect(site.env.fs.list(`${TARGET}/log`).join()).not.toContain('000001-');
    expect(await site.answers(LATEST)).toEqual(['a b', '']);
    // The empty database now has the oldest and the newest of the remaining logs.
    await site.run('/empty');
    await expectRefusal(site, ['', 'a b']);
  });

  it('names the older backups of another database that had no log', async () => {
    const site = new Site();
    await site.backUp('/db', 'a');
    site.env.clock.jumpWall(DAY_MS);
    await site.run('/empty');
    expect(await site.answers(LATEST)).toEqual(['', 'a']);
  });
});
