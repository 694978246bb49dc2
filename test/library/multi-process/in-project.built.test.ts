/** Workdirs inside a Git repository, in real processes. */

import { execFileSync } from 'node:child_process';
import {
  copyFileSync,
  existsSync,
  linkSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { open } from '../../../src/index.js';
import { Level } from '../../../src/library/level/index.js';
import { diagnoseWorkdir } from '../../../src/tools/diagnose/checks/workdir-checks.js';
import { surveyWorkdir } from '../../../src/tools/diagnose/inspect/survey-workdir.js';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { hasLinux, hasProgram } from '../../support/requires.js';
import { install, MemberProcess } from './member-process.js';

function repository(): { workdir: string; git: (...args: string[]) => string } {
  const cwd = temporaryDirectory();
  const env = { PATH: process.env['PATH'], HOME: cwd, GIT_CONFIG_NOSYSTEM: '1' };
  const user = ['-c', 'user.name=a', '-c', 'user.email=a@example.com'];
  const git = (...args: string[]): string =>
    execFileSync('git', [...user, ...args], { cwd, env, encoding: 'utf8', stdio: 'pipe' });
  git('init');
  return { workdir: join(cwd, 'data'), git };
}

const findingsOf = async (workdir: string): Promise<string[]> =>
  diagnoseWorkdir(await surveyWorkdir(workdir)).findings.map(({ id }) => id);

const WRITE = `db.put('a', 1).then(() => 'written', (error) => error.code)`;
const OPEN_ALONE = 'globalThis.db = await require(library).open(workdir), 0';

describe.runIf(hasLinux('sockets and inode numbers') && hasProgram('git'))('in a project', () => {
  const withoutAddon = install({ hasAddon: false });

  it.each([
    ['members', 'open()'],
    ['a lock without the addon', OPEN_ALONE],
  ])('Git ignores the sockets of %s, and nothing else', async (_, opening) => {
    const { workdir, git } = repository();
    const member = new MemberProcess(workdir, withoutAddon);
    await member.run(opening);
    await member.run(`db.put('a', 'x'.repeat(10_000)).then(() => db.flush())`);
    await member.kill();
    const names = readdirSync(workdir, { recursive: true, encoding: 'utf8' });
    const sockets = names.filter((name) => lstatSync(join(workdir, name)).isSocket());
    expect(sockets).not.toEqual([]);
    const ignored = git('check-ignore', ...names.map((name) => `data/${name}`));
    expect(ignored.trim().split('\n')).toEqual(sockets.map((name) => `data/${name}`));
    expect(await findingsOf(workdir)).toEqual(['not-closed']);
  });

  it.each([true, false])("Level.destroy keeps only the user's .gitignore: %s", async (isOwn) => {
    const workdir = temporaryDirectory();
    const path = join(workdir, '.gitignore');
    if (isOwn) writeFileSync(path, '*\n');
    await (await MemberProcess.open(workdir)).run('db.close()');
    expect(readFileSync(path, 'utf8')).toMatch(isOwn ? /^\*\n$/ : /LOCK/);
    await Level.destroy(workdir);
    expect(existsSync(workdir) && readdirSync(workdir)).toEqual(isOwn && ['.gitignore']);
  });

  it('the doctor warns only while Git tracks the data of an open database', async () => {
    const { workdir, git } = repository();
    const db = await open(workdir);
    writeFileSync(join(workdir, '.gitignore'), '');
    git('add', 'data/.gitignore');
    expect(await findingsOf(workdir)).toEqual([]);
    git('add', 'data/CURRENT');
    expect(await findingsOf(workdir)).toEqual(['tracked-by-git']);
    await db.close();
    expect(await findingsOf(workdir)).toEqual([]);
  });

  it('the doctor runs no command that a partial clone configures', async () => {
    const { workdir, git } = repository();
    const [root, db] = [join(workdir, '..'), await open(workdir)];
    mkdirSync(join(root, 'other'));
    writeFileSync(join(root, 'other/file'), 'x');
    git('add', '--all');
    git('commit', '--message', 'First version');
    git('sparse-checkout', 'set', '--cone', '--sparse-index', 'data');
    git('config', '--worktree', 'index.sparse', 'false');
    const tree = git('rev-parse', 'HEAD:other').trim();
    rmSync(join(root, '.git/objects', tree.slice(0, 2), tree.slice(2)));
    git('config', 'core.repositoryformatversion', '1');
    git('config', 'extensions.partialClone', 'origin');
    git('config', 'remote.origin.url', join(root, 'none'));
    git('config', 'remote.origin.uploadpack', `touch '${root}/MARKER'; false`);
    await findingsOf(workdir);
    await db.close();
    expect(existsSync(join(root, 'MARKER'))).toBe(false);
  });

  it('git clean -X deletes no file of a running database', async () => {
    const { workdir, git } = repository();
    await MemberProcess.open(workdir);
    const before = readdirSync(workdir);
    git('clean', '-fdX');
    expect(readdirSync(workdir)).toEqual(before);
  });

  it.each(['deleted', 'replaced'])('all members see new writes after the head is %s', async (how) => {
    const workdir = temporaryDirectory();
    const head = join(workdir, 'LOCK.head');
    const lose = (): void => {
      if (how === 'deleted') return rmSync(head);
      copyFileSync(head, `${head}.copy`);
      renameSync(`${head}.copy`, head);
    };
    const [first, late, reader] = [
      await MemberProcess.open(workdir),
      new MemberProcess(workdir),
      new MemberProcess(workdir),
    ];
    await Promise.all([late.run('0'), reader.run('0')]);
    lose();
    await late.run('open()');
    await late.run(`db.put('n', 1)`);
    for (const member of [late, first]) expect(await member.run(`db.get('n')`)).toBe(1);
    lose();
    await reader.run('open({ readOnly: true })');
    await first.run(`db.put('n', 2)`);
    for (const member of [late, first]) expect(await member.run(`db.get('n')`)).toBe(2);
    await expect.poll(() => reader.run(`db.get('n')`), { timeout: 30_000 }).toBe(2);
  });

  it('a new member is refused while an earlier one holds the rows of lost files', async () => {
    const workdir = temporaryDirectory();
    const first = await MemberProcess.open(workdir);
    await first.run(`db.put('n', 1)`);
    expect(await first.run(`db.get('n')`)).toBe(1);
    rmSync(join(workdir, 'CURRENT'));
    await expect(MemberProcess.open(workdir)).rejects.toThrow('deleted or replaced');
    expect(await first.run(WRITE)).toBe('NOKV_READ_ONLY');
    expect(await first.run(`db.get('n')`)).toBe(1);
    await first.run('db.close()');
    expect(await first.finish()).toBe(0);
  });

  it('no hint advises deleting the only database after git stash', async () => {
    const { workdir, git } = repository();
    const writeAndDie = async (key: string): Promise<void> => {
      const writer = new MemberProcess(workdir);
      await writer.run(OPEN_ALONE);
      await writer.run(`db.put('${key}', 'x').then(() => db.compact())`);
      await writer.kill();
    };
    await writeAndDie('first');
    // The link keeps a later LOCK from getting the same inode number.
    linkSync(join(workdir, 'LOCK'), join(workdir, '../.git/kept'));
    git('add', '--all', '--force');
    git('commit', '--message', 'First version');
    await writeAndDie('second');
    git('stash');
    const hint: unknown = expect.stringMatching(/^(?!.*(delete|remove)).*git stash pop.*aside/i);
    await expect(open(workdir)).rejects.toMatchObject({ code: 'NOKV_CORRUPTION', hint });
  });

  it('a shared handle closes after its workdir is deleted', async () => {
    const workdir = temporaryDirectory();
    const member = new MemberProcess(workdir);
    await member.run('open({ multiProcess: false, shared: true })');
    rmSync(workdir, { recursive: true });
    await expect.poll(() => member.run(WRITE), { timeout: 30_000 }).toBe('NOKV_READ_ONLY');
    await member.run('db.close()');
    expect(await member.finish()).toBe(0);
  });

  it('all members stop writing after their workdir is deleted, and still close', async () => {
    const workdir = temporaryDirectory();
    const [owner, other] = [await MemberProcess.open(workdir), await MemberProcess.open(workdir)];
    // The first write of a handle reads the recorded encodings, and a read of a deleted workdir has another error.
    for (const member of [owner, other]) expect(await member.run(WRITE)).toBe('written');
    rmSync(workdir, { recursive: true });
    await expect.poll(() => other.run(WRITE), { timeout: 30_000 }).toBe('NOKV_READ_ONLY');
    expect(await owner.run(WRITE)).toBe('NOKV_READ_ONLY');
    await expect.poll(() => owner.stderr).toContain('deleted or replaced');
    for (const member of [other, owner]) {
      await member.run('db.close()');
      expect(await member.finish()).toBe(0);
    }
  });
});
