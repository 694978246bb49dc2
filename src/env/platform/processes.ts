/** What differs between platforms about processes: their signals, their identity and their limits. */

import { closeSync, constants, openSync, readFileSync, type Stats } from 'node:fs';

const IS_WINDOWS = process.platform === 'win32';

/**
 * True if a process can handle a signal that another process sends. On Windows, SIGTERM and SIGINT end the target at
 * once with TerminateProcess, and SIGHUP cannot be sent (libuv, `uv__kill` in src/win/process.c).
 */
export const HAS_SIGNALS: boolean = !IS_WINDOWS;

/**
 * True if a detached child leads a process group, which a negative pid signals (Node, `process.kill` in
 * doc/api/process.md).
 */
export const HAS_PROCESS_GROUPS: boolean = !IS_WINDOWS;

/**
 * The signals besides SIGINT that ask a command to stop. Windows raises SIGBREAK for Ctrl-Break. It raises SIGHUP when
 * the console window closes, and ends the process a few seconds later (Node, "Signal events" in doc/api/process.md).
 */
export const STOP_SIGNALS: readonly NodeJS.Signals[] = IS_WINDOWS ? ['SIGTERM', 'SIGBREAK', 'SIGHUP'] : ['SIGTERM'];

/** The other signals with which a terminal ends a process, without an exit event. */
export const FATAL_SIGNALS: readonly NodeJS.Signals[] = IS_WINDOWS ? [] : ['SIGHUP', 'SIGQUIT'];

/**
 * True if a named pipe that is opened with O_NONBLOCK waits for its first writer. Linux suppresses the hang-up event
 * until then (`fifo_open` in fs/pipe.c). Other systems may report the end of the file at once.
 */
export const CAN_POLL_FIFO: boolean = process.platform === 'linux';

/**
 * True if a write has failed because the reader has closed the pipe. On Windows, versions of libuv without
 * `uv_translate_write_sys_error` (src/win/error.c) may report that as EOF.
 */
export function isClosedPipe({ code }: NodeJS.ErrnoException): boolean {
  return code === 'EPIPE' || (IS_WINDOWS && code === 'EOF');
}

/**
 * True if another process group has the terminal of this process in the foreground. Node has no `tcgetpgrp`, so only
 * Linux can tell, by the fields pgrp and tpgid of /proc/self/stat (proc_pid_stat(5)). Elsewhere the result is false.
 */
export function isBackgroundJob(): boolean {
  if (process.platform !== 'linux') return false;
  try {
    const stat = readFileSync('/proc/self/stat', 'latin1');
    const [, , group, , , foreground] = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
    return Number(foreground) > 0 && foreground !== group;
  } catch {
    return false;
  }
}

/** Marks a start time that comes from ps. It cannot be compared with one from /proc. */
export const PS_PREFIX = 'ps:';
const PS_TIMEOUT_MS = 5_000;

export interface InspectedProcess {
  /** The start time, or '' if the system does not report it. */
  readonly start: string;
  readonly isZombie: boolean;
}

/**
 * Reads the start time from /proc, in clock ticks since boot. Without /proc it asks ps, which gives a date. Windows has
 * neither, and the ps of Git Bash numbers processes in its own way.
 */
export function inspectProcess(pid: number): InspectedProcess {
  if (IS_WINDOWS) return { start: '', isZombie: false };
  const stat = statOf(pid);
  if (stat.length > 0) return { start: stat[19] ?? '', isZombie: stat[0] === 'Z' };
  const { spawnSync } = process.getBuiltinModule('node:child_process');
  const { status, stdout } = spawnSync('ps', ['-o', 'stat=', '-o', 'lstart=', '-p', String(pid)], {
    encoding: 'utf8',
    // The date must not depend on the settings of the caller.
    env: { PATH: process.env['PATH'], LC_ALL: 'C', TZ: 'UTC' },
    timeout: PS_TIMEOUT_MS,
  });
  const [state = '', ...date] = status === 0 ? stdout.trim().split(/\s+/) : [];
  return { start: date.length === 0 ? '' : PS_PREFIX + date.join('-'), isZombie: state[0] === 'Z' };
}

/** Returns the fields of /proc/PID/stat after the program name, which may contain any character. */
function statOf(pid: number): readonly string[] {
  try {
    const text = readFileSync(`/proc/${pid}/stat`, 'utf8');
    return text.slice(text.lastIndexOf(')') + 2).split(' ');
  } catch {
    return [];
  }
}

/** Makes libuv open a file with the share mode 0 (include/uv/win.h, and `fs__open` in src/win/fs.c). */
const UV_FS_O_EXLOCK = 0x1000_0000;

/**
 * Returns whether any process has the file open, or undefined if the system cannot tell. Only Windows can: it refuses
 * an open without sharing while another handle exists, and libuv reports that as EBUSY.
 */
export function isOpenInAnyProcess(path: string): boolean | undefined {
  if (!IS_WINDOWS) return undefined;
  try {
    closeSync(openSync(path, constants.O_RDONLY | UV_FS_O_EXLOCK));
    return false;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EBUSY' ? true : undefined;
  }
}

/** Bytes per unit of `st_blocks`. */
const BLOCK_UNIT = 512;

/**
 * Returns the disk space that a process uses for a file. On Windows it is the size, because files are not sparse there
 * by default.
 */
export function allocatedBytesOf(stat: Stats): number {
  return IS_WINDOWS ? stat.size : stat.blocks * BLOCK_UNIT;
}
