/**
 * A connection whose bytes travel in records that are encrypted and authenticated with AES-256-GCM. A process that
 * relays the records can neither read nor change, repeat or reorder them. owner-pipe.ts supplies the keys.
 *
 * Each end sends a greeting in the clear, and then records, each in a frame of its own (base/bytes/frame-reader.ts).
 * The first record is empty, and proves that its sender has the keys. Only then does the user get the connection. A
 * record's nonce is its number.
 */

import { createCipheriv, createDecipheriv } from 'node:crypto';
import { EMPTY_BYTES } from '../../base/bytes/bytes.js';
import { writeU32 } from '../../base/bytes/codec.js';
import { FRAME_HEADER_BYTES, FrameReader } from '../../base/bytes/frame-reader.js';
import type { Connection, ConnectionHandler } from '../../base/env.js';
import { KIB } from '../../base/limits.js';

const CIPHER = 'aes-256-gcm';
const TAG_BYTES = 16;
const NONCE_BYTES = 12;
const TEXT_BYTES_MAX = 64 * KIB;
const GREETING_BYTES_MAX = 256;

/** The keys of the two directions. No other connection may have the same ones. */
export interface SessionKeys {
  readonly send: Uint8Array;
  readonly receive: Uint8Array;
}

/** One end's part in a handshake. Exactly one of `open` and `onFailure` is called. */
export interface Handshake {
  /** It has at least 16 bytes. */
  readonly greeting: Uint8Array;
  /** Derives the keys from the greeting of the other end. It refuses that end by throwing an error. */
  keysFor(greeting: Uint8Array): SessionKeys;
  open(connection: Connection): ConnectionHandler;
  onFailure(): void;
}

export class SealedConnection implements Connection, ConnectionHandler {
  readonly remoteAddress = '';
  readonly localAddress = '';
  readonly #raw: Connection;
  readonly #handshake: Handshake;
  readonly #frames = new FrameReader(TAG_BYTES, GREETING_BYTES_MAX, Error, false);
  #keys: SessionKeys | undefined = undefined;
  #user: ConnectionHandler | undefined = undefined;
  #sent = 0n;
  #received = 0n;
  #isProven = false;
  #isDestroyed = false;

  /** The caller must make this object the handler of `raw`. */
  constructor(raw: Connection, handshake: Handshake) {
    this.#raw = raw;
    this.#handshake = handshake;
    this.#writeFrame([handshake.greeting]);
  }

  get bufferedBytes(): number {
    return this.#raw.bufferedBytes;
  }

  write(bytes: Uint8Array): boolean {
    let hasRoom = true;
    for (let at = 0; at < bytes.length; at += TEXT_BYTES_MAX) {
      hasRoom = this.#writeRecord(bytes.subarray(at, at + TEXT_BYTES_MAX));
    }
    return hasRoom;
  }

  cork(): void {
    this.#raw.cork();
  }

  uncork(): void {
    this.#raw.uncork();
  }

  pause(): void {
    this.#raw.pause();
  }

  resume(): void {
    this.#raw.resume();
  }

  end(): void {
    this.#raw.end();
  }

  destroy(): void {
    if (this.#isDestroyed) return;
    this.#isDestroyed = true;
    this.#raw.destroy();
    if (!this.#isProven) this.#handshake.onFailure();
  }

  onData(bytes: Uint8Array): void {
    this.#frames.add(bytes);
    for (let text = this.#nextText(); text !== undefined; text = this.#nextText()) {
      if (this.#user !== undefined) {
        this.#user.onData(text);
      } else {
        this.#isProven = true;
        this.#frames.bytesMax = TEXT_BYTES_MAX + TAG_BYTES;
        this.#user = this.#handshake.open(this);
      }
    }
  }

  onDrain(): void {
    this.#user?.onDrain();
  }

  onEnd(): void {
    if (this.#user === undefined) this.destroy();
    else this.#user.onEnd();
  }

  onClose(reason: Error | undefined): void {
    this.destroy();
    this.#user?.onClose(reason);
  }

  /** Returns the text of the next record, or undefined if no whole record is left. */
  #nextText(): Uint8Array | undefined {
    const frames = this.#frames;
    try {
      while (!this.#isDestroyed && frames.next()) {
        const content = frames.bytes.subarray(frames.start, frames.end);
        if (this.#keys !== undefined) return this.#decrypt(this.#keys.receive, content);
        this.#keys = this.#handshake.keysFor(content);
        this.#writeRecord(EMPTY_BYTES);
      }
    } catch {
      // Any process can send bad bytes, so they must have no other effect than a broken connection.
      this.destroy();
    }
    return undefined;
  }

  #decrypt(key: Uint8Array, record: Uint8Array): Uint8Array {
    const decipher = createDecipheriv(CIPHER, key, nonceOf(this.#received++));
    decipher.setAuthTag(record.subarray(-TAG_BYTES));
    const text = decipher.update(record.subarray(0, -TAG_BYTES));
    const rest = decipher.final();
    return rest.length === 0 ? text : Buffer.concat([text, rest]);
  }

  #writeRecord(text: Uint8Array): boolean {
    const cipher = createCipheriv(CIPHER, (this.#keys as SessionKeys).send, nonceOf(this.#sent++));
    return this.#writeFrame([cipher.update(text), cipher.final(), cipher.getAuthTag()]);
  }

  #writeFrame(parts: readonly Uint8Array[]): boolean {
    const frame = Buffer.concat([new Uint8Array(FRAME_HEADER_BYTES), ...parts]);
    writeU32(frame, 0, frame.length - FRAME_HEADER_BYTES);
    return this.#raw.write(frame);
  }
}

function nonceOf(record: bigint): Uint8Array {
  const nonce = Buffer.alloc(NONCE_BYTES);
  nonce.writeBigUInt64LE(record);
  return nonce;
}
