/**
 * Measures the goodput of puts at the capacity of a cluster, and then at a multiple of it.
 *
 * The capacity is the rate of a closed loop, in which each writer waits for its last put. The overload is an open loop: puts start at
 * a fixed rate whatever becomes of the earlier ones, and a failed put is not retried.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { connect } from '../../../dist/client/index.js';

const CONNECTIONS = 8;
/** The writers of the closed loop have this much in flight, which keeps the cluster busy without a refusal. */
const CLOSED_LOOP_BYTES = 4 * 1024 * 1024;
const CLOSED_LOOP_WRITERS_MAX = 1024;
const STEP_MS = 5;

function percentile(times, share) {
  times.sort((a, b) => a - b);
  return Math.round(times[Math.floor(times.length * share)] ?? 0);
}

async function closedLoop(put, writers, seconds) {
  const endMs = performance.now() + 1000 * seconds;
  let done = 0;
  const write = async () => {
    while (performance.now() < endMs) {
      await put();
      if (performance.now() <= endMs) done++;
    }
  };
  await Promise.all(Array.from({ length: writers }, write));
  return done / seconds;
}

async function openLoop(put, perSecond, seconds) {
  const startMs = performance.now();
  const endMs = startMs + 1000 * seconds;
  const times = { done: [], none: [], unknown: [] };
  let [started, ended, inTime, longestMs] = [0, 0, 0, 0];
  const record = (outcome, sinceMs) => {
    const nowMs = performance.now();
    times[outcome].push(nowMs - sinceMs);
    longestMs = Math.max(longestMs, nowMs - sinceMs);
    if (outcome === 'done' && nowMs <= endMs) inTime++;
    ended++;
  };
  for (let nowMs = startMs; nowMs < endMs; nowMs = performance.now()) {
    for (; started < ((nowMs - startMs) * perSecond) / 1000; started++) {
      // A generator that has fallen behind must still let the clients read their responses.
      const sinceMs = performance.now();
      if (sinceMs - nowMs > STEP_MS) break;
      put().then(
        () => record('done', sinceMs),
        (error) => record(error.outcome, sinceMs),
      );
    }
    await pause(1);
  }
  while (ended < started) await pause(50);
  return {
    offered_per_second: Math.round(started / seconds),
    goodput_per_second: Math.round(inTime / seconds),
    done_p50_ms: percentile(times.done, 0.5),
    none: times.none.length,
    none_p50_ms: percentile(times.none, 0.5),
    unknown: times.unknown.length,
    longest_ms: Math.round(longestMs),
  };
}

/** Takes 1.5 times `seconds`, plus one client timeout at most. */
export async function measureOverload(addresses, { factor, keys, valueBytes, seconds }) {
  const dbs = await Promise.all(Array.from({ length: CONNECTIONS }, () => connect(addresses)));
  const value = new Uint8Array(valueBytes).fill(120);
  let next = 0;
  const put = () => dbs[++next % CONNECTIONS].put(`k0.${next % keys}`, value);
  try {
    const writers = Math.min(CLOSED_LOOP_WRITERS_MAX, Math.ceil(CLOSED_LOOP_BYTES / valueBytes));
    await closedLoop(put, writers, 2);
    const capacity = await closedLoop(put, writers, seconds / 2);
    const overload = await openLoop(put, factor * capacity, seconds);
    return {
      keys: keys === Infinity ? 'distinct' : keys,
      value_bytes: valueBytes,
      capacity_per_second: Math.round(capacity),
      ...overload,
      goodput_percent: Math.round((100 * overload.goodput_per_second) / capacity),
    };
  } finally {
    await Promise.all(dbs.map((db) => db.close()));
  }
}
