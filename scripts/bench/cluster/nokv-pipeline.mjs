/**
 * Keeps several writes of one connection in flight, and prints one line of JSON. It takes the arguments of
 * nokv-load.mjs, followed by a latency in milliseconds and, optionally, another checkout whose built client it uses.
 *
 *   pipeline-put    each caller puts one shared key in a loop
 *   pipeline-add    each caller adds to one shared counter. The run fails unless the counter is exact
 *   pipeline-keys   each caller puts a key of its own, so no write waits for another
 */

import { syncBuiltinESMExports } from 'node:module';
import net from 'node:net';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';

const KEY = 'k0.pipeline';
const OWN_CHECKOUT = fileURLToPath(new URL('../../..', import.meta.url));

const [addresses, operation, callers, seconds, , , latencyMs, checkout = OWN_CHECKOUT] = process.argv.slice(2);

/**
 * Delays all that this process receives. A relay would not do, because the client dials the addresses that the stores
 * advertise.
 */
function delayInput(ms) {
  const dial = net.connect;
  net.connect = ({ onread, ...options }) => {
    const callback = (length, buffer) => {
      const bytes = Buffer.from(buffer.subarray(0, length));
      setTimeout(() => {
        buffer.set(bytes);
        onread.callback(length, buffer);
      }, ms);
    };
    return dial({ ...options, onread: { ...onread, callback } });
  };
  syncBuiltinESMExports();
}

if (Number(latencyMs) > 0) delayInput(Number(latencyMs));
const { connect } = await import(pathToFileURL(join(checkout, 'dist/client/index.js')).href);
const db = await connect(addresses.split(','), { valueEncoding: 'json' });
await db.put(KEY, 0);
const write = {
  'pipeline-put': (caller) => db.put(KEY, caller),
  'pipeline-add': () => db.add(KEY, 1),
  'pipeline-keys': (caller) => db.put(`${KEY}.${caller}`, caller),
}[operation];
const times = [];
const beganMs = performance.now();
const cpuBefore = process.cpuUsage();

async function run(_, caller) {
  for (let startMs = beganMs; startMs < beganMs + 1000 * Number(seconds);) {
    await write(caller);
    const nowMs = performance.now();
    times.push(nowMs - startMs);
    startMs = nowMs;
  }
}

await Promise.all(Array.from({ length: Number(callers) }, run));
const done = times.length;
const { user, system } = process.cpuUsage(cpuBefore);
const perSecond = Math.round((1000 * done) / (performance.now() - beganMs));
const stored = await db.get(KEY);
await db.close();
if (operation === 'pipeline-add' && stored !== done) {
  throw new Error(`the counter is ${stored} after ${done} increments`);
}
times.sort((a, b) => a - b);
const at = (share) => +times[Math.floor(done * share)].toFixed(2);
const rates = { per_second: perSecond, p50_ms: at(0.5), p99_ms: at(0.99) };
console.log(JSON.stringify({ ...rates, client_cpu_us: +((user + system) / done).toFixed(1), done }));
