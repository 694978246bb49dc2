/**
 * Moves the user's keys from options into an Env. A *place* is a workdir or a backup target. Plain databases load this
 * file too, whereas the code in crypto/ is loaded only once a key is in use (FEATURES in scripts/build/node.mjs).
 */

import { parseKeys } from '../crypto/secret-key.js';
import type { Env } from '../env.js';
import { NokvError } from '../errors.js';
import { KEY_OPTIONS } from './key-names.js';
import type { KeyOption, Keys } from './key-types.js';

/**
 * Returns `env` with the keys of `options`, or `env` itself if the options have none. An option that is present but
 * undefined is an error, because it usually comes from a variable that is not set. @throws NokvError NOKV_INVALID
 */
export function withKeys<E extends Pick<Env, 'keys'>>(env: E, options: object): E {
  let { keys } = env;
  for (const option of KEY_OPTIONS) {
    if (!(option in options)) continue;
    const given = (options as Record<KeyOption, unknown>)[option];
    keys = { ...keys, [option]: given === false ? [] : parseKeys(given, option) };
  }
  return keys === env.keys ? env : { ...env, keys };
}

/** Returns a copy of `options` without keys, which may be stored or shown. */
export function withoutKeys<T extends object>(options: T): Omit<T, KeyOption> {
  const rest = { ...options } as T & Partial<Record<KeyOption, unknown>>;
  delete rest.encryptionKey;
  delete rest.backupKey;
  return rest;
}

/**
 * Returns the keys for one kind of place, which is an empty list if there is none. `backupKey` defaults to
 * `encryptionKey`.
 */
export function keysOf({ keys }: Pick<Env, 'keys'>, option: KeyOption): Keys {
  return keys?.[option] ?? keys?.encryptionKey ?? [];
}

/**
 * Must be called before a place is created without a key. A user who has set the variable of a key expects encryption,
 * but the library does not read keys from variables, so it requires an explicit `false`. @throws NokvError NOKV_INVALID
 */
export function checkMayCreatePlain(env: Pick<Env, 'keys' | 'keyVariables'>, option: KeyOption, place: string): void {
  const variable = env.keyVariables?.[option];
  if (variable === undefined || env.keys?.[option] !== undefined) return;
  const message = `Cannot create ${place} without encryption: ${variable} is set, but ${option} was not given`;
  throw new NokvError('NOKV_INVALID', message, {
    hint: `Only commands read that variable. Pass the key as ${option}, or pass ${option}: false`,
    details: { option, variable },
  });
}
