/**
 * The content of an encrypted object. See docs/internals/formats/encryption.md.
 *
 *   header   version (1 byte), id of the data key (8), salt (32)
 *   pieces   each is up to 64 KiB of ciphertext and the tag of AES-256-GCM
 *
 * The object's key derives from the data key, the header and the name, and each put draws a new salt. A piece therefore
 * fits only one version of one object. Its nonce is its number, and a byte that marks the last piece. Only that piece
 * is short, and it may be empty.
 */

import { assert } from '../../base/assert.js';
import { NONCE_BYTES, seal, TAG_BYTES, unseal } from '../../base/crypto/gcm.js';
import { KEY_ID_BYTES, secretBytes } from '../../base/crypto/secret-key.js';
import type { SecretKey } from '../../base/encryption-keys/key-types.js';
import type { Env } from '../../base/env.js';
import { CorruptionError } from '../../base/errors.js';
import { KIB } from '../../base/limits.js';
import type { ObjectSource } from '../../base/object-store.js';

const VERSION = 1; // on disk, frozen
const SALT_BYTES = 32; // on disk, frozen
export const HEADER_BYTES = 1 + KEY_ID_BYTES + SALT_BYTES;
export const PIECE_BYTES = 64 * KIB; // on disk, frozen
const SEALED_PIECE_BYTES = PIECE_BYTES + TAG_BYTES;
/** The cipher runs on the calling thread, so the event loop gets a turn after this many pieces. */
const TURN_PIECES = 16;

export type SealingEnv = Pick<Env, 'clock' | 'simulatedSecrets'>;

function sealedLength(bytes: number): number {
  return HEADER_BYTES + bytes + TAG_BYTES * (Math.floor(bytes / PIECE_BYTES) + 1);
}

/**
 * The inverse of `sealedLength`. It returns -1 for a length that no object has, so that such an object never counts as
 * complete.
 */
export function plainLength(stored: number): number {
  const pieces = Math.floor((stored - HEADER_BYTES) / SEALED_PIECE_BYTES) + 1;
  const bytes = stored - HEADER_BYTES - TAG_BYTES * pieces;
  return bytes >= 0 && sealedLength(bytes) === stored ? bytes : -1;
}

/** Returns the offset of a piece in the stored object. */
export const offsetOfPiece = (piece: number): number => HEADER_BYTES + piece * SEALED_PIECE_BYTES;

function nonceOf(piece: number, isLast: boolean): Uint8Array {
  const nonce = Buffer.alloc(NONCE_BYTES);
  nonce.writeUIntBE(piece, NONCE_BYTES - 7, 6);
  nonce[NONCE_BYTES - 1] = isLast ? 1 : 0;
  return nonce;
}

const keyOf = (dataKey: SecretKey, header: Uint8Array, name: string): Uint8Array =>
  dataKey.derive('object', header, Buffer.from(name));

/**
 * Returns the encrypted form of a source. It encrypts each piece once, so a store that retries must send the same bytes
 * again.
 */
export function sealedSource(env: SealingEnv, dataKey: SecretKey, name: string, source: ObjectSource): ObjectSource {
  const id = Buffer.from(dataKey.id, 'hex');
  const header = Buffer.concat([Uint8Array.of(VERSION), id, secretBytes(env, SALT_BYTES)]);
  const key = keyOf(dataKey, header, name);
  const last = Math.floor(source.bytes / PIECE_BYTES);
  const bytes = sealedLength(source.bytes);
  const ready: Uint8Array[] = [header];
  let [next, position] = [0, 0];
  const sealMore = async (): Promise<void> => {
    if (next > 0) await env.clock.nextTurn();
    const start = next * PIECE_BYTES;
    const length = Math.min(TURN_PIECES * PIECE_BYTES, source.bytes - start);
    const plain = await source.read(start, length);
    assert(plain.length === length, 'sealed-object: the source has returned another length');
    for (let at = 0; at < TURN_PIECES * PIECE_BYTES && next <= last; at += PIECE_BYTES, next++) {
      ready.push(...seal(key, nonceOf(next, next === last), plain.subarray(at, at + PIECE_BYTES)));
    }
  };
  const read = async (start: number, length: number): Promise<Uint8Array> => {
    assert(start === position && start + length <= bytes, 'sealed-object: a read is out of order');
    // A read that overlaps this one, or follows its failure, could use a nonce twice.
    position = -1;
    const range = new Uint8Array(length);
    for (let at = 0; at < length;) {
      if (ready.length === 0) await sealMore();
      const part = ready.shift() as Uint8Array;
      const count = Math.min(part.length, length - at);
      range.set(part.subarray(0, count), at);
      if (count < part.length) ready.unshift(part.subarray(count));
      at += count;
    }
    position = start + length;
    return range;
  };
  return { bytes, read };
}

/** Decrypts the pieces of one version of an object. */
export class ObjectOpener {
  readonly #env: SealingEnv;
  readonly #key: Uint8Array;
  readonly #file: string;

  /** `start` is the beginning of the stored object, and `file` names it in errors. @throws CorruptionError */
  constructor(env: SealingEnv, dataKey: SecretKey, name: string, start: Uint8Array, file: string) {
    const header = Buffer.from(start.subarray(0, HEADER_BYTES));
    if (header.length < HEADER_BYTES) throw changedObject(file, header.length, TRUNCATED);
    // A release that adds a version also raises that of the key file, so another one is damage here.
    if (header[0] !== VERSION || header.toString('hex', 1, 1 + KEY_ID_BYTES) !== dataKey.id) {
      throw changedObject(file, 0, 'encrypted object was changed, or belongs to another target');
    }
    this.#env = env;
    this.#key = keyOf(dataKey, header, name);
    this.#file = file;
  }

  /**
   * Returns the content of the stored bytes that were requested for `count` pieces from `first` on. Fewer pieces are
   * accepted only if they end with the last one. @throws (rejects) CorruptionError
   */
  async open(stored: Uint8Array, first: number, count = Infinity): Promise<Uint8Array> {
    const whole = Math.floor(stored.length / SEALED_PIECE_BYTES);
    const pieces = whole >= count ? whole : whole + 1;
    if (whole < count && stored.length % SEALED_PIECE_BYTES < TAG_BYTES) {
      throw changedObject(this.#file, offsetOfPiece(first) + stored.length, TRUNCATED);
    }
    const plain = new Uint8Array(stored.length - pieces * TAG_BYTES);
    for (let i = 0; i < pieces; i++) {
      if (i > 0 && i % TURN_PIECES === 0) await this.#env.clock.nextTurn();
      const sealed = stored.subarray(i * SEALED_PIECE_BYTES, (i + 1) * SEALED_PIECE_BYTES);
      const piece = unseal(this.#key, nonceOf(first + i, i === whole), sealed);
      if (piece === undefined) {
        throw changedObject(this.#file, offsetOfPiece(first + i), 'encrypted object was changed');
      }
      plain.set(piece, i * PIECE_BYTES);
    }
    return plain;
  }
}

const TRUNCATED = 'encrypted object is truncated';

function changedObject(file: string, offset: number, what: string): CorruptionError {
  const hint =
    'Run "nokv backup verify", and restore a backup that it does not name. The key is right, but the object is damaged or forged';
  return new CorruptionError(what, { file, offset }, { hint });
}
