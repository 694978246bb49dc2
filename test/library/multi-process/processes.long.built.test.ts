/**
 * Members in threads, in other runtimes and in unusual workdirs. users.long.built.test.ts has the cases that need root.
 */

import { once } from 'node:events';
import { linkSync, lstatSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { outputOf, ROOT, runAsync } from '../../commands/support/spawn.js';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { hasLinux, hasProgram } from '../../support/requires.js';
import { install, MemberProcess, numbers, ownerPid, startAdds } from './member-process.js';

const WITHOUT_ADDON = install({ hasAddon: false });

/** Returns an expression for the text of a program that opens the database, and then runs `code`. */
const programThat = (code: string): string =>
  `\`require(\${JSON.stringify(library)}).open(\${JSON.stringify(workdir)}, \${JSON.stringify(OPTIONS)})
    .then(async (db) => { ${code} })\``;

describe.runIf(hasLinux())('members in real processes', () => {
  it('run in the workers of node:cluster', async () => {
    const args = [join(import.meta.dirname, 'fixtures', 'cluster.cjs'), ROOT, temporaryDirectory()];
    const run = await runAsync(process.execPath, args);
    expect([JSON.parse(outputOf(run)), run.stderr]).toEqual([{ sums: numbers(1, 600), stored: 600 }, '']);
  });

  it('take over from an owner that calls process.exit', async () => {
    const workdir = temporaryDirectory();
    const owner = await MemberProcess.open(workdir);
    const member = await MemberProcess.open(workdir);
    await expect(owner.run(`process.exit(await db.add('n', 7))`)).rejects.toThrow('ended with 7');
    expect(await member.run(`[db.get('n'), await db.add('n', 1)]`)).toEqual([7, 8]);
    expect(owner.stderr + member.stderr).toBe('');
  });

  it.each([
    ['with', {}, true],
    ['without', WITHOUT_ADDON, false],
  ])('take over from a terminated thread, %s the addon', async (_, options, kernelLock) => {
    const workdir = temporaryDirectory();
    const host = new MemberProcess(workdir, options);
    const thread = programThat(
      `require('node:worker_threads').parentPort.on('message', () => {}).postMessage(await db.add('n', 1));`,
    );
    const startThread = `new Promise((resolve, reject) => {
      globalThis.worker = new (require('node:worker_threads').Worker)(${thread}, { eval: true });
      worker.on('message', resolve).on('error', reject);
    })`;
    expect(await host.run(startThread)).toBe(1);
    expect(JSON.parse(readFileSync(join(workdir, 'LOCK'), 'utf8'))).toMatchObject({ kernelLock });
    await host.run('worker.terminate()');
    // First another thread of the same process takes over, and then another process.
    expect(await host.run(startThread)).toBe(2);
    const member = await MemberProcess.open(workdir, options);
    await host.run('worker.terminate()');
    expect(await member.run(`db.add('n', 1)`)).toBe(3);
    expect(ownerPid(workdir)).toBe(member.child.pid);
    expect([await host.finish(), host.stderr + member.stderr]).toEqual([0, '']);
  });

  it("write while the owner's process waits for them in execSync", async () => {
    const owner = await MemberProcess.open(temporaryDirectory());
    const args = `['--eval', ${programThat(`await db.add('n', 5); await db.close();`)}]`;
    const code = `require('node:child_process').execFileSync(process.execPath, ${args}) && db.get('n')`;
    expect(await owner.run(code)).toBe(5);
  });

  it('work in a deep path', async () => {
    const workdir = join(temporaryDirectory(), 'd'.repeat(200), 'é'.repeat(100));
    const owner = await MemberProcess.open(workdir, WITHOUT_ADDON);
    const member = await MemberProcess.open(workdir, WITHOUT_ADDON);
    expect(await member.run(`db.add('n', 1)`)).toBe(1);
    await owner.kill();
    expect(await member.run(`db.add('n', 1)`)).toBe(2);
  });

  it.each([
    ['symbolic', symlinkSync],
    ['hard', linkSync],
  ])('replace %s links to the socket and the head of another database', async (_, link) => {
    const [otherWorkdir, workdir] = [temporaryDirectory(), temporaryDirectory()];
    const other = await MemberProcess.open(otherWorkdir);
    await other.run(`db.put('n', 100)`);
    const first = await MemberProcess.open(workdir);
    await first.run(`db.add('n', 1).then(() => db.close())`);
    const names = ['LOCK.owner', 'LOCK.head'];
    await first.run(`require('node:fs').rmSync(workdir + '/LOCK.head')`);
    for (const name of names) link(join(otherWorkdir, name), join(workdir, name));

    await first.run('open()');
    expect(await first.run(`[await db.add('n', 1), db.get('n')]`)).toEqual([2, 2]);
    expect(await other.run(`[db.get('n'), await db.add('n', 1)]`)).toEqual([100, 101]);
    for (const name of names) {
      const found = lstatSync(join(workdir, name));
      expect([found.isSymbolicLink(), found.nlink]).toEqual([false, 1]);
    }
  });

  it('still join an owner whose workdir was copied with hard links, but never through the copy', async () => {
    const [workdir, copy] = [temporaryDirectory(), temporaryDirectory()];
    const owner = await MemberProcess.open(workdir);
    outputOf(await runAsync('cp', ['-al', `${workdir}/.`, copy]));
    const member = await MemberProcess.open(workdir);
    expect([await member.run(`db.add('n', 1)`), ownerPid(workdir)]).toEqual([1, owner.child.pid]);
    await expect(once(connect(join(copy, 'LOCK.owner')), 'connect')).rejects.toThrow('ECONNREFUSED');
  });

  it('join an owner whose socket has been deleted', async () => {
    const workdir = temporaryDirectory();
    const owner = await MemberProcess.open(workdir);
    await owner.run(`require('node:fs').rmSync(workdir + '/LOCK.owner')`);
    const member = await MemberProcess.open(workdir);
    expect([await member.run(`db.add('n', 1)`), ownerPid(workdir)]).toEqual([1, owner.child.pid]);
  });

  it('leave alone the files to which links lead', async () => {
    for (const link of [symlinkSync, linkSync]) {
      const base = temporaryDirectory();
      const [workdir, file] = [join(base, 'data'), join(base, 'file')];
      mkdirSync(workdir);
      writeFileSync(file, 'precious', { mode: 0o400 });
      for (const name of ['LOCK.owner', 'LOCK.head']) link(file, join(workdir, name));
      const member = await MemberProcess.open(workdir);
      expect(await member.run(`[await db.add('n', 1), db.get('n')]`)).toEqual([1, 1]);
      const { mode, nlink } = lstatSync(file);
      expect([readFileSync(file, 'utf8'), mode & 0o777, nlink]).toEqual(['precious', 0o400, 1]);
    }
  });

  describe.each([
    { runtime: 'bun', flags: ['--no-install'] },
    { runtime: 'deno', flags: ['run', '--allow-all', '--cached-only'] },
  ])('on $runtime', ({ runtime, flags }) => {
    if (!hasProgram(runtime)) return;
    const command = [
      ...['env', 'DENO_NO_UPDATE_CHECK=1', 'DO_NOT_TRACK=1', runtime, ...flags],
      join(WITHOUT_ADDON.installed, 'member.cjs'),
    ];

    it('share a database with Node, take it over, and exit without close', async () => {
      const workdir = join(temporaryDirectory(), 'd'.repeat(100));
      const owner = await MemberProcess.open(workdir, { ...WITHOUT_ADDON, command });
      const member = await MemberProcess.open(workdir, { ...WITHOUT_ADDON, command });
      const node = await MemberProcess.open(workdir);
      await node.run(`db.add('n', 1)`);
      await member.run(`${startAdds(20)} && process.kill(${owner.child.pid}, 'SIGKILL')`);
      expect(await member.run('Promise.all(adds)')).toEqual(numbers(2, 21));
      await node.run('db.close()');
      await member.run(`db.put('large', 'x'.repeat(3e6)).then(() => db.compact())`);
      await node.run('open()');
      expect(await member.finish()).toBe(0);
      expect(await node.run(`[await db.add('n', 1), db.get('large').length]`)).toEqual([22, 3e6]);
      expect(owner.stderr + member.stderr + node.stderr).toBe('');
    });
  });
});
