import fs from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { publishSocket } from '../../../src/env/members/workdir-sockets.js';
import { hasLinux } from '../../support/requires.js';

// On ext4, a directory and the content of .gitignore each take a block, and a socket takes none.
vi.mock('node:fs', async (importOriginal) => {
  const refuse = (): never => {
    throw Object.assign(new Error('no space left on device'), { code: 'ENOSPC', errno: -28 });
  };
  return { ...(await importOriginal<typeof fs>()), mkdtempSync: refuse, writeFileSync: refuse };
});

function fullWorkdir(mode: number): string {
  const workdir = fs.mkdtempSync(join(tmpdir(), 'nokv-full-'));
  fs.chmodSync(workdir, mode);
  onTestFinished(() => fs.rmSync(workdir, { recursive: true }));
  return workdir;
}

/** `mode` is what the umask leaves of the permissions. */
const listenWith = (mode: number) => async (path: string) => {
  const server = createServer().listen(path);
  fs.chmodSync(path, mode);
  return { close: async () => void server.close() };
};

describe.runIf(hasLinux())('a socket on a full disk', () => {
  test("is published by the workdir's only writer, so that the database still opens", async () => {
    const workdir = fullWorkdir(0o755);
    const listener = await publishSocket(workdir, 'LOCK.owner', listenWith(0o755));
    expect(fs.readdirSync(workdir)).toEqual(['LOCK.owner']);
    expect(fs.lstatSync(join(workdir, 'LOCK.owner')).mode & 0o777).toBe(0o600);
    await listener.close();
  });

  test.each([
    ['the umask has admitted other users', 0o755, 0o777],
    ['other users can replace it', 0o775, 0o755],
  ])('is refused if %s', async (_name, workdirMode, socketMode) => {
    const workdir = fullWorkdir(workdirMode);
    const published = publishSocket(workdir, 'LOCK.owner', listenWith(socketMode));
    await expect(published).rejects.toMatchObject({ errno: 'ENOSPC' });
    expect(fs.readdirSync(workdir)).toEqual([]);
  });
});
