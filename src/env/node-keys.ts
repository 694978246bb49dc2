/**
 * The keys that belong to the whole process: those of a command, and the variables that show that the user expects
 * encryption.
 */

import { KEY_VARIABLES, NO_KEY } from '../base/encryption-keys/key-names.js';
import type { UserKeys } from '../base/encryption-keys/key-types.js';
import type { Env } from '../base/env.js';

let commandKeys: UserKeys | undefined;

/** Gives the keys of a command to every Env that this thread creates from now on. The library never calls it. */
export function useCommandKeys(keys: UserKeys | undefined): void {
  commandKeys = keys;
}

export function keysOfCommand(): UserKeys | undefined {
  return commandKeys;
}

/**
 * Returns the names of the key variables that are set. An empty variable counts, because a script has probably failed
 * to fill it.
 */
export function keyVariables(): Env['keyVariables'] {
  const setOf = (variable: string): string | undefined =>
    [variable, `${variable}_FILE`].find((name) => (process.env[name] ?? NO_KEY) !== NO_KEY);
  return {
    encryptionKey: setOf(KEY_VARIABLES.encryptionKey),
    backupKey: setOf(KEY_VARIABLES.backupKey),
  };
}
