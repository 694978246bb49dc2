/** Chooses the key of a new target that has no `backupKey`, among the keys with which its database was opened. */

import { parseKeyFiles, WORKDIR_KEY_FILE } from '../../base/crypto/key-file.js';
import type { Keys, SecretKey } from '../../base/encryption-keys/key-types.js';
import type { Fs } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { WORKDIR_KEY_NAMES } from '../../base/files/marker-names.js';

/**
 * Returns the first key that the workdir's key files still name. After `changeKey`, the user may have thrown the other
 * keys away, so a target with one of them could be unreadable from its first day.
 * @throws NokvError NOKV_DENIED; NOKV_BUSY while the key files are lost; IoError
 */
export function inheritedKey(fs: Fs, workdir: string, keys: Keys, target: string): SecretKey {
  const copies = WORKDIR_KEY_NAMES.map((name) => {
    const path = fs.join(workdir, name);
    return { name, bytes: fs.stat(path) === undefined ? undefined : fs.readFile(path) };
  });
  const ids = parseKeyFiles(workdir, WORKDIR_KEY_FILE, copies).map(({ keyId }) => keyId);
  const key = keys.find(({ id }) => ids.includes(id));
  if (key !== undefined) return key;
  if (ids.length === 0) {
    throw new NokvError('NOKV_BUSY', `Cannot create ${target}: the key files of ${workdir} are lost`, {
      hint: 'Do not close the database, which has the last copy of its data key. Give backupKey, or retry when it has put them back',
      retryable: true,
      details: { workdir },
    });
  }
  const message = `Cannot create ${target}: the key with which ${workdir} was opened no longer opens it`;
  throw new NokvError('NOKV_DENIED', message, {
    hint: 'Give backupKey, or open the database again with its present key',
    details: { reason: 'key-wrong' },
  });
}
