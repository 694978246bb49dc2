/**
 * Measures the goodput of puts at the capacity of a cluster, and then at a multiple of it.
 *
 * The capacity is the rate of a closed loop, in which each writer waits for its last put. The overload is an open loop:
 * puts start at a fixed rate whatever becomes of the earlier ones, and a failed put is not retried. The capacity
 * changes as the data grows and regions split, so it is measured before and after the overload. The offered load is a
 * multiple of the first figure, and the goodput is compared with the mean of both.
 *
 * The speed of a machine may vary too. A control cluster shares the cores of the first cluster, and runs the closed
 * loop throughout. The capacity is then its rate during the overload. That assumes that both clusters get equal shares
 * of the cores.
 */

import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { availableParallelism } from 'node:os';
import { setTimeout as pause } from 'node:timers/promises';
import { Worker } from 'node:worker_threads';
import { connectWriters } from './overload-writers.mjs';

/** The longest time for which the open loop starts puts without yielding to the event loop. */
const STEP_MS = 25;
const WARM_SECONDS = 5;

function percentile(times, share) {
  times.sort((a, b) => a - b);
  return Math.round(times[Math.floor(times.length * share)] ?? 0);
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
    none_p90_ms: percentile(times.none, 0.9),
    unknown: times.unknown.length,
    longest_ms: Math.round(longestMs),
  };
}

/**
 * Gives this process the last core, and the servers all others. The generator needs more CPU time under overload, and
 * would otherwise take it from the servers. Returns false if `taskset` is missing or fails.
 */
function separateCores(serverPids) {
  const last = availableParallelism() - 1;
  const pin = (cores, pid) => spawnSync('taskset', ['-apc', cores, String(pid)]).status === 0;
  return last > 0 && serverPids.every((pid) => pin(`0-${last - 1}`, pid)) && pin(`${last}`, process.pid);
}

/**
 * Starts the writers of the control cluster in another thread, so that the open loop does not block their event loop.
 */
async function startControl(addresses, load) {
  const program = new URL('overload-control.mjs', import.meta.url);
  const worker = new Worker(program, { workerData: { addresses, load } });
  await once(worker, 'message');
  return {
    closedLoop: async (seconds) => {
      worker.postMessage(seconds);
      const [perSecond] = await once(worker, 'message');
      return perSecond;
    },
    close: () => worker.terminate(),
  };
}

/**
 * Takes 5/3 of `load.seconds`, plus the warm-up and the end of the last puts. Each cluster is given by its `addresses`
 * and `pids`.
 */
export async function measureOverload(cluster, load, controlCluster) {
  const { factor, keys, valueBytes, seconds } = load;
  const hasOwnCore = separateCores([...cluster.pids, ...(controlCluster?.pids ?? [])]);
  const writers = await connectWriters(cluster.addresses, load);
  const control = controlCluster && (await startControl(controlCluster.addresses, load));
  const measureCapacity = (time) => Promise.all([writers.closedLoop(time), control?.closedLoop(time)]);
  try {
    await measureCapacity(WARM_SECONDS);
    const [before, controlBefore] = await measureCapacity(seconds / 3);
    const [overload, during] = await Promise.all([
      openLoop(writers.put, factor * before, seconds),
      control?.closedLoop(seconds),
    ]);
    const [after, controlAfter] = await measureCapacity(seconds / 3);
    const capacity = during ?? (before + after) / 2;
    return {
      keys: keys === Infinity ? 'distinct' : keys,
      value_bytes: valueBytes,
      generator_has_core: hasOwnCore,
      capacity_before: Math.round(before),
      capacity_after: Math.round(after),
      ...(control && {
        control_before: Math.round(controlBefore),
        control_after: Math.round(controlAfter),
      }),
      capacity_per_second: Math.round(capacity),
      ...overload,
      offered_factor: +(overload.offered_per_second / capacity).toFixed(1),
      goodput_percent: Math.round((100 * overload.goodput_per_second) / capacity),
    };
  } finally {
    await Promise.all([writers.close(), control?.close()]);
  }
}
