/** The errors for keys that do not fit a workdir or a backup target. */

import { NokvError } from '../errors.js';
import { KEY_FLAGS } from './key-names.js';
import type { KeyOption } from './key-types.js';

export type KeyErrorReason = 'key-missing' | 'key-wrong' | 'not-encrypted';

/** Returns the NOKV_DENIED for keys that do not fit a place. `keyId` names the key that the place needs. */
export function keyError(place: string, option: KeyOption, reason: KeyErrorReason, keyId?: string): NokvError {
  const give = `Give its key with ${option} or --${KEY_FLAGS[option]}`;
  const id = keyId === undefined ? '' : ` Its id is ${keyId}.`;
  const [why, hint] = {
    'key-missing': ['it is encrypted, and no key was given', id === '' ? give : `${give}.${id.slice(0, -1)}`],
    'key-wrong': ['it is encrypted with another key', `${give}.${id} The data is not damaged`],
    'not-encrypted': [
      'a key was given, but it is not encrypted',
      'If it was created with a key, it has been replaced or tampered with: do not trust it. ' +
        `Otherwise give ${option}: false or --${KEY_FLAGS[option]} none. Only a new workdir or backup target can be encrypted`,
    ],
  }[reason] as [string, string];
  const details = keyId === undefined ? { reason } : { reason, keyId };
  return new NokvError('NOKV_DENIED', `Cannot open ${place}: ${why}`, { hint, details });
}

/** True for an error of `keyError`. Such an error never justifies a repair, a retry or the replacement of data. */
export function isKeyError(error: unknown): error is NokvError {
  if (!(error instanceof NokvError) || error.code !== 'NOKV_DENIED') return false;
  const { reason } = error.details;
  return reason === 'key-missing' || reason === 'key-wrong' || reason === 'not-encrypted';
}
