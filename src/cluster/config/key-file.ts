/** Reads and writes the files in which users keep their encryption keys. Such a file has one key on each line. */

import { newKey, parseKeys } from '../../base/crypto/secret-key.js';
import { containsKeyText } from '../../base/encryption-keys/key-names.js';
import type { Keys } from '../../base/encryption-keys/key-types.js';
import { IoError, NokvError } from '../../base/errors.js';
import { createPrivateFile } from '../../env/private-files.js';
import { readText } from './secret-file.js';

export { parseKeys };

/** `source` names the flag or variable in errors. @throws NokvError NOKV_INVALID; IoError */
export function readKeyFile(path: string, source: string): Keys {
  // The error for a missing file would quote its name.
  if (containsKeyText(path)) {
    throw new NokvError('NOKV_INVALID', `Cannot use ${source}: it takes the name of a file, not a key`, {
      hint: 'Write the key into a file. Other users of the machine can see the arguments of a command',
    });
  }
  return parseKeys(path === '' ? path : readText(path, source), source);
}

/**
 * Returns a new key as hexadecimal text, and its id. With `path`, it also writes a new private file. @throws IoError
 */
export function createKey(path: string | undefined): {
  readonly text: string;
  readonly id: string;
} {
  const key = newKey({});
  const text = Buffer.from(key.export()).toString('hex');
  try {
    if (path !== undefined) createPrivateFile(path, `${text}\n`);
  } catch (error) {
    if (!(error instanceof IoError && error.errno === 'EEXIST')) throw error;
    throw Object.assign(error, {
      hint: 'Choose another name, and keep that file: data may need its key',
    });
  }
  return { text, id: key.id };
}
