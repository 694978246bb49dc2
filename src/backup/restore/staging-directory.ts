/**
 * Private directories in which a command unpacks a backup for its own use. The owner holds the lock of its directory,
 * and writes to the directory only under that lock. A free lock of a directory with data therefore proves that the
 * owner has died.
 */

import { newKey } from '../../base/crypto/secret-key.js';
import { keysOf } from '../../base/encryption-keys/keys.js';
import type { Env, Fs } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { OWNER_ONLY } from '../../base/files/file-access.js';
import { LOCK_NAME } from '../../base/files/marker-names.js';
import { lockOffThread, lockPatiently } from '../../base/files/patient-lock.js';
import { runBlocking, runOffThread } from '../../base/files/sync-steps.js';
import { newIdentity } from '../../engine/files/unique-identity.js';
import { removeDirectorySteps } from './restore-directory.js';

/** A younger directory without data is left alone, because its owner may be about to lock it. */
const GRACE_MS = 60_000;
const UNIQUE_SUFFIX = /^(\d+)-[0-9a-f]{16}$/;

/** Returns a path that no other run uses. `removeAbandoned` recognizes it by the same prefix. */
export function newStagingPath({ fs, clock, random }: Env, parent: string, prefix: string): string {
  return fs.join(parent, `${prefix}${Math.floor(clock.nowMs())}-${newIdentity(random)}`);
}

/**
 * Removes the directories of `newStagingPath` that killed runs have left. With `uid`, it removes only the directories
 * of that user, because another user could replace a subdirectory with a link during the removal. @throws (rejects)
 * IoError if `parent` cannot be listed
 */
export async function removeAbandoned(env: Env, parent: string, prefix: string, uid?: number): Promise<void> {
  const { fs, clock, log } = env;
  for (const name of fs.stat(parent) === undefined ? [] : fs.list(parent)) {
    const createdMs = name.startsWith(prefix) && UNIQUE_SUFFIX.exec(name.slice(prefix.length))?.[1];
    if (typeof createdMs !== 'string') continue;
    const path = fs.join(parent, name);
    try {
      if (fs.lstat(path)?.isDirectory !== true) continue;
      if (uid !== undefined && fs.accessOf?.(path)?.uid !== uid) continue;
      if (clock.nowMs() - Number(createdMs) >= GRACE_MS || dataIn(fs, path).length > 0) await removeStaging(env, path);
    } catch (error) {
      if (!(error instanceof NokvError)) throw error;
      log.write('debug', 'staging directory not removed', { name, message: error.message });
    }
  }
}

/** Removes a staging directory if it exists. @throws (rejects) LockedError if another run uses it; IoError */
export async function removeStaging(env: Env, directory: string): Promise<void> {
  if (env.fs.stat(directory) !== undefined) await lockAndRemove(env, directory, () => Promise.resolve());
}

/**
 * Returns the environment for the temporary databases of a target. If the target is encrypted, they get a random key
 * that only this process has, so that a killed run leaves nothing readable behind.
 */
export function stagingEnv(env: Env, isSealed: boolean): Env {
  const encryptionKey = isSealed || keysOf(env, 'encryptionKey').length > 0 ? [newKey(env)] : [];
  return { ...env, keys: { encryptionKey, backupKey: keysOf(env, 'backupKey') } };
}

/** Runs `work` while `directory` exists and is locked. @throws (rejects) as `removeStaging`; the errors of `work` */
export async function withStaging<T>(env: Env, directory: string, work: () => Promise<T>): Promise<T> {
  await removeStaging(env, directory);
  env.fs.makeDirectory(directory, OWNER_ONLY);
  return lockAndRemove(env, directory, work);
}

/** The data is removed under the lock, so that two runs never remove it at the same time. */
async function lockAndRemove<T>(env: Env, directory: string, work: () => Promise<T>): Promise<T> {
  const { fs } = env;
  const lock = await lockPatiently(() => lockOffThread(fs, directory), env.clock, env.log);
  try {
    return await work();
  } finally {
    try {
      for (const name of dataIn(fs, directory)) await runOffThread(removeDirectorySteps(fs, fs.join(directory, name)));
    } finally {
      lock.release();
    }
    removeUnlocked(env, directory);
  }
}

/**
 * Another run may lock or remove the directory meanwhile. The data is gone already, so that must not fail the finished
 * work.
 */
function removeUnlocked({ fs, log }: Env, directory: string): void {
  try {
    // Only the small files of the lock are left, and no other run of this thread may get in between.
    runBlocking(removeDirectorySteps(fs, directory));
  } catch (error) {
    if (!(error instanceof NokvError)) throw error;
    log.write('debug', 'staging directory not removed', { directory, message: error.message });
  }
}

/** Returns the names in a directory, other than the files of its lock. */
function dataIn(fs: Fs, directory: string): string[] {
  if (fs.stat(directory) === undefined) return [];
  return fs.list(directory).filter((name) => !name.startsWith(LOCK_NAME));
}
