/**
 * The password hashes and proofs of SCRAM-SHA-256 (RFC 5802 and RFC 7677), without the SASL message syntax:
 *
 *   SaltedPassword = PBKDF2(SHA-256(password), salt, iterations)
 *   ClientKey      = HMAC(SaltedPassword, "Client Key")      StoredKey   = SHA-256(ClientKey)
 *   ServerKey      = HMAC(SaltedPassword, "Server Key")
 *   ClientProof    = ClientKey XOR HMAC(StoredKey, transcript)      ServerProof = HMAC(ServerKey, transcript)
 *
 * The inner SHA-256 takes the place of the RFC's text normalization. It lets a Redis ACL rule that gives only the
 * SHA-256 of a password produce the same verifier as the password itself.
 */

import type { Env, Random } from '../env.js';
import { NokvError } from '../errors.js';
import type { Hashes } from '../hashes.js';
import type { Salting, Verifier } from './catalog.js';

export const KEY_BYTES = 32;
export const SALT_BYTES = 16;
/** The cost of a new password hash. A client pays it once, and not for each connection. */
export const ITERATIONS = 100_000;
/** A client accepts only these costs, so that an impostor can neither obtain a cheap hash nor keep the client busy. */
export const ITERATIONS_MIN = 4096;
const ITERATIONS_MAX = 5_000_000;

/** What a client derives from its password. */
export interface PasswordKeys extends Verifier {
  readonly clientKey: Uint8Array;
}

/** @throws NokvError NOKV_INVALID in an environment without hash functions */
export function hashesOf({ hashes }: Pick<Env, 'hashes'>): Hashes {
  if (hashes !== undefined) return hashes;
  throw new NokvError('NOKV_INVALID', 'Cannot use passwords: there are no hash functions');
}

export const isSalting = ({ salt, iterations }: Salting): boolean =>
  salt.length === SALT_BYTES && iterations >= ITERATIONS_MIN && iterations <= ITERATIONS_MAX;

/** `length` must be a multiple of 4. */
export function randomBytes(random: Random, length: number): Uint8Array {
  return new Uint8Array(Uint32Array.from({ length: length / 4 }, () => random.u32()).buffer);
}

export function newSalting(random: Random, iterations = ITERATIONS): Salting {
  return { salt: randomBytes(random, SALT_BYTES), iterations };
}

/** `digest` is the SHA-256 of the password. */
export async function deriveKeys(
  hashes: Hashes,
  digest: Uint8Array,
  { salt, iterations }: Salting,
): Promise<PasswordKeys> {
  const salted = await hashes.pbkdf2(digest, salt, iterations);
  const clientKey = hashes.hmac(salted, 'Client Key');
  const serverKey = hashes.hmac(salted, 'Server Key');
  return { clientKey, storedKey: hashes.sha256(clientKey), serverKey };
}

export function clientProof(
  hashes: Hashes,
  { clientKey, storedKey }: PasswordKeys,
  transcript: Uint8Array,
): Uint8Array {
  return xor(clientKey, hashes.hmac(storedKey, transcript));
}

export function isClientProof(
  hashes: Hashes,
  { storedKey }: Verifier,
  transcript: Uint8Array,
  proof: Uint8Array,
): boolean {
  const clientKey = xor(proof, hashes.hmac(storedKey, transcript));
  return isSameKey(hashes.sha256(clientKey), storedKey);
}

export function serverProof(hashes: Hashes, { serverKey }: Verifier, transcript: Uint8Array): Uint8Array {
  return hashes.hmac(serverKey, transcript);
}

/** Compares keys or proofs in a time that does not depend on their content. */
export function isSameKey(a: Uint8Array, b: Uint8Array): boolean {
  let difference = a.length ^ b.length;
  for (let i = 0; i < a.length; i++) difference |= (a[i] as number) ^ (b[i] ?? 0);
  return difference === 0;
}

function xor(a: Uint8Array, b: Uint8Array): Uint8Array {
  return Uint8Array.from(a, (byte, i) => byte ^ (b[i] ?? 0));
}
