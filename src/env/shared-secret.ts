/** Proves knowledge of a shared secret, using Node's crypto module. */
import { createHash, createHmac, timingSafeEqual } from 'node:crypto';
import type { SharedSecret } from '../base/env.js';
import { NokvError } from '../base/errors.js';

/** Every cluster secret that this process has used, by digest. The HTTP endpoint must know them to guard heap snapshots. */
const used = new Map<string, string | Uint8Array>();

const digestOf = (text: string | Uint8Array): Buffer => createHash('sha256').update(text).digest();

/** Returns the distinct secrets that were passed to sharedSecretOf. */
export function usedSecrets(): readonly (string | Uint8Array)[] {
  return [...used.values()];
}

let hasClientKey = false;

/** Records that this process has used the private key of a TLS client certificate. */
export function noteClientKey(): void {
  hasClientKey = true;
}

/** True after noteClientKey. A heap snapshot may then contain that key. */
export const hasUsedClientKey = (): boolean => hasClientKey;

let hasS3Key = false;

/** Records that this process has used the credentials of an S3 target. */
export function noteS3Key(): void {
  hasS3Key = true;
}

/** True after noteS3Key. A heap snapshot may then contain those credentials. */
export const hasUsedS3Key = (): boolean => hasS3Key;

/** Compares digests, so that the duration reveals nothing about the secret. */
export function matchesSecret(given: Uint8Array, secret: string | Uint8Array): boolean {
  return timingSafeEqual(digestOf(given), digestOf(secret));
}

/** `text` is what both sides were given: long, and random. @throws NokvError NOKV_INVALID when it is empty, TypeError */
export function sharedSecretOf(text: string | Uint8Array): SharedSecret {
  if (typeof text !== 'string' && !(text instanceof Uint8Array)) {
    throw new TypeError('Cannot use the secret: it is neither a string nor a Uint8Array');
  }
  if (text.length === 0) {
    throw new NokvError('NOKV_INVALID', 'Cannot use the secret: it is empty', {
      hint: 'Give all nodes and clients the same long random text, or leave it out',
    });
  }
  used.set(digestOf(text).toString('hex'), typeof text === 'string' ? text : Uint8Array.from(text));
  return { proof: (message) => createHmac('sha256', text).update(message).digest() };
}
