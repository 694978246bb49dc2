/** What all server commands have in common: the first start on a new volume, SIGHUP and the log. */

import { closeSync, mkdirSync, openSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { freePort } from '../../support/ports.js';
import { hasFile } from '../../support/requires.js';
import { NokvProcess } from '../support/nokv-process.js';
import { nokv } from '../support/spawn.js';

/** A directory like the root of a new ext4 volume, whose lost+found only root can read. */
function newVolume(): string {
  const volume = temporaryDirectory();
  mkdirSync(join(volume, 'lost+found'), 0o100);
  return volume;
}

async function start(command: string, ...flags: string[]): Promise<NokvProcess> {
  const address = `127.0.0.1:${await freePort()}`;
  const args = [...command.split(' '), '--workdir', newVolume(), '--addr', address, ...flags];
  return new NokvProcess(args).printed(address);
}

it.each(['serve --store 1 --init', 'pd --init', 'redis'])(
  '%s starts on a new volume, survives SIGHUP and logs only JSON',
  async (command) => {
    const server = await start(command);
    server.child.kill('SIGHUP');
    await server.printed('SIGHUP ignored');
    expect(await server.end('SIGTERM')).toBe(0);
    expect(server.log).toContainEqual({
      time: expect.any(String),
      level: 'info',
      event: expect.stringMatching(/^stopping/),
    });
    expect(server.log.filter(({ level }) => level === 'debug')).toEqual([]);
  },
);

it('--log-level filters the log, and --raft-debug-log adds the lines of Raft', async () => {
  const server = await start('serve --store 1 --init', '--log-level', 'error', '--raft-debug-log');
  await server.printed('became leader');
  await server.end('SIGTERM');
  for (const line of server.log) expect(line).toMatchObject({ level: 'debug', event: 'raft', region: 1 });
});

it('a database is created, repaired and migrated on new volumes', () => {
  const [first, second] = [newVolume(), newVolume()];
  for (const line of [
    `put k v --create -w ${first}`,
    `repair -w ${first} --out ${second}`,
    `migrate init -w ${second}`,
  ]) {
    const { status, stderr } = nokv(line.split(' '));
    expect(status, stderr).toBe(0);
  }
});

it.runIf(hasFile('/dev/full'))('a store serves although its log is on a full disk', async () => {
  const address = `127.0.0.1:${await freePort()}`;
  const full = openSync('/dev/full', 'w');
  const args = ['serve', '--store', '1', '--init', '--workdir', newVolume(), '--addr', address];
  const server = new NokvProcess(args, {}, { stdio: ['ignore', full, full] });
  closeSync(full);
  const put = (): number | null => server.child.exitCode ?? nokv(['put', 'a', '1', '--cluster', address]).status;
  await expect.poll(put, { timeout: 30_000 }).toBe(0);
  expect(await server.end('SIGTERM')).toBe(0);
});
