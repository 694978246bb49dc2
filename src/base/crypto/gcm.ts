/** AES-256-GCM with a nonce of 12 bytes and a tag of 16. */

import { createCipheriv, createDecipheriv } from 'node:crypto';

export const NONCE_BYTES = 12;
export const TAG_BYTES = 16;

/** Returns the ciphertext and the tag. The caller must never use a nonce twice with one key. */
export function seal(
  key: Uint8Array,
  nonce: Uint8Array,
  plain: Uint8Array,
  associated?: Uint8Array,
): [Uint8Array, Uint8Array] {
  const cipher = createCipheriv('aes-256-gcm', key, nonce);
  if (associated !== undefined) cipher.setAAD(associated);
  return [joined(cipher.update(plain), cipher.final()), cipher.getAuthTag()];
}

/** Returns the plain bytes of a ciphertext that is followed by its tag, or undefined if they are not authentic. */
export function unseal(
  key: Uint8Array,
  nonce: Uint8Array,
  sealed: Uint8Array,
  associated?: Uint8Array,
): Uint8Array | undefined {
  if (sealed.length < TAG_BYTES) return undefined;
  const cipher = createDecipheriv('aes-256-gcm', key, nonce, { authTagLength: TAG_BYTES });
  if (associated !== undefined) cipher.setAAD(associated);
  cipher.setAuthTag(sealed.subarray(-TAG_BYTES));
  const plain = cipher.update(sealed.subarray(0, -TAG_BYTES));
  try {
    return joined(plain, cipher.final());
  } catch {
    return undefined;
  }
}

/** Node returns all bytes from `update`, but other runtimes hold back a partial block. */
function joined(most: Uint8Array, rest: Uint8Array): Uint8Array {
  return rest.length === 0 ? most : Buffer.concat([most, rest]);
}
