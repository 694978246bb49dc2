import { readdirSync, readFileSync } from 'node:fs';

/**
 * True if SIGSTOP has stopped every thread of a process. Linux only.
 * `kill` returns before that: the other threads keep running until one has taken the signal, and each finishes its disk
 * call first.
 */
export function isStopped(pid: number): boolean {
  const tasks = `/proc/${pid}/task`;
  return readdirSync(tasks).every((task) => readFileSync(`${tasks}/${task}/stat`, 'utf8').includes(') T '));
}
