/**
 * Decides whether a workdir is encrypted, and returns the environment through which to reach its files. Without a key
 * and a key file, only `unlockCorruptWorkdir` touches encryption/, so the open of a plain database never loads that
 * code.
 */

import { checkMayCreatePlain, keysOf } from '../base/encryption-keys/keys.js';
import type { Env } from '../base/env.js';
import { withEncryption } from './encryption/encrypted-fs.js';
import { createKeyFiles, readEncryption } from './encryption/key-files.js';
import { hasKeyFile } from './files/key-file-names.js';

const hasKeys = (env: Env): boolean => keysOf(env, 'encryptionKey').length > 0;

/**
 * Checks the keys of `env` against a workdir, and writes nothing. For a plain workdir, and one without a database, it
 * returns `env`.
 * @throws NokvError NOKV_DENIED; CorruptionError if the key files are lost; FormatError, IoError
 */
export function unlockWorkdir(env: Env, workdir: string): Env {
  if (env.encryption?.workdir === workdir) return env;
  if (!hasKeys(env) && !hasKeyFile(env.fs, workdir)) return env;
  return unlockCorruptWorkdir(env, workdir);
}

/**
 * Like `unlockWorkdir`, but recognizes encrypted files even without a key and a key file. It is for callers that go on
 * past an unreadable manifest, and would take those files for corrupt ones.
 */
export function unlockCorruptWorkdir(env: Env, workdir: string): Env {
  const encryption = readEncryption(env, workdir);
  return encryption === undefined ? env : withEncryption(env, encryption);
}

/**
 * Prepares a directory without a database for one, which is encrypted if `env` has a key. The caller holds the lock.
 * @throws (rejects) NokvError NOKV_INVALID if a variable shows that the user expects encryption; the errors of
 * `unlockWorkdir`
 */
export async function unlockNewWorkdir(env: Env, workdir: string): Promise<Env> {
  const unlocked = unlockWorkdir(env, workdir);
  if (unlocked.encryption !== undefined) return unlocked;
  if (hasKeys(env)) return withEncryption(env, await createKeyFiles(env, workdir));
  checkMayCreatePlain(env, 'encryptionKey', workdir);
  return env;
}

/**
 * Returns `env` with the keys and the encryption of `unlocked`. The latter may have a wrapped file system, which the
 * caller avoids.
 */
export function withEncryptionOf(env: Env, { keys, encryption }: Env): Env {
  const keyed = keys === env.keys ? env : { ...env, keys };
  return encryption === undefined ? keyed : withEncryption(keyed, encryption);
}
