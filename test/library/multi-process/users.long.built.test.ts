/** Members of different users, and in containers. The tests need root. */

import { spawnSync } from 'node:child_process';
import { chmodSync, chownSync, lstatSync, mkdirSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { hasLinux, hasOptional } from '../../support/requires.js';
import { install, type Installation, MemberProcess, type ProcessOptions } from './member-process.js';

const [SERVICE, COLLEAGUE, STRANGER, APP] = [1234, 2345, 3456, 4567];
const UNSHARE = ['--pid', '--net', '--ipc', '--mount', '--fork', '--kill-child', '--mount-proc'];

const hasNamespaces = (): boolean => hasOptional('namespaces', spawnSync('unshare', [...UNSHARE, 'true']).status === 0);

function workdirOf(uid: number, gid: number, mode: number): string {
  const base = temporaryDirectory();
  chmodSync(base, 0o755);
  const workdir = join(base, 'data');
  mkdirSync(workdir);
  chownSync(workdir, uid, gid);
  chmodSync(workdir, mode);
  return workdir;
}

/** Returns the owners and the modes of the members' sockets. */
function socketsIn(workdir: string): string[] {
  const names = readdirSync(workdir).filter((name) => /^LOCK\.(owner|member-)/.test(name));
  const found = names.map((name) => lstatSync(join(workdir, name)));
  return [...new Set(found.map(({ uid, gid, mode }) => `${uid}:${gid} ${(mode & 0o777).toString(8)}`))];
}

const ADD = `[await db.add('n', 1), db.get('n')]`;

describe.runIf(hasLinux() && hasOptional('root', process.geteuid?.() === 0))('members', () => {
  const [withAddon, withoutAddon] = [install({ hasAddon: true }), install({ hasAddon: false })];
  const asUser = (id: number, umask: number, ...groups: number[]): ProcessOptions => ({
    ...withoutAddon,
    umask,
    user: { id, groups },
  });

  it.each([
    ['000', withAddon],
    ['077', withoutAddon],
  ])('of root and of a service user take turns under umask %s', async (digits, installation) => {
    const workdir = workdirOf(SERVICE, SERVICE, 0o755);
    const asRoot = { ...installation, umask: parseInt(digits, 8) };
    const asService = { ...asRoot, user: { id: SERVICE, groups: [] } };
    const script = await MemberProcess.open(workdir, asRoot);
    await script.run(`db.put('large', 'x'.repeat(100_000)).then(() => db.flush())`);
    const service = await MemberProcess.open(workdir, asService);
    expect(await service.run(ADD)).toEqual([1, 1]);
    expect(socketsIn(workdir)).toEqual([`${SERVICE}:${SERVICE} 600`]);
    await script.kill();
    expect(await service.run(ADD)).toEqual([2, 2]);

    const second = await MemberProcess.open(workdir, asRoot);
    expect(await second.run(ADD)).toEqual([3, 3]);
    await service.kill();
    expect(await second.run(ADD)).toEqual([4, 4]);
    expect(await second.finish()).toBe(0);
    const names = readdirSync(workdir, { recursive: true, encoding: 'utf8' });
    expect(names.filter((name) => lstatSync(join(workdir, name)).uid !== SERVICE)).toEqual([]);
    const restarted = await MemberProcess.open(workdir, asService);
    expect(await restarted.run(`[await db.add('n', 1), db.get('large').length]`)).toEqual([5, 1e5]);
    expect([script, service, second, restarted].map(({ stderr }) => stderr).join('')).toBe('');
  });

  it('admit the group that may write the workdir', async () => {
    const workdir = workdirOf(0, APP, 0o2770);
    const service = await MemberProcess.open(workdir, asUser(SERVICE, 0o007, APP));
    const colleague = await MemberProcess.open(workdir, asUser(COLLEAGUE, 0o007, APP));
    expect(await colleague.run(ADD)).toEqual([1, 1]);
    await service.kill();
    expect(await colleague.run(ADD)).toEqual([2, 2]);
  });

  it('admit no other user in a sticky directory, where that user cannot change the database', async () => {
    const workdir = workdirOf(SERVICE, APP, 0o1777);
    await MemberProcess.open(workdir, asUser(SERVICE, 0o022, APP));
    expect(socketsIn(workdir)).toEqual([`${SERVICE}:${APP} 600`]);
  });

  it('refuse a user who may not write the workdir, unless that user only reads', async () => {
    const workdir = workdirOf(SERVICE, APP, 0o755);
    const service = await MemberProcess.open(workdir, asUser(SERVICE, 0o000, APP));
    const stranger = new MemberProcess(workdir, asUser(STRANGER, 0o022, APP));
    const refusal = { code: 'NOKV_IO', errno: 'EACCES' };
    await expect(stranger.run('open()')).rejects.toMatchObject(refusal);
    await stranger.run('open({ readOnly: true })');
    for (const count of [1, 2]) {
      await service.run(ADD);
      expect(await stranger.run(`db.get('n')`)).toBe(count);
    }
    await service.kill();
    expect(await stranger.run(`db.get('n')`)).toBe(2);
    await expect(stranger.run('db.close().then(() => open())')).rejects.toMatchObject(refusal);
  });

  it('bind each socket where no other user can reach it', async () => {
    const workdir = workdirOf(SERVICE, SERVICE, 0o755);
    // The thread of the owner publishes its socket with the same function, but a test cannot patch that thread.
    const member = new MemberProcess(workdir, asUser(SERVICE, 0o000));
    await member.run(`void (() => {
      const { prototype } = require('node:net').Server;
      const { listen } = prototype;
      globalThis.modes = [];
      prototype.listen = function (options) {
        modes.push(require('node:fs').statSync(require('node:path').dirname(options.path)).mode & 0o777);
        return listen.call(this, options);
      };
    })()`);
    expect(await member.run('open().then(() => modes)')).toEqual([0o700]);
  });

  describe.runIf(hasNamespaces())('in containers', () => {
    /** `setup` is a shell command that runs in the container first. */
    const contained = (options: Installation, setup = 'true'): ProcessOptions => ({
      ...options,
      command: ['unshare', ...UNSHARE, 'sh', '-c', `${setup} && exec "$@"`, 'sh', ...options.command],
    });

    it.each([
      ['with', withAddon],
      ['without', withoutAddon],
    ])('share a volume, %s the addon', async (_, installation) => {
      // Each process has the id 1, and sees the volume under another path.
      const volume = temporaryDirectory();
      const start = (): Promise<MemberProcess> => {
        const workdir = temporaryDirectory();
        const setup = `mount --bind '${volume}' '${workdir}'`;
        return MemberProcess.open(workdir, contained(installation, setup));
      };
      const [first, second] = await Promise.all([start(), start()]);
      expect([await first.run(ADD), await second.run(ADD)]).toEqual([
        [1, 1],
        [2, 2],
      ]);
      const third = await start();
      await first.kill();
      expect(await second.run(ADD)).toEqual([3, 3]);
      await second.kill();
      expect(await third.run(ADD)).toEqual([4, 4]);
      expect(first.stderr + second.stderr + third.stderr).toBe('');
    });

    it('reach a deep path without /proc, as on macOS', async () => {
      const workdir = join(temporaryDirectory(), 'd'.repeat(200));
      const options = contained(withAddon, 'mount -t tmpfs none /proc');
      const owner = await MemberProcess.open(workdir, options);
      const member = await MemberProcess.open(workdir, options);
      expect(await member.run(ADD)).toEqual([1, 1]);
      await owner.run('db.close()');
      expect(await member.run(ADD)).toEqual([2, 2]);
    });

    it('refuse a disk that is not known to be local, and create nothing on it', async () => {
      // Like a network disk, this file system is missing from the list of local ones.
      const disk = temporaryDirectory();
      const options = contained(withAddon, `mount -t mqueue none '${disk}'`);
      const member = new MemberProcess(join(disk, 'data'), options);
      await expect(member.run('open()')).rejects.toMatchObject({
        code: 'NOKV_INVALID',
        message: expect.stringContaining('it is not on a local disk') as unknown,
      });
      expect(await member.run(`require('node:fs').existsSync(workdir)`)).toBe(false);
    });
  });
});
