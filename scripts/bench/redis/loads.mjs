/**
 * The loads of cluster.mjs. A target has `ports`, over which the clients are spread, and `hasReplicas` if a write needs
 * a WAIT to be replicated. redis-benchmark cannot send WAIT, and a client library would cost more than Redis does, so
 * the commands use bare sockets.
 */

import { once } from 'node:events';
import { createRequire } from 'node:module';
import { connect } from 'node:net';
import { join, resolve } from 'node:path';

const CLIENTS = 50;
const VALUE = 'x'.repeat(100);
const LETTERS = 'abcdefghijklmnopqrstuvwxyz0123456789';
const SCRIPT = "local n = redis.call('INCR', KEYS[1]) redis.call('PEXPIRE', KEYS[1], 600000) return n";
const WORKER_CONCURRENCY = 16;
const JOBS_AHEAD = 200;
const JOBS_PER_CALL = 50;

const below = (count) => Math.floor(Math.random() * count);

/** Each command gets the start of a key. The first letters of the keys spread them over all regions. */
export const COMMANDS = {
  set: (key) => ['SET', `${key}:string`, VALUE],
  get: (key) => ['GET', `${key}:string`],
  incr: (key) => ['INCR', `${key}:counter`],
  lpush: (key) => ['LPUSH', `${key}:list`, VALUE],
  hset: (key) => ['HSET', `${key}:hash`, `field${below(1000)}`, VALUE],
  zadd: (key) => ['ZADD', `${key}:zset`, `${below(1e6)}`, `member${below(1000)}`],
  eval: (key) => ['EVAL', SCRIPT, '1', `${key}:script`],
};

const encode = (words) => `*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join('')}`;
const WAIT = encode(['WAIT', '1', '0']);

/**
 * Sends one request after another until `endMs`, and resolves to their number. Each request has `replies` replies
 * without arrays.
 */
async function runClient(port, next, replies, endMs) {
  const socket = connect(port, '127.0.0.1').setNoDelay().setEncoding('latin1');
  await once(socket, 'connect');
  return new Promise((done, fail) => {
    let [count, left, rest] = [0, replies, ''];
    socket.on('error', fail).on('close', () => fail(new Error('the server has closed a connection')));
    socket.on('data', (chunk) => {
      const lines = (rest + chunk).split('\r\n');
      rest = lines.pop();
      for (const line of lines) {
        if (line[0] === '-') fail(new Error(line));
        // The value of a bulk string follows on a line of its own.
        if (line[0] !== '$' || line === '$-1') left--;
      }
      if (left > 0) return;
      [count, left] = [count + 1, replies];
      if (performance.now() < endMs) socket.write(next());
      else done(count);
    });
    socket.write(next());
  }).finally(() => socket.destroy());
}

export async function commandRate({ ports, hasReplicas }, name, { seconds, keys, pipeline = 1 }) {
  const wait = hasReplicas && name !== 'get' ? WAIT : '';
  const next = () => {
    let request = '';
    for (let i = 0; i < pipeline; i++) {
      const number = below(keys);
      request += encode(COMMANDS[name](`${LETTERS[number % LETTERS.length]}${number}`));
    }
    return request + wait;
  };
  const replies = pipeline + (wait === '' ? 0 : 1);
  const startMs = performance.now();
  const clients = Array.from({ length: CLIENTS }, (_, i) =>
    runClient(ports[i % ports.length], next, replies, startMs + 1000 * seconds),
  );
  const counts = await Promise.all(clients);
  return (1000 * pipeline * counts.reduce((a, b) => a + b)) / (performance.now() - startMs);
}

/** One producer keeps a queue filled with empty jobs, and three workers complete them. BullMQ sends no WAIT. */
export async function jobRate({ ports }, name, { seconds, bullmq }) {
  const { Queue, Worker } = createRequire(join(resolve(bullmq), 'index.js'))('bullmq');
  const optionsOf = (i) => ({ connection: { host: '127.0.0.1', port: ports[i % ports.length] } });
  const queue = new Queue(name, { ...optionsOf(0), defaultJobOptions: { removeOnComplete: true } });
  const workers = [0, 1, 2].map(
    (i) => new Worker(name, async () => undefined, { ...optionsOf(i), concurrency: WORKER_CONCURRENCY }),
  );
  let [added, completed, failure, onProgress] = [0, 0, undefined, () => undefined];
  for (const worker of workers) {
    worker.on('completed', () => onProgress(completed++));
    worker.on('error', (error) => onProgress((failure ??= error)));
  }
  try {
    await Promise.all([queue, ...workers].map((one) => one.waitUntilReady()));
    const startMs = performance.now();
    while (performance.now() < startMs + 1000 * seconds && failure === undefined) {
      if (added - completed >= JOBS_AHEAD) {
        await new Promise((wake) => (onProgress = wake));
      } else {
        await queue.addBulk(Array.from({ length: JOBS_PER_CALL }, () => ({ name: 'job', data: {} })));
        added += JOBS_PER_CALL;
      }
    }
    if (failure !== undefined) throw failure;
    return (1000 * completed) / (performance.now() - startMs);
  } finally {
    await Promise.all([queue, ...workers].map((one) => one.close()));
  }
}
