/**
 * Starts every thread of nokv. A thread must work however the application was started, so by default it takes none of
 * the flags on Node's command line, runs none of the application's preloads, and needs no current directory.
 */

import { realpathSync } from 'node:fs';
import type { Worker, WorkerOptions } from 'node:worker_threads';
import { errnoOf } from '../system-error.js';
import { workerThreads } from './worker-threads.js';

export type ThreadOptions = Pick<
  WorkerOptions,
  'name' | 'workerData' | 'resourceLimits' | 'execArgv' | 'trackUnmanagedFds'
>;

/**
 * A word of NODE_OPTIONS. Spaces separate words, except between double quotes, where a backslash escapes the next
 * character.
 */
const WORD = /(?:[^ "]|"(?:\\.|[^"\\])*")+/g;
const PRELOAD = /^"?(-r|--require|--import|--(experimental[-_])?loader)"?[= ]/;
/** Under Yarn's Plug'n'Play, a thread needs these preloads to find any package, such as the one for the kernel lock. */
const YARN_PRELOAD = /[\\/]\.pnp\.(c?js|loader\.mjs)"?$/;
/**
 * These flags decide how a thread connects, finds packages and warns, and what it may access. Node accepts them for a
 * thread.
 */
const SETTINGS = [
  /^"?--(tls-(min-v|max-v|keylog)|dns-result-order|(no-)?network-family-autoselection)/,
  /^"?--(no-warnings|preserve-symlinks|(experimental-)?permission|allow-(fs-|net|worker|addons))/,
];

const isSetting = (flag: string): boolean => SETTINGS.some((pattern) => pattern.test(flag));

/**
 * Returns the SETTINGS on Node's command line, as the `execArgv` of a thread that loads modules and opens connections.
 */
export function commandLineSettings(): string[] {
  let isKept = false;
  // A word that is no flag is the value of the flag before it.
  return process.execArgv.filter((word) => (isKept = word.startsWith('-') ? isSetting(word) : isKept));
}

/**
 * `code` is the URL of a file, or a text that is valid both as a script and as a module. @throws the errors of
 * `new Worker`
 */
export function startThread(code: string | URL, options: ThreadOptions): Worker {
  const isText = typeof code === 'string';
  const isCwdDeleted = isCurrentDirectoryDeleted();
  const execArgv = [...(options.execArgv ?? []), ...(isCwdDeleted ? flagsForDeletedDirectory(isText) : [])];
  const start = (flags?: readonly string[]): Worker => {
    const env = flags && { ...process.env, NODE_OPTIONS: flags.join(' ') };
    // eslint-disable-next-line no-restricted-syntax -- This is the one place that starts threads.
    return new (workerThreads().Worker)(code, { ...options, eval: isText, execArgv, env });
  };
  const flags = flagsOf(process.env['NODE_OPTIONS'] ?? '');
  if (!flags.some((flag) => PRELOAD.test(flag))) return start();
  // Yarn's files have usually been deleted with the directory. The other mechanisms of the workdir's lock need no
  // package.
  const yarnFlags = isCwdDeleted ? [] : flags.filter((flag) => YARN_PRELOAD.test(flag));
  try {
    return start([...yarnFlags, ...flags.filter((flag) => !PRELOAD.test(flag))]);
  } catch (error) {
    // Node refuses flags that apply to the whole process, such as --title, and has no list of them.
    if ((error as NodeJS.ErrnoException).code !== 'ERR_WORKER_INVALID_EXEC_ARGV') throw error;
    return start([...yarnFlags, ...flags.filter(isSetting)]);
  }
}

/** Splits NODE_OPTIONS into flags, each with its value and its quotes. */
function flagsOf(nodeOptions: string): string[] {
  const flags: string[] = [];
  for (const word of nodeOptions.match(WORD) ?? []) {
    flags.push(/^"?-/.test(word) ? word : `${flags.pop() ?? ''} ${word}`);
  }
  return flags;
}

/** This function asks the system, because `process.cwd` caches its result. */
function isCurrentDirectoryDeleted(): boolean {
  try {
    realpathSync.native('.');
    return false;
  } catch (error) {
    return errnoOf(error) === 'ENOENT';
  }
}

/**
 * Node calls `process.cwd` while it starts a thread (lib/internal/main/worker_thread.js). Only the first call in a
 * thread throws, and later ones return ''. The loader of preloads catches that error, so preloading a built-in module
 * gets the thread past it. Node then cannot build the URL of a script from the empty path, but it can build that of a
 * module.
 *
 * Calling `process.chdir` instead would change the meaning of the application's relative paths, and only the main
 * thread may call it.
 */
function flagsForDeletedDirectory(isText: boolean): string[] {
  return ['--require', 'node:path', ...(isText ? ['--input-type=module'] : [])];
}
