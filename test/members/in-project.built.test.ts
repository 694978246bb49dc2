/** Workdirs inside a Git repository, in real processes. */
import { execFileSync } from 'node:child_process';
import {
  existsSync,
  linkSync,
  lstatSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { diagnoseWorkdir } from '../../src/diagnose/checks/workdir-checks.js';
import { surveyWorkdir } from '../../src/diagnose/inspect/survey-workdir.js';
import { open } from '../../src/index.js';
import { Level } from '../../src/level/index.js';
import { temporaryDirectory } from '../env/temp-directory.js';
import { hasLinux, hasProgram } from '../requires.js';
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
  ])('Git ignores the sockets of %s, and no data', async (_, opening) => {
    const { workdir, git } = repository();
    const member = new MemberProcess(workdir, withoutAddon);
    await member.run(opening);
    await member.run(`db.put('a', 'x'.repeat(10_000)).then(() => db.flush())`);
    await member.kill();
    const names = readdirSync(workdir, { recursive: true, encoding: 'utf8' });
    expect(names.some((name) => lstatSync(join(workdir, name)).isSocket())).toBe(true);
    const ignored = git('check-ignore', ...names.map((name) => `data/${name}`));
    const locks = names.filter((name) => name.startsWith('LOCK')).map((name) => `data/${name}`);
    expect(ignored.trim().split('\n')).toEqual(locks);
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
