/**
 * The limit on open descriptors. Linux shows it in /proc (proc_pid_limits(5)), and Windows has no such limit for
 * sockets.
 */

import { readOpenFilesMax } from '../node-host.js';

/**
 * Returns the limit, or Infinity if there is none or it is unknown. `process.report.getReport()` has the limit too, but
 * it blocks the thread for a reverse DNS lookup of every open socket.
 */
export function descriptorLimit(): number {
  return readOpenFilesMax() ?? (process.platform === 'win32' ? Infinity : limitOfShell());
}

/** A child process inherits the limit. */
function limitOfShell(): number {
  const { spawnSync } = process.getBuiltinModule('node:child_process');
  const { stdout } = spawnSync('/bin/sh', ['-c', 'ulimit -n'], { encoding: 'latin1' });
  return Number(stdout) || Infinity;
}
