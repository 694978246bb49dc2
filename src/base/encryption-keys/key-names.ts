/** The names under which users give encryption keys. */

import type { KeyOption } from './key-types.js';

export const KEY_OPTIONS: readonly KeyOption[] = ['encryptionKey', 'backupKey'];

export const KEY_FLAGS = {
  encryptionKey: 'encryption-key-file',
  backupKey: 'backup-key-file',
} as const;

/**
 * The variables from which commands take keys. The same name with `_FILE` names a file. The library takes no key from
 * them.
 */
export const KEY_VARIABLES = {
  encryptionKey: 'NOKV_ENCRYPTION_KEY',
  backupKey: 'NOKV_BACKUP_KEY',
} as const;

/**
 * A key flag or variable with this value requests no encryption, as the value `false` does in the options of the
 * library.
 */
export const NO_KEY = 'none';

/** The two text forms of a key. */
export const HEX_KEY = /^[0-9a-f]{64}$/i;
export const BASE64_KEY = /^[A-Za-z0-9+/]{43}=$/;

/** True if a word of the text has the form of a key, as in the content of a file of keys. */
export function containsKeyText(text: string): boolean {
  return text.split(/\s+/).some((word) => HEX_KEY.test(word) || BASE64_KEY.test(word));
}
