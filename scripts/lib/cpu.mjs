/** Reads the CPU time of processes from /proc, so it needs Linux. */

import { readdirSync, readFileSync } from 'node:fs';

const TICKS_PER_SECOND = 100;

/** Returns the CPU seconds of a process, and those of its children that have ended. */
export function cpuOf(pid) {
  const fields = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ').at(-1).split(' ');
  const secondsAt = (i) => (Number(fields[i]) + Number(fields[i + 1])) / TICKS_PER_SECOND;
  return { own: secondsAt(11), children: secondsAt(13) };
}

/**
 * Returns a function that gives the CPU seconds which the processes have used since this call, in total and in their
 * busiest thread.
 */
export function meterOf(pids) {
  const total = () => pids.reduce((sum, pid) => sum + cpuOf(pid).own, 0);
  const [before, threads] = [total(), threadsOf(pids)];
  return () => ({
    total: total() - before,
    busiest: Math.max(...Array.from(threadsOf(pids), ([id, own]) => own - (threads.get(id) ?? 0))),
  });
}

/** Returns the CPU seconds of each thread by its id. */
function threadsOf(pids) {
  const threads = new Map();
  for (const pid of pids) {
    for (const id of readdirSync(`/proc/${pid}/task`)) {
      try {
        threads.set(id, cpuOf(`${pid}/task/${id}`).own);
      } catch (error) {
        // The thread has just ended.
        if (error.code !== 'ENOENT' && error.code !== 'ESRCH') throw error;
      }
    }
  }
  return threads;
}
