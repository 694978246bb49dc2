/** One run of bench:host. It takes its settings as JSON, and prints its figures as JSON. */

import { pbkdf2 } from 'node:crypto';
import { existsSync, mkdirSync, openSync, readFileSync, readSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { ENGINES } from './engines.mjs';
import { LOADS } from './loads.mjs';

const IN_PROGRESS_MAX = 1024;
/** The time that the last request has to finish. */
const GRACE_MS = 150;
const HASHES = 32;
const HASH_ITERATIONS = 100_000;
const SCHEDSTAT = '/proc/thread-self/schedstat';

const settings = JSON.parse(process.argv[2]);
const load = LOADS[settings.load];
const loadMs = 10 * settings.percent * load.seconds;
const offered = Math.ceil((load.rate * loadMs) / 1000);

const syncCount = () => statSync(process.env.SYNC_TALLY).size;
const open = (name) => ENGINES[settings.engine]({ ...settings, ...load, directory: join(settings.directory, name) });

function statusMib(name) {
  const status = readFileSync('/proc/self/status', 'latin1');
  return Number(new RegExp(`${name}:\\s+(\\d+)`).exec(status)[1]) / 1024;
}

/**
 * Returns a clock that stands still while this thread waits for a core, so that other threads and programs do not count
 * as blocks.
 */
function ownClock() {
  if (!existsSync(SCHEDSTAT)) return () => performance.now();
  const [file, bytes] = [openSync(SCHEDSTAT), Buffer.alloc(80)];
  const waitedMs = () => Number(bytes.toString('latin1', 0, readSync(file, bytes, 0, 80, 0)).split(' ')[1]) / 1e6;
  return () => {
    for (;;) {
      const [waited, now] = [waitedMs(), performance.now()];
      if (waited === waitedMs()) return now - waited;
    }
  };
}

/** Starts to sample the event loop and the memory, and returns the maxima, which keep growing. */
function watchHost() {
  const peaks = { blockMs: 0, anonymousMib: statusMib('RssAnon') };
  const ownNow = ownClock();
  let lastMs = ownNow();
  setInterval(() => {
    const nowMs = ownNow();
    peaks.blockMs = Math.max(peaks.blockMs, nowMs - lastMs);
    lastMs = nowMs;
  }, 1);
  setInterval(() => (peaks.anonymousMib = Math.max(peaks.anonymousMib, statusMib('RssAnon'))), 100);
  return peaks;
}

async function offerRequests(db) {
  const startMs = performance.now();
  const running = new Map();
  let [started, served, slowestMs, isOver] = [0, 0, 0, false];
  const hash = () => isOver || pbkdf2('password', 'salt', HASH_ITERATIONS, 32, 'sha256', hash);
  if (settings.isHashing) for (let i = 0; i < HASHES; i++) hash();
  async function serve(i) {
    running.set(i, performance.now());
    await load.request(db, i, open);
    slowestMs = Math.max(slowestMs, performance.now() - running.get(i));
    running.delete(i);
    served++;
  }
  const arrivals = setInterval(() => {
    // A backlog starts in small steps, so that it does not cause a block itself.
    const step = Math.ceil(load.rate / 250);
    const due = Math.min(offered, ((performance.now() - startMs) * load.rate) / 1000, started + step);
    while (started < due && running.size < IN_PROGRESS_MAX) void serve(started++);
  }, 1);
  await sleep(loadMs + GRACE_MS);
  clearInterval(arrivals);
  isOver = true;
  const waits = Array.from(running.values(), (sinceMs) => performance.now() - sinceMs);
  return { slowestMs: Math.max(slowestMs, ...waits), served };
}

mkdirSync(settings.directory);
const db = await open('main');
for (let i = 0; i < 3; i++) await Promise.all([db.put('warm', 'up'), db.get('warm')]);
const syncsBefore = syncCount();
const peaks = watchHost();
const { slowestMs, served } = await offerRequests(db);
await db.settle?.();
// The timer must run once more to see the last block.
await sleep(3);
const figures = {
  'longest block, ms': peaks.blockMs,
  'syncs on the thread': syncCount() - syncsBefore,
  'slowest request, ms': slowestMs,
  'served, %': (100 * served) / offered,
  'peak memory, MiB': statusMib('VmHWM'),
  'anonymous, MiB': peaks.anonymousMib,
};
// The process does not close its databases, which would wait for their backlog.
process.stdout.write(JSON.stringify(figures), () => process.exit(0));
