/** Members in real processes, which come and go. The long tier has the rarer cases, and those that need root. */

import { once } from 'node:events';
import { closeSync, linkSync, openSync, readdirSync, statSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { hasPosix } from '../../support/requires.js';
import { MemberProcess, numbers, ownerPid, startAdds } from './member-process.js';

describe('members in real processes', () => {
  it('read while the owner is stopped, and apply each write once after it is killed', async () => {
    const workdir = temporaryDirectory();
    const owner = await MemberProcess.open(workdir);
    const member = await MemberProcess.open(workdir);
    await member.run(`void (globalThis.watch = db.watch())`);
    await owner.run(`db.add('n', 1)`);

    // Windows cannot stop a process.
    const canStop = process.platform !== 'win32';
    if (canStop) await owner.stop();
    await member.run(startAdds(20));
    if (canStop) expect(await member.run(`db.get('n')`)).toBe(1);
    expect(ownerPid(workdir)).toBe(owner.child.pid);
    if (canStop) owner.child.kill('SIGCONT');
    expect(await member.run('Promise.all(adds)')).toEqual(numbers(2, 21));

    // The owner dies while the last of these writes are on their way.
    await member.run(`${startAdds(20)} && process.kill(${owner.child.pid}, 'SIGKILL')`);
    expect(await member.run('Promise.all(adds)')).toEqual(numbers(22, 41));
    // The old owner may have answered all of them before it died. A sync needs the new one.
    await member.run('db.sync()');
    expect(ownerPid(workdir)).toBe(member.child.pid);
    const changes = `Promise.all(Array.from({ length: 41 }, async () => (await watch.next()).value.value))`;
    expect(await member.run(changes)).toEqual(numbers(1, 41));

    await member.run('db.close()');
    expect([await member.finish(), member.stderr]).toEqual([0, '']);
    expect(readdirSync(workdir).filter((name) => name.startsWith('LOCK'))).toEqual(['LOCK.head']);
  });

  it('keep their process alive only while they await a write or a change', async () => {
    const workdir = temporaryDirectory();
    const script = await MemberProcess.open(workdir);
    const [writer, watcher] = [new MemberProcess(workdir), new MemberProcess(workdir)];
    await Promise.all([writer.run('open()'), watcher.run('open()')]);
    await watcher.run(`void (globalThis.watch = db.watch({ prefix: 'n' }))`);
    const change = watcher.run('(await watch.next()).value.value');
    void watcher.finish();

    // The script is the owner, and exits without `close` while the others have nothing else to do.
    await script.run(`db.put('first', 1)`);
    expect(await script.finish()).toBe(0);
    const sum = writer.run(`db.add('n', db.get('first'))`);
    void writer.finish();
    expect(await Promise.all([sum, change, writer.ended, watcher.ended])).toEqual([1, 1, 0, 0]);
    expect(script.stderr + writer.stderr + watcher.stderr).toBe('');
  });

  it('leave no socket behind when they end without close', async () => {
    const workdir = temporaryDirectory();
    const owner = await MemberProcess.open(workdir);
    await owner.run(`db.put('a', 1)`);
    expect(await owner.finish()).toBe(0);
    const entries = readdirSync(workdir, { withFileTypes: true });
    expect(entries.filter((entry) => entry.isSocket()).map(({ name }) => name)).toEqual([]);
  });

  it.runIf(hasPosix('Unix sockets'))('lose only the connection that has sent garbage', async () => {
    const workdir = temporaryDirectory();
    const owner = await MemberProcess.open(workdir);
    const badChecksum = Buffer.from([1, 0, 0, 0, 0, 0, 0, 0, 1]);
    for (const garbage of ['GET / HTTP/1.1\r\n\r\n', Buffer.alloc(100_000, 255), badChecksum]) {
      const socket = connect(join(workdir, 'LOCK.owner')).on('error', () => undefined);
      socket.resume().write(garbage);
      await new Promise((resolve) => socket.on('close', resolve));
    }
    const silent = connect(join(workdir, 'LOCK.owner'));
    await once(silent, 'connect');
    expect(await owner.run(`db.add('n', 1)`)).toBe(1);
    expect(silent.closed).toBe(false);
    silent.destroy();
    expect(owner.stderr).toContain('bad request');
  });

  it('replace a head that has gained a second name while they have it open', async () => {
    const workdir = temporaryDirectory();
    const member = await MemberProcess.open(workdir);
    await member.run('db.close()');
    const head = join(workdir, 'LOCK.head');
    linkSync(head, join(temporaryDirectory(), 'copy'));
    const reader = openSync(head, 'r');
    await member.run('open()').finally(() => closeSync(reader));
    expect(await member.run(`db.add('n', 1).then(() => db.get('n'))`)).toBe(1);
    expect(statSync(head).nlink).toBe(1);
  });

  it('name the option in NOKV_LOCKED, whichever side lacks it', async () => {
    const workdir = temporaryDirectory();
    const [plain, member] = [new MemberProcess(workdir), new MemberProcess(workdir)];
    const lockedBy = ({ child }: MemberProcess, hint: string): object => ({
      code: 'NOKV_LOCKED',
      message: expect.stringContaining(`pid ${child.pid} `) as unknown,
      hint: expect.stringContaining(hint) as unknown,
    });
    await plain.run('open({ multiProcess: false })');
    await expect(member.run('open()')).rejects.toMatchObject(
      lockedBy(plain, '{ multiProcess: true } to open in each of them'),
    );
    await plain.run('db.close()');
    await member.run('open()');
    await expect(plain.run('open({ multiProcess: false })')).rejects.toMatchObject(
      lockedBy(member, '{ multiProcess: true } to open here too'),
    );
  });
});
