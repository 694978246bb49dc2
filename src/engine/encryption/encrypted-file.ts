/**
 * A file whose content is one stream of AES-256-CTR, under a key that derives from the data key and the file's random
 * salt. The header (label, salt, zeros, checksum) is stored twice, in different sectors, and a table has another copy
 * of the salt (salt-copy.ts). Page: docs/internals/formats/encryption.md.
 *
 * Two ciphertexts for one offset would reveal the XOR of their plaintexts. So only the handle that has created the file
 * may write, and only at the end of its earlier writes. After a failed write, it may only repeat that write. After a
 * truncation of written bytes, it may not write at all. Assertions enforce these rules, also in production.
 */

import { createCipheriv, createHash, createSecretKey, type KeyObject } from 'node:crypto';
import { assert } from '../../base/assert.js';
import { readU32, writeU32 } from '../../base/bytes/codec.js';
import { crc32 } from '../../base/bytes/crc32.js';
import type { SecretKey } from '../../base/encryption-keys/key-types.js';
import type { FsFile, StoredFile } from '../../base/env.js';
import { IoError } from '../../base/errors.js';
import { writeWhole } from '../../base/files/write-whole.js';
import { KIB } from '../../base/limits.js';
import { ENCRYPTED_CONTENT_AT as CONTENT_AT } from '../../base/record-log/format-version.js';
import { LOG_HEADER_BYTES } from '../../base/record-log/record-log.js';
import { findSyncTrailers, SYNC_TRAILER_BYTES } from '../../base/record-log/sync-trailer.js';
import { readAsyncFrom } from '../files/read-async.js';
import { encodeSaltCopy, readSaltCopy, SALT_BYTES, SALT_COPY_CHARS } from './salt-copy.js';

const BLOCK_BYTES = 16;
const SALT_AT = LOG_HEADER_BYTES;
const HEADER_BYTES = 256; // on disk, frozen
const CHECKSUM_AT = HEADER_BYTES - 4;
const COPY_AT = CONTENT_AT - HEADER_BYTES;
/** Each call of a cipher allocates its result, so long ranges go in pieces. */
const PIECE_BYTES = 256 * KIB;
/** Reads up to this length are decrypted from a copy that begins at a block boundary. */
const ALIGNED_BYTES = 16 * KIB;
const aligned = new Uint8Array(BLOCK_BYTES + ALIGNED_BYTES);

interface Cipher {
  update(bytes: Uint8Array): Uint8Array;
}

/** Returns the length of the content of a file that takes `storedBytes` on the disk. */
export const contentBytes = (storedBytes: number): number => Math.max(0, storedBytes - CONTENT_AT);

export function encodeHeader(label: Uint8Array, salt: Uint8Array): Uint8Array {
  const header = new Uint8Array(HEADER_BYTES);
  header.set(label);
  header.set(salt, SALT_AT);
  writeU32(header, CHECKSUM_AT, crc32(header, 0, CHECKSUM_AT));
  return header;
}

/**
 * Returns an intact copy of the header, or undefined if there is none. @throws IoError if a copy is unreadable and the
 * other is bad
 */
export function readHeader(stored: FsFile): Uint8Array | undefined {
  const header = new Uint8Array(HEADER_BYTES);
  let failure: IoError | undefined;
  for (const at of [COPY_AT, 0]) {
    try {
      if (isIntact(header, stored.read(header, 0, HEADER_BYTES, at))) return header;
    } catch (error) {
      if (!(error instanceof IoError)) throw error;
      failure = error;
    }
  }
  if (failure !== undefined) throw failure;
  return undefined;
}

const saltIn = (header: Uint8Array): Uint8Array => header.subarray(SALT_AT, SALT_AT + SALT_BYTES);

/**
 * Returns the salt from a header, or else from the end of a table. @throws IoError if a header is unreadable and no
 * copy is intact
 */
function readSalt(stored: FsFile): Uint8Array | undefined {
  let header: Uint8Array | undefined;
  try {
    header = readHeader(stored);
  } catch (error) {
    const salt = error instanceof IoError ? readSaltCopy(stored) : undefined;
    if (salt === undefined) throw error;
    return salt;
  }
  return header === undefined ? readSaltCopy(stored) : saltIn(header);
}

