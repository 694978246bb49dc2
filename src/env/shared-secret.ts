/** Proves knowledge of a shared secret, using Node's crypto module. */

import { createHash, createHmac, randomBytes, timingSafeEqual } from 'node:crypto';
import type { SharedSecret } from '../base/env.js';
import { NokvError, typeError } from '../base/errors.js';

/**
 * Every cluster secret and user password that this process uses, by digest. The HTTP endpoint must know them to guard
 * heap snapshots.
 */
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

/** Returns 192 random bits as text that is safe in a URL. */
export const newToken = (): string => randomBytes(24).toString('base64url');

/** Compares digests, so that the duration reveals nothing about the secret. */
export function matchesSecret(given: Uint8Array, secret: string | Uint8Array): boolean {
  return timingSafeEqual(digestOf(given), digestOf(secret));
}

/**
 * `text` is what both sides were given: long, and random. @throws NokvError NOKV_INVALID when it is empty, TypeError
 */
export function sharedSecretOf(text: string | Uint8Array): SharedSecret {
  if (typeof text !== 'string' && !(text instanceof Uint8Array)) {
    throw typeError('Cannot use the secret: it is neither a string nor a Uint8Array');
  }
  if (text.length === 0) {
    throw new NokvError('NOKV_INVALID', 'Cannot use the secret: it is empty', {
      hint: 'Give all nodes and clients the same long random text, or leave it out',
    });
  }
  used.set(digestOf(text).toString('hex'), typeof text === 'string' ? text : Uint8Array.from(text));
  return { proof: (message) => createHmac('sha256', text).update(message).digest() };
}

/** A secret that can change while the process runs. During a rotation, two are valid. */
export class RotatingSecret implements SharedSecret {
  #texts: readonly (string | Uint8Array)[] = [];
  /** The valid secrets by digest, and the same as a list. */
  #byDigest = new Map<string, SharedSecret>();
  #keys: readonly SharedSecret[] = [];

  /** The first text is the one that this side proves. @throws as `sharedSecretOf` */
  constructor(texts: readonly (string | Uint8Array)[]) {
    this.replace(texts);
  }

  /** The first secret. */
  get text(): string | Uint8Array {
    return this.#texts[0] as string | Uint8Array;
  }

  keys(): readonly SharedSecret[] {
    return this.#keys;
  }

  proof(message: Uint8Array): Uint8Array {
    return (this.#keys[0] as SharedSecret).proof(message);
  }

  /** Returns true if the secrets or their order have changed. `texts` must not be empty. @throws as `sharedSecretOf` */
  replace(texts: readonly (string | Uint8Array)[]): boolean {
    const [old, next] = [this.#byDigest, new Map<string, SharedSecret>()];
    for (const text of texts) {
      const fresh = sharedSecretOf(text);
      const digest = digestOf(text).toString('hex');
      next.set(digest, old.get(digest) ?? fresh);
    }
    // A retired secret opens nothing, so it must no longer guard or disable the profiles.
    for (const digest of old.keys()) if (!next.has(digest)) used.delete(digest);
    [this.#texts, this.#byDigest, this.#keys] = [texts, next, [...next.values()]];
    return [...old.keys()].join() !== [...next.keys()].join();
  }
}
