import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { describe, expect, it, onTestFinished } from 'vitest';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { freePorts } from '../../support/ports.js';
import { hasPosix } from '../../support/requires.js';
import { NokvProcess } from '../support/nokv-process.js';
import { nokv, RUN_JS } from '../support/spawn.js';

/** Makes every sync of the main thread fail once the process has received SIGUSR2. */
const FAILING_DISK = `const fs = require('node:fs');
  let isBroken = false;
  process.on('SIGUSR2', () => (isBroken = true));
  for (const name of ['fsync', 'fdatasync']) {
    const real = fs[name];
    fs[name] = (fd, done) => (isBroken ? done(Object.assign(new Error('EIO'), { code: 'EIO' })) : real(fd, done));
  }
  require('node:module').syncBuiltinESMExports();`;

/** Starts a server with 200 file descriptors in a new workdir, and resolves when it is ready. */
async function start(line: string): Promise<NokvProcess> {
  const directory = temporaryDirectory();
  const preload = join(directory, 'disk.cjs');
  writeFileSync(preload, FAILING_DISK);
  const args = [...line.split(' '), '--workdir', join(directory, 'data'), '--json'];
  const server = new NokvProcess(args, {}, { program: ['-r', preload, RUN_JS], descriptors: 200 });
  await server.line();
  return server;
}

function dial(port: number): Socket {
  const socket = connect(port, '127.0.0.1').on('error', () => undefined);
  onTestFinished(() => void socket.destroy());
  return socket.resume();
}

/** Sends a request again and again, until the test ends. */
function keepSending(send: () => void): void {
  const timer = setInterval(send, 100);
  onTestFinished(() => clearInterval(timer));
}

describe.runIf(hasPosix())('a server whose sync fails says why and exits with status 1', () => {
  it('nokv serve, which has kept descriptors for its store and for RPC clients during a flood of Redis clients', async () => {
    const [port, redis] = (await freePorts(2)) as [number, number];
    const address = `127.0.0.1:${port}`;
    const server = await start(`serve --store 1 --init --addr ${address} --redis-addr 127.0.0.1:${redis}`);
    const first = dial(redis);
    await once(first, 'connect');
    const flood = Array.from({ length: 300 }, () => dial(redis));
    await expect
      .poll(() => flood.filter((socket) => socket.readableEnded || socket.destroyed).length, {
        timeout: 30_000,
      })
      .toBe(251);
    expect(nokv(['put', 'a', '1', '--cluster', address]).status).toBe(0);
    server.child.kill('SIGUSR2');
    keepSending(() => first.write('SET a 1\r\n'));
    expect(await server.ended).toBe(1);
    expect(server.stderr).toMatch(/store stopped.*EIO/);
  });

  it('nokv pd', async () => {
    const [port, http] = (await freePorts(2)) as [number, number];
    const addresses = `--addr 127.0.0.1:${port} --metrics-addr 127.0.0.1:${http}`;
    const server = await start(`pd --init ${addresses} --serve-without-reports`);
    server.child.kill('SIGUSR2');
    keepSending(() => void fetch(`http://127.0.0.1:${http}/tso`).catch(() => undefined));
    expect(await server.ended).toBe(1);
    expect(server.stderr).toMatch(/store stopped.*EIO/);
  });
});

describe.runIf(hasPosix())('nokv redis on a workdir', () => {
  it('refuses writes after a failed sync, and keeps serving reads', async () => {
    const [port] = (await freePorts(1)) as [number];
    const server = await start(`redis --addr 127.0.0.1:${port} --appendfsync always`);
    const client = dial(port);
    const send = async (command: string): Promise<string> => {
      client.write(`${command}\r\n`);
      return String((await once(client, 'data'))[0]);
    };
    expect(await send('SET a 1')).toBe('+OK\r\n');
    server.child.kill('SIGUSR2');
    await expect.poll(() => send('SET b 1'), { timeout: 30_000 }).toMatch(/^-MISCONF/);
    // The reads span several of the periodic checks with which a cluster node would notice the failure and exit.
    for (let i = 0; i < 6; i++, await pause(100)) expect(await send('GET a')).toBe('$1\r\n1\r\n');
    expect(server.child.exitCode).toBeNull();
  });
});