function isIntact(header: Uint8Array, length: number): boolean {
  return length === HEADER_BYTES && readU32(header, CHECKSUM_AT) === crc32(header, 0, CHECKSUM_AT) >>> 0;
}

export class EncryptedFile implements FsFile {
  readonly path: string;
  readonly stored: StoredFile;
  readonly #file: FsFile;
  readonly #dataKey: SecretKey;
  readonly #mayHaveTrailer: boolean;
  /** Undefined unless this handle has created the file. */
  readonly #header: Uint8Array | undefined;
  /**
   * Undefined until an intact header has been read. A reader may open a file before its creator has written the header.
   */
  #key: KeyObject | undefined = undefined;
  /** The only position at which a write may start, or -1. */
  #writeAt = -1;
  /** Continues the key stream at #writeAt. */
  #writeCipher: Cipher | undefined = undefined;
  /** The digest of the failed write at #writeAt. */
  #failedDigest: string | undefined = undefined;
  /** Continues the key stream at #readAt, which saves sequential reads the creation of a cipher. */
  #readCipher: Cipher | undefined = undefined;
  #readAt = -1;

  /** `header` is given for a file that has just been created. It is stored with the first write. */
  constructor(file: FsFile, dataKey: SecretKey, header?: Uint8Array) {
    this.path = file.path;
    const saltCopyAt = header && ((position: number) => this.#saltCopyAt(header, position));
    this.stored = { file, offset: CONTENT_AT, saltCopyAt };
    this.#file = file;
    this.#dataKey = dataKey;
    this.#mayHaveTrailer = file.path.endsWith('.wal');
    this.#header = header;
    if (header === undefined) return;
    this.#key = this.#keyOf(saltIn(header));
    this.#writeAt = 0;
  }

  #saltCopyAt(header: Uint8Array, position: number): string {
    const keyStream = crypt(cipherAt(this.#key as KeyObject, position), new Uint8Array(SALT_COPY_CHARS));
    return encodeSaltCopy(saltIn(header), keyStream);
  }

  read(target: Uint8Array, start: number, length: number, position: number): number {
    const count = this.#file.read(target, start, length, CONTENT_AT + position);
    this.#decrypt(target.subarray(start, start + count), position);
    return count;
  }

  async readAsync(target: Uint8Array, start: number, length: number, at: number): Promise<number> {
    // Both reads start at once, because the file may be closed as soon as this call has returned its promise.
    const keyRead = this.#key === undefined ? this.#readKeyLater() : undefined;
    const count = await readAsyncFrom(this.#file, target, start, length, CONTENT_AT + at);
    if (keyRead !== undefined) await keyRead;
    this.#decrypt(target.subarray(start, start + count), at);
    return count;
  }

  /** Never rejects. After a failure, `#decrypt` tries all copies of the salt, and reports the error. */
  async #readKeyLater(): Promise<void> {
    const header = new Uint8Array(HEADER_BYTES);
    const count = await readAsyncFrom(this.#file, header, 0, HEADER_BYTES, COPY_AT).catch(() => 0);
    if (isIntact(header, count)) this.#key ??= this.#keyOf(saltIn(header));
  }

  /** Without an intact salt, the bytes stay as they are stored, and fail the checksum of their reader. */
  #decrypt(bytes: Uint8Array, position: number): void {
    if (bytes.length === 0 || isUnwritten(bytes)) return;
    this.#key ??= this.#keyOf(readSalt(this.#file));
    if (this.#key === undefined) return;
    const trailers = this.#mayHaveTrailer ? findSyncTrailers(bytes, position) : undefined;
    const kept = trailers?.map((at) => Uint8Array.from(bytes.subarray(at, at + SYNC_TRAILER_BYTES)));
    this.#applyKeyStream(this.#key, bytes, position);
    // A trailer is stored unencrypted, because the next record takes its offsets.
    kept?.forEach((trailer, i) => bytes.set(trailer, trailers?.[i]));
  }

  #applyKeyStream(key: KeyObject, bytes: Uint8Array, position: number): void {
    let cipher = position === this.#readAt ? this.#readCipher : undefined;
    this.#readAt = position + bytes.length;
    if (cipher === undefined && bytes.length <= ALIGNED_BYTES) {
      // A copy costs less than the second call of the cipher that would skip the start of the block.
      const skipped = position % BLOCK_BYTES;
      aligned.set(bytes, skipped);
      this.#readCipher = cipher = cipherAt(key, position - skipped);
      bytes.set(crypt(cipher, aligned.subarray(0, skipped + bytes.length)).subarray(skipped));
      return;
    }
    this.#readCipher = cipher ??= cipherAt(key, position);
    for (let at = 0; at < bytes.length; at += PIECE_BYTES) {
      bytes.set(crypt(cipher, bytes.subarray(at, at + PIECE_BYTES)), at);
    }
  }

  #keyOf(salt: Uint8Array | undefined): KeyObject | undefined {
    return salt && createSecretKey(this.#dataKey.derive('file', salt));
  }

  /** The write is never short: it stores all bytes, or throws. */
  write(source: Uint8Array, start: number, length: number, position: number): number {
    if (length === 0) return 0;
    const plain = source.subarray(start, start + length);
    const failed = this.#failedDigest;
    assert(
      position === this.#writeAt && (failed === undefined || failed === digestOf(plain)),
      'encryption: no offset is written twice',
    );
    const cipher = (this.#writeCipher ??= cipherAt(this.#key as KeyObject, position));
    try {
      for (let done = 0; done < length; done += PIECE_BYTES) {
        const piece = length <= PIECE_BYTES ? plain : plain.subarray(done, done + PIECE_BYTES);
        this.#store(crypt(cipher, piece), position + done);
      }
    } catch (error) {
      this.#writeCipher = undefined;
      this.#failedDigest = digestOf(plain);
      throw error;
    }
    this.#failedDigest = undefined;
    this.#writeAt += length;
    return length;
  }

  #store(bytes: Uint8Array, position: number): void {
    if (position > 0) {
      writeWhole(this.#file, bytes, 0, bytes.length, CONTENT_AT + position);
      return;
    }
    const first = new Uint8Array(CONTENT_AT + bytes.length);
    for (const at of [0, COPY_AT]) first.set(this.#header as Uint8Array, at);
    first.set(bytes, CONTENT_AT);
    writeWhole(this.#file, first, 0, first.length, 0);
  }

  truncate(size: number): void {
    if (size !== this.#writeAt) this.#writeAt = -1;
    this.#file.truncate(size === 0 ? 0 : CONTENT_AT + size);
  }

  size(): number {
    return contentBytes(this.#file.size());
  }

  sync(): Promise<void> {
    return this.#file.sync();
  }

  syncBlocking(): void {
    this.#file.syncBlocking();
  }

  close(): void {
    this.#readCipher = undefined;
    this.#file.close();
  }
}

/**
 * A block or more of nothing but zeros is no ciphertext. It stays zeros, by which recovery recognizes a torn creation.
 */
function isUnwritten(bytes: Uint8Array): boolean {
  for (let i = 0; i < bytes.length; i++) if (bytes[i] !== 0) return false;
  return bytes.length >= BLOCK_BYTES;
}

const counter = Buffer.alloc(BLOCK_BYTES);

function cipherAt(key: KeyObject, position: number): Cipher {
  counter.writeUIntBE(Math.floor(position / BLOCK_BYTES), BLOCK_BYTES - 6, 6);
  const cipher = createCipheriv('aes-256-ctr', key, counter);
  const skipped = position % BLOCK_BYTES;
  if (skipped > 0) crypt(cipher, counter.subarray(0, skipped));
  return cipher;
}

function crypt(cipher: Cipher, bytes: Uint8Array): Uint8Array {
  const result = cipher.update(bytes);
  assert(result.length === bytes.length, 'encryption: the cipher holds nothing back');
  return result;
}

const digestOf = (bytes: Uint8Array): string => createHash('sha256').update(bytes).digest('hex');
