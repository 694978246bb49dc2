/**
 * Parses, creates and derives keys. No error of this file quotes a value, because a mistyped key is still mostly a key.
 */

import { hkdfSync, randomBytes } from 'node:crypto';
import { assert } from '../assert.js';
import { BASE64_KEY, HEX_KEY } from '../encryption-keys/key-names.js';
import type { KeyPurpose, Keys, SecretKey } from '../encryption-keys/key-types.js';
import { noteEncryptionKey } from '../encryption-keys/key-use.js';
import type { Env } from '../env.js';
import { NokvError } from '../errors.js';
import { isBytes } from '../realms.js';

export const KEY_BYTES = 32;
export const KEY_ID_BYTES = 8;
const NO_BYTES = new Uint8Array(0);

/**
 * The bytes are in a private field and not in a KeyObject, because only Node can send a KeyObject to another thread.
 */
class Key implements SecretKey {
  readonly #bytes: Uint8Array;
  readonly id: string;

  constructor(bytes: Uint8Array) {
    noteEncryptionKey();
    this.#bytes = Uint8Array.from(bytes);
    this.id = Buffer.from(this.derive('id')).toString('hex', 0, KEY_ID_BYTES);
  }

  derive(purpose: KeyPurpose, salt: Uint8Array = NO_BYTES, context?: Uint8Array): Uint8Array {
    const label = Buffer.from(`nokv ${purpose} v1`);
    const info = context === undefined ? label : Buffer.concat([label, context]);
    return new Uint8Array(hkdfSync('sha256', this.#bytes, salt, info, KEY_BYTES));
  }

  export(): Uint8Array {
    return hideBytes(Uint8Array.from(this.#bytes));
  }
}

/**
 * Makes `inspect` and JSON show a placeholder for these bytes, and returns them. A structured clone is an ordinary
 * array again.
 */
function hideBytes(bytes: Uint8Array): Uint8Array {
  const placeholder = { value: () => '[key]', configurable: true };
  return Object.defineProperties(bytes, {
    toJSON: placeholder,
    [Symbol.for('nodejs.util.inspect.custom')]: placeholder,
  });
}

/** Returns the key with these 32 bytes, which it copies. For input of the user, call `parseKeys`. */
export function importKey(bytes: Uint8Array): SecretKey {
  assert(bytes.length === KEY_BYTES, 'secret-key: a key has 32 bytes');
  return new Key(bytes);
}

/**
 * Returns unpredictable bytes for a key, a salt or a nonce. They never come from `env.random`, which a program may have
 * seeded.
 */
export function secretBytes(env: Pick<Env, 'simulatedSecrets'>, count: number): Uint8Array {
  return env.simulatedSecrets?.(count) ?? randomBytes(count);
}

export function newKey(env: Pick<Env, 'simulatedSecrets'>): SecretKey {
  return importKey(secretBytes(env, KEY_BYTES));
}

/**
 * Parses an `EncryptionKey`, and returns at least one key. A text may hold several keys, separated by white space, as a
 * key file does. `source` names the option, flag or variable in errors. @throws NokvError NOKV_INVALID
 */
export function parseKeys(given: unknown, source: string): Keys {
  const listed: unknown[] = Array.isArray(given) ? Array.from(given) : [given];
  if (listed.length === 0) throw invalidKey(source, 'it has no value');
  return listed
    .flatMap((one) => (typeof one === 'string' ? one.trim().split(/\s+/) : [one]))
    .map((one) => importKey(bytesOfKey(one, source)));
}

function bytesOfKey(given: unknown, source: string): Uint8Array {
  if (given === undefined || given === null || given === '') throw invalidKey(source, 'it has no value');
  const bytes = typeof given === 'string' ? decodeKey(given) : given;
  if (!isBytes(bytes) || bytes.length !== KEY_BYTES) throw invalidKey(source, 'it is not a key');
  // Fewer than one in 10^13 random keys is printable.
  const isText = bytes.every((byte) => byte >= 0x20 && byte < 0x7f);
  if (isText || bytes.every((byte) => byte === 0)) throw invalidKey(source, 'its bytes are not random');
  return bytes;
}

function decodeKey(text: string): Uint8Array | undefined {
  const isHex = HEX_KEY.test(text);
  if (!isHex && !BASE64_KEY.test(text)) return undefined;
  // Buffer.from would leave the key in the pool that other small buffers share.
  const bytes = Buffer.alloc(KEY_BYTES);
  bytes.write(text, isHex ? 'hex' : 'base64');
  return bytes;
}

function invalidKey(source: string, why: string): NokvError {
  return new NokvError('NOKV_INVALID', `Cannot use ${source}: ${why}`, {
    hint:
      'A key is 64 hexadecimal digits or 32 bytes in base64, as "nokv key create" makes it. A key file must hold that text. ' +
      'A program passes the text as a string, or the 32 raw bytes as a Buffer',
    details: { option: source },
  });
}
