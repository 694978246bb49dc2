/** Formats keys for error messages. */
import { ConflictError } from '../base/errors.js';
import { encodeKey, FAMILY_DEFAULT, userKeyOf } from './key.js';

/** Bytes of a key that an error shows. */
const SHOWN_KEY_BYTES = 1024;

/** The user key as text when it is printable ASCII, else 0x and hexadecimal; cut when it is long. */
export function shownKey(encoded: Uint8Array): string {
  const bytes = Buffer.from(userKeyOf(encoded).subarray(0, SHOWN_KEY_BYTES));
  const isText = bytes.every((byte) => byte >= 0x20 && byte < 0x7f);
  return isText ? bytes.toString('latin1') : `0x${bytes.toString('hex')}`;
}

/** Returns the error for a conditional write. `key` is the first key whose condition failed. */
export function unmetCondition(key: Uint8Array | string): ConflictError {
  const shown = shownKey(encodeKey(FAMILY_DEFAULT, key));
  return new ConflictError({ reason: 'condition', key: shown, startTs: 0, conflictTs: 0 });
}
