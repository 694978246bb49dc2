/**
 * `cluster stop` on systems without /proc must stop its nodes, and must not signal a process that has reused a recorded
 * pid.
 */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { reserveClusterPorts } from '../../support/ports.js';
import { shellHome } from '../support/in-shell.js';
import { RUN_JS, runNode } from '../support/spawn.js';

const { home } = shellHome();
reserveClusterPorts();

const WITHOUT_PROC = `
  const fs = require('node:fs');
  const { readFileSync } = fs;
  fs.readFileSync = (path, ...rest) => readFileSync(String(path).startsWith('/proc/') ? '/absent' : path, ...rest);
  require('node:module').syncBuiltinESMExports();`;

it.each([
  ['with ps', process.env['PATH'] ?? ''],
  ['without ps', home],
])('%s, only the nodes get a signal', async (name, PATH) => {
  const [preload, directory] = [join(home, 'without-proc.cjs'), join(home, name)];
  writeFileSync(preload, WITHOUT_PROC);
  const cluster = (...args: string[]): string =>
    runNode(['-r', preload, RUN_JS, 'cluster', ...args, '--home', directory], { PATH }).stdout;
  const stranger = spawn(process.execPath, ['-e', 'process.stdin.resume()']);
  onTestFinished(() => {
    stranger.kill();
    cluster('down', '--yes');
  });

  expect(cluster('up', '--nodes', '1', '--detach')).toContain('cluster ready');
  const pidFile = join(directory, 'node-1/pid');
  const [, start] = readFileSync(pidFile, 'utf8').trim().split(' ');
  expect(cluster('stop')).toContain('node-1');
  expect(readFileSync(join(directory, 'node-1/log'), 'utf8')).toContain('stopped');

  for (const recorded of ['', `${start ?? ''}0`]) {
    writeFileSync(pidFile, `${stranger.pid} ${recorded}\n`);
    expect(cluster('stop')).not.toContain('node-1');
  }
  stranger.stdin.end();
  expect(await once(stranger, 'exit')).toEqual([0, null]);
});
