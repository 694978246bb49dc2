/**
 * Finds out which key a workdir or a backup target needs. The ids in its key files are not secret, so this needs no
 * key.
 */

import {
  lostKeyFile,
  parseKeyFiles,
  TARGET_KEY_FILE,
  WORKDIR_KEY_FILE,
  type KeyFileCopy,
} from '../../base/crypto/key-file.js';
import { isKeyError } from '../../base/encryption-keys/key-errors.js';
import type { Env } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { WORKDIR_KEY_NAMES } from '../../base/files/marker-names.js';
import type { ObjectStore } from '../../base/object-store.js';
import { readEncryption } from '../../engine/encryption/key-files.js';
import { checkTarget, type TargetOptions, withTarget } from '../target/target.js';
import { readCopies } from './key-file-keeper.js';

export interface NeededKeys {
  readonly kind: 'workdir' | 'target';
  /** Empty for a plain place. The two key files name different keys after an interrupted change of the key. */
  readonly keyIds: readonly string[];
}

/**
 * @throws (rejects) NokvError NOKV_NOT_FOUND or NOKV_INVALID if the place is neither; CorruptionError if its key files
 * are lost
 */
export function neededKeysOf(
  given: Env,
  place: string,
  { s3, signal }: Pick<TargetOptions, 's3'> & { readonly signal?: AbortSignal | undefined } = {},
): Promise<NeededKeys> {
  const env = { ...given, keys: undefined };
  return withTarget(env, place, { s3 }, async (store) => {
    const content = await store.content(signal);
    if (content === 'absent' || content === 'empty') {
      const why = content === 'absent' ? 'it is not there' : 'it is empty';
      throw new NokvError('NOKV_NOT_FOUND', `Cannot show the key of ${store.location}: ${why}`, {
        hint: 'Check the path. It must name a workdir or a backup target',
        details: { directory: store.location },
      });
    }
    const workdir = content === 'a database' ? store.directory : undefined;
    const kind = workdir === undefined ? 'target' : 'workdir';
    try {
      if (workdir === undefined) await checkTarget(store, signal);
      else readEncryption(env, workdir);
      return { kind, keyIds: [] };
    } catch (error) {
      if (!isKeyError(error)) throw error;
    }
    const files =
      workdir === undefined
        ? parseKeyFiles(place, TARGET_KEY_FILE, await readCopies(store, signal))
        : parseKeyFiles(place, WORKDIR_KEY_FILE, await workdirCopies(store, signal));
    if (files.length === 0) throw lostKeyFile(store.location);
    return { kind, keyIds: [...new Set(files.map(({ keyId }) => keyId))] };
  });
}

function workdirCopies(store: ObjectStore, signal: AbortSignal | undefined): Promise<KeyFileCopy[]> {
  return Promise.all(WORKDIR_KEY_NAMES.map(async (name) => ({ name, bytes: await store.get(name, signal) })));
}
