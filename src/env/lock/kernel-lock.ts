/**
 * A lock on an open file that the kernel releases with the process, by the optional native package
 * fs-native-extensions (open-file-description locks on Linux, flock on macOS, LockFileEx on Windows). Node itself
 * has none. It also works between containers, and on network disks that support it.
 */

import { closeSync, existsSync, openSync } from 'node:fs';
import { join } from 'node:path';
import { loadOptional, resolveOptional } from '../optional-package.js';
import { ADDON_FOLDER, KERNEL_LOCK_RANGE } from '../platform/locks.js';

/** The errors of a file system that has no locks. Any other failure counts as a held lock. */
const NO_LOCKS = new Set(['ENOLCK', 'ENOTSUP', 'EOPNOTSUPP', 'ENOSYS', 'EINVAL']);

const PACKAGE = 'fs-native-extensions';
/** The version that package.json asks for. */
const ADDON_VERSION = '1.6.0';

/** Returns false or throws if the lock is held. */
type TryLock = (descriptor: number, offset: number, length: number) => boolean;

interface Addon {
  /** @throws an error with the code EAGAIN if the lock is held */
  tryLock(descriptor: number, offset: number, length: number, isExclusive: boolean): void;
}

export type KernelLock = 'taken' | 'held' | 'unavailable';

/** Tries to lock an open file, which must be writable. Closing the descriptor releases it. */
export function tryKernelLock(descriptor: number): KernelLock {
  const tryLock = loadTryLock();
  if (tryLock === undefined) return 'unavailable';
  try {
    return tryLock(descriptor, KERNEL_LOCK_RANGE.offset, KERNEL_LOCK_RANGE.length) ? 'taken' : 'held';
  } catch (error) {
    return NO_LOCKS.has(String((error as NodeJS.ErrnoException).code)) ? 'unavailable' : 'held';
  }
}

/**
 * Locks a new file and verifies that the lock excludes others, because some systems and file systems grant every lock
 * request. Returns false if it does not.
 */
export function takeKernelLock(path: string, descriptor: number): boolean {
  if (tryKernelLock(descriptor) !== 'taken') return false;
  const other = openSync(path, 'r+');
  try {
    return tryKernelLock(other) === 'held';
  } finally {
    closeSync(other);
  }
}

/** Null before the first attempt to load the package, and undefined if the package is absent. */
let loaded: TryLock | undefined | null = null;

function loadTryLock(): TryLock | undefined {
  if (loaded !== null) return loaded;
  // Deno and Bun lack libuv functions that the package calls, and exit silently at the first such call.
  const isNode = !('Deno' in globalThis) && process.versions['bun'] === undefined;
  loaded = isNode ? (loadAddon() ?? loadPackage()) : undefined;
  return loaded;
}

function loadPackage(): TryLock | undefined {
  const native = loadOptional(PACKAGE) as { tryLock?: TryLock } | undefined;
  return typeof native?.tryLock === 'function' ? native.tryLock : undefined;
}

/**
 * Loads the package's add-on without its JavaScript, whose search for the add-on takes a tenth of a program's start-up.
 * The add-on's interface is private, so this function returns undefined for any other version. Alpine cannot run the
 * add-on for glibc.
 */
function loadAddon(): TryLock | undefined {
  const manifestPath = resolveOptional(`${PACKAGE}/package`);
  if (manifestPath === undefined) return undefined;
  const manifest = loadOptional(manifestPath) as { version?: string } | undefined;
  if (manifest?.version !== ADDON_VERSION || existsSync('/etc/alpine-release')) return undefined;
  // The package's `exports` hide the add-on, so only an absolute path reaches it.
  const path = join(manifestPath, '../prebuilds', ADDON_FOLDER, `${PACKAGE}.node`);
  const addon = loadOptional(path) as Addon | undefined;
  if (addon === undefined) return undefined;
  return (descriptor, offset, length) => {
    addon.tryLock(descriptor, offset, length, true);
    return true;
  };
}
