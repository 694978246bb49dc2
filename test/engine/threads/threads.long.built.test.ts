/** Readers in real threads beside a writer: what only happens when two of them run at once. From the build. */

import { once } from 'node:events';
import { pathToFileURL } from 'node:url';
import { Worker } from 'node:worker_threads';
import { expect, it } from 'vitest';
import type * as Library from '../../../src/index.js';
import { ROOT, runNode } from '../../commands/support/spawn.js';
import { temporaryDirectory } from '../../env/temp-directory.js';

const LIBRARY = pathToFileURL(`${ROOT}/dist/index.js`).href;

/**
 * Each batch gives all rows of a group one value, and increments the counter. A snapshot of a group must therefore have
 * equal values, and the counter never decreases. Two threads read until they have made their number of calls and the
 * writer has flushed four times. A third thread is terminated midway.
 */
const READER = `
  Promise.all([import('node:worker_threads')]).then(async ([{ workerData, parentPort }]) => {
    const { attach } = await import(workerData.library);
    const reader = attach(workerData.handle, { cacheBytes: 1 << 20 });
    const text = (bytes) => (bytes === undefined ? '' : Buffer.from(bytes).toString('latin1'));
    const alike = (values, what) => {
      if (new Set(values).size > 1) throw new Error(what + ' of two batches: ' + values.join());
    };
    let last = 0;
    const awaitsFlushes = () => !workerData.isLeft && Atomics.load(workerData.flushes, 0) < 4;
    for (let i = 0; i < workerData.reads || awaitsFlushes(); i++) {
      const counter = Number(text(reader.get('counter')));
      if (counter < last) throw new Error('counter fell from ' + last + ' to ' + counter);
      last = counter;
      const group = 'group' + (i % 50) + ':';
      alike(reader.getMany([group + 0, group + 1, group + 2]).map(text), 'values');
      if (i % 5 === 0) {
        const rows = [...reader.scan({ prefix: group, reverse: i % 2 === 0 })];
        if (rows.length % 3 !== 0) throw new Error(rows.length + ' rows of a group');
        alike(rows.map(({ value }) => text(value)), 'rows');
      }
      if (i % 100 === 0) {
        const snapshot = reader.snapshot();
        const read = () => [...reader.scan({ snapshot })].map(({ key, value }) => text(key) + text(value));
        const [first, again] = [read(), read()];
        if (first.join() !== again.join()) throw new Error('a snapshot has changed');
        if (i > 0 || !workerData.isLeft) snapshot.close();
      }
    }
    if (workerData.isLeft) {
      reader.scan().next();
      parentPort.postMessage('left');
      for (;;) reader.get('counter');
    }
    reader.close();
  });
`;

const WRITER = `
  import { Worker } from 'node:worker_threads';
  const [, library, directory, memtable] = process.argv;
  const { open } = await import(library);
  const db = await open(directory, { memtable, memtableBytes: 1 << 18, tableBytes: 1 << 18, l0CompactionTrigger: 2 });
  const flushes = new Int32Array(new SharedArrayBuffer(4));
  const start = (reads, isLeft) =>
    new Worker(process.env.READER, { eval: true, workerData: { library, handle: db.handle, reads, isLeft, flushes } });
  const ended = (worker) => new Promise((resolve, reject) => worker.on('error', reject).on('exit', resolve));
  let isOver = false;
  const readers = Promise.all([ended(start(4000, false)), ended(start(4000, false))]).finally(() => (isOver = true));
  const left = start(100, true);
  left.on('message', () => left.terminate());
  const gone = ended(left);
  let n = 0;
  while (!isOver) {
    const batches = [];
    for (let i = 0; i < 8; i++) {
      const group = 'group' + (++n * 7) % 50 + ':';
      const value = String(n).padEnd(n % 400, '.');
      const puts = [0, 1, 2].map((row) => ({ type: 'put', key: group + row, value }));
      const first = n % 20 === 0 ? [{ type: 'deleteRange', start: group, end: group + '~' }] : [];
      const rest = n % 40 === 0 ? [] : puts;
      batches.push(db.batch([...first, ...rest, { type: 'put', key: 'counter', value: String(n) }]));
    }
    await Promise.all(batches);
    if (n % 80 === 0) Atomics.store(flushes, 0, db.stats().flush.completed);
    await new Promise(setImmediate);
  }
  const codes = await readers;
  await gone;
  while (process.platform === 'linux' && db.stats().readers.snapshots > 0) await new Promise(setImmediate);
  console.log(JSON.stringify({ codes, hasFlushed: flushes[0] > 3 }));
  await db.close();
`;

it.each(['art', 'skiplist'])('readers never see half of a batch (%s)', (memtable) => {
  const args = ['--input-type=module', '--eval', WRITER, LIBRARY, temporaryDirectory(), memtable];
  const { stdout, stderr } = runNode(args, { READER });
  expect(stderr).toBe('');
  expect(JSON.parse(stdout)).toEqual({ codes: [0, 0], hasFlushed: true });
});

const SHARD = `
  import('node:worker_threads').then(async ({ parentPort, workerData }) => {
    const { attach, open } = await import(workerData.library);
    const db = await open(workerData.directory);
    await db.put('name', workerData.directory);
    // The listener keeps this thread alive while the other one reads.
    parentPort.on('message', (handle) => {
      const [name] = [...attach(handle).scan()].map(({ value }) => new TextDecoder().decode(value));
      parentPort.postMessage(name);
    });
    parentPort.postMessage(db.handle);
  });
`;

it('threads with a database each attach to each other at the same time', async () => {
  const directories = [temporaryDirectory(), temporaryDirectory()];
  const workers = directories.map(
    (directory) => new Worker(SHARD, { eval: true, workerData: { library: LIBRARY, directory } }),
  );
  const answers = (): Promise<unknown[]> =>
    Promise.all(workers.map(async (worker) => ((await once(worker, 'message')) as unknown[])[0]));
  const [first, second] = await answers();
  const names = answers();
  workers[0]?.postMessage(second);
  workers[1]?.postMessage(first);
  expect(await names).toEqual([...directories].reverse());
  await Promise.all(workers.map((worker) => worker.terminate()));
});

const OBJECT_READER = `
  import('node:worker_threads').then(async ({ parentPort, workerData }) => {
    const { attach } = await import(workerData.library);
    const reader = attach(workerData.handle, { keyEncoding: 'utf8', valueEncoding: 'object' });
    parentPort.postMessage([reader.get('flushed'), ...[...reader.scan()].map(({ value }) => value)]);
    reader.close();
  });
`;

it('a reader thread decodes rows of the encoding object', async () => {
  const { open } = (await import(LIBRARY)) as typeof Library;
  await using db = await open(temporaryDirectory(), { keyEncoding: 'utf8', valueEncoding: 'object' });
  const row = { name: 'Zoë', at: new Date(5), photo: Uint8Array.of(1), roles: new Set([7n]) };
  await db.put('flushed', row);
  await db.flush();
  await db.put('recent', [row]);
  const worker = new Worker(OBJECT_READER, { eval: true, workerData: { library: LIBRARY, handle: db.handle } });
  const [[rows]] = await Promise.all([once(worker, 'message'), once(worker, 'exit')]);
  expect(rows).toEqual([row, row, [row]]);
});
