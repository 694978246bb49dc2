/**
 * The built library in a process whose thread pool stays blocked, by open calls on a FIFO, until the database is
 * closed.
 */

import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { describe, expect, it } from 'vitest';
import { hasPosix } from '../support/requires.js';
import { temporaryDirectory } from './temp-directory.js';

const ENTRY = fileURLToPath(new URL('../../entry/index.cjs', import.meta.url));

const PROGRAM = `
const [entry, durability, timers] = process.argv.slice(1);
const fs = require('node:fs');
const { open } = require(entry);
require('node:child_process').execFileSync('mkfifo', ['fifo']);
for (let i = 0; i < 4; i++) fs.open('fifo', 'r', () => undefined);
// A process cannot exit while its pool is blocked, even after an error.
process.on('exit', () => fs.openSync('fifo', 'r+'));
if (timers === 'fake')
  for (const name of ['setTimeout', 'setInterval', 'setImmediate', 'queueMicrotask']) globalThis[name] = () => undefined;
(async () => {
  const db = await open('db', { durability });
  for (let round = 0; round < 3; round++) {
    await db.put('small', 'value');
    await db.put('large', Buffer.alloc(100_000, round));
    await db.flush();
  }
  await db.compact();
  const { length } = db.get('large');
  await db.close();
  console.log(length);
  fs.openSync('fifo', 'r+');
})();`;

const TERMINATING = `
const fs = require('node:fs');
const { Worker } = require('node:worker_threads');
require('node:child_process').execFileSync('mkfifo', ['fifo']);
for (let i = 0; i < 4; i++) fs.open('fifo', 'r', () => undefined);
const code = \`
  const { parentPort, workerData } = require('node:worker_threads');
  require(workerData).open('db').then(() => parentPort.postMessage('open'));\`;
const worker = new Worker(code, { eval: true, workerData: process.argv[1] });
worker.once('message', async () => {
  await worker.terminate();
  console.log('terminated');
  fs.openSync('fifo', 'r+');
});`;

describe.runIf(hasPosix('FIFOs'))('a database beside a blocked thread pool', () => {
  it.each([
    ['os', 'real'],
    ['disk', 'fake'],
  ])('opens, writes, compacts and closes with the durability %s and %s timers', async (...args) => {
    const options = { cwd: temporaryDirectory(), env: { ...process.env, UV_THREADPOOL_SIZE: '4' } };
    const run = promisify(execFile)(process.execPath, ['-e', PROGRAM, ENTRY, ...args], options);
    expect(await run).toEqual({ stdout: '100000\n', stderr: '' });
  });

  it('does not delay the termination of its worker', async () => {
    const options = { cwd: temporaryDirectory(), env: { ...process.env, UV_THREADPOOL_SIZE: '4' } };
    const run = promisify(execFile)(process.execPath, ['-e', TERMINATING, ENTRY], options);
    expect(await run).toEqual({ stdout: 'terminated\n', stderr: '' });
  });
});
