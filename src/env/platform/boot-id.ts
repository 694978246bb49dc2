/**
 * The boot id, which tells recovery whether the machine has restarted since a file was written. It is '' where the
 * system has none, or hides it from this process.
 *
 * - Linux has it in /proc/sys/kernel/random/boot_id.
 * - macOS has the read-only sysctl `kern.bootsessionuuid` (xnu, bsd/kern/kern_sysctl.c), which the kernel generates
 *   once when it starts (`IOPMrootDomain::start` in iokit/Kernel/IOPMrootDomain.cpp). Node can read it only by running
 *   a program.
 * - On Windows, Node offers none. A boot time computed from the uptime moves with the wall clock, and an id that
 *   changes under a living process would make its lock look abandoned.
 */

import { readFileSync } from 'node:fs';
import { workerThreads } from '../workers/worker-threads.js';

const SYSCTL = '/usr/sbin/sysctl';
const SYSCTL_TIMEOUT_MS = 5000;
/** The key of the id in the environment data of `node:worker_threads`, which every new thread inherits. */
const SHARED_KEY = 'nokv.bootId';

interface DenoGlobal {
  readonly permissions: { querySync(query: { name: 'run'; command: string }): { state: string } };
}

/** Returns a function that always gives the same boot id. On macOS, the first such call in a process runs a program. */
export function bootIdSource(): () => string {
  if (process.platform === 'darwin') return bootSessionId;
  // On Windows, the path would name an ordinary file of the current drive.
  const id = process.platform === 'win32' ? '' : readProcBootId();
  return () => id;
}

/**
 * Call this before starting a thread that needs the boot id, so that the thread inherits the id instead of running the
 * program again.
 */
export function shareBootId(): void {
  if (process.platform === 'darwin') bootSessionId();
}

/**
 * True if all processes with this machine's boot id see the same pids. The containers of Linux share the id, but not
 * their pids.
 */
export function hasOnePidSpacePerBoot(): boolean {
  return process.platform === 'darwin';
}

function readProcBootId(): string {
  try {
    return parseBootId(readFileSync('/proc/sys/kernel/random/boot_id', 'latin1'));
  } catch {
    return '';
  }
}

/** A failure is remembered too, so that the id never changes while the process lives. */
function bootSessionId(): string {
  const threads = workerThreads();
  const known: unknown = threads.getEnvironmentData(SHARED_KEY);
  if (typeof known === 'string') return known;
  const id = runSysctl();
  threads.setEnvironmentData(SHARED_KEY, id);
  return id;
}

function runSysctl(): string {
  try {
    // Deno would prompt the user for a permission that is not granted (docs.deno.com/api/deno/~/Deno.Permissions).
    const { Deno: deno } = globalThis as { readonly Deno?: DenoGlobal };
    if (deno && deno.permissions.querySync({ name: 'run', command: SYSCTL }).state !== 'granted') return '';
    const output = process.getBuiltinModule('node:child_process').execFileSync(SYSCTL, ['-n', 'kern.bootsessionuuid'], {
      cwd: '/',
      env: {},
      encoding: 'latin1',
      stdio: ['ignore', 'pipe', 'ignore'],
      timeout: SYSCTL_TIMEOUT_MS,
    });
    return parseBootId(output);
  } catch {
    // A sandbox or Node's permission model may forbid the program.
    return '';
  }
}

/** Returns '' for a text that does not fit into the header of a log. */
function parseBootId(text: string): string {
  const id = text.trim();
  return /^[\x21-\x7e]{1,64}$/.test(id) ? id : '';
}
