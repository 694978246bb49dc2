/**
 * An in-memory network for tests, in which the test plays the client. The test decides when bytes arrive and how they
 * are split. The server's output is buffered for a reader that may be slow.
 */

import type { Connection, ConnectionHandler, ListenAddress, Listener, Net, TlsMaterial } from '../../src/base/env.js';
import { IoError } from '../../src/base/errors.js';

/** The high-water mark of the write buffer, as in a Node socket. */
const ROOM_BYTES = 16 * 1024;

export class MemNet implements Net {
  readonly #accepting = new Map<string, (connection: Connection) => ConnectionHandler>();
  #clients = 0;

  listen(
    address: ListenAddress,
    _tls: TlsMaterial | undefined,
    accept: (connection: Connection) => ConnectionHandler,
  ): Promise<Listener> {
    const name = 'path' in address ? address.path : `${address.host}:${address.port}`;
    if (this.#accepting.has(name)) {
      return Promise.reject(new IoError({ op: 'listen', path: name, errno: 'EADDRINUSE' }));
    }
    this.#accepting.set(name, accept);
    return Promise.resolve({
      address: name,
      port: 'path' in address ? 0 : address.port,
      close: () => {
        this.#accepting.delete(name);
        return Promise.resolve();
      },
    });
  }

  /**
   * Connects a client, from the same machine unless `host` says otherwise. @throws IoError ECONNREFUSED if the address
   * has no listener
   */
  connect(name: string, host = '127.0.0.1'): MemClient {
    const accept = this.#accepting.get(name);
    if (accept === undefined) {
      throw new IoError({ op: 'connect', path: name, errno: 'ECONNREFUSED' });
    }
    return new MemClient(`${host}:${++this.#clients}`, name, accept);
  }
}

/** The client's end, and what the server sees of it. */
export class MemClient implements Connection {
  readonly remoteAddress: string;
  readonly localAddress: string;
  /** Bytes of the server that the client has read. */
  readonly #received: Buffer[] = [];
  readonly #waiting: Buffer[] = [];
  readonly #handler: ConnectionHandler;
  #waitingBytes = 0;
  #unsent: Buffer[] = [];
  #isSlow = false;
  #needsDrain = false;
  /** True unless the server has paused reading. */
  isReading = true;
  /** The server has ended its direction. */
  isEnded = false;
  isClosed = false;
  /** Writes of the server so far. */
  writes = 0;

  constructor(remoteAddress: string, localAddress: string, accept: (connection: Connection) => ConnectionHandler) {
    this.remoteAddress = remoteAddress;
    this.localAddress = localAddress;
    this.#handler = accept(this);
  }

  /** The client sends; a server that does not read gets it later. */
  send(bytes: Uint8Array | string): void {
    if (this.isClosed) return;
    this.#unsent.push(Buffer.from(bytes as Uint8Array));
    this.#deliver();
  }

  #deliver(): void {
    while (this.isReading && !this.isClosed) {
      const next = this.#unsent.shift();
      if (next === undefined) return;
      this.#handler.onData(next);
    }
  }

  /** The number of bytes that the client has sent and the server has not read. */
  get unsentBytes(): number {
    return this.#unsent.reduce((sum, { length }) => sum + length, 0);
  }

  /** The client sends nothing more. */
  sendEnd(): void {
    if (!this.isClosed) this.#handler.onEnd();
  }

  /** The client reads nothing until `readOn`. */
  stopReading(): void {
    this.#isSlow = true;
  }

  /** Reads up to `bytesMax` buffered bytes. The client resumes normal reading once the buffer is empty. */
  readOn(bytesMax = Infinity): void {
    let left = bytesMax;
    for (let next = this.#waiting[0]; next !== undefined && left > 0; next = this.#waiting[0]) {
      const taken = next.subarray(0, Math.min(left, next.length));
      this.#received.push(Buffer.from(taken));
      left -= taken.length;
      this.#waitingBytes -= taken.length;
      if (taken.length === next.length) this.#waiting.shift();
      else this.#waiting[0] = next.subarray(taken.length);
    }
    if (this.#waitingBytes > 0) return;
    this.#isSlow = false;
    if (!this.#needsDrain) return;
    this.#needsDrain = false;
    if (!this.isClosed) this.#handler.onDrain();
    this.#maybeClosed();
  }

  /** Everything that was read and not taken yet. */
  takeReceived(): Buffer {
    return Buffer.concat(this.#received.splice(0));
  }

  get bufferedBytes(): number {
    return this.#waitingBytes;
  }

  write(bytes: Uint8Array): boolean {
    if (this.isClosed || this.isEnded) return true;
    this.writes++;
    if (!this.#isSlow) {
      this.#received.push(Buffer.from(bytes));
      return true;
    }
    this.#waiting.push(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length));
    this.#waitingBytes += bytes.length;
    this.#needsDrain ||= this.#waitingBytes >= ROOM_BYTES;
    return !this.#needsDrain;
  }

  cork(): void {
    return;
  }

  uncork(): void {
    return;
  }

  pause(): void {
    this.isReading = false;
  }

  resume(): void {
    if (this.isReading) return;
    this.isReading = true;
    queueMicrotask(() => this.#deliver());
  }

  end(): void {
    this.isEnded = true;
    this.#maybeClosed();
  }

  #maybeClosed(): void {
    if (this.isEnded && this.#waitingBytes === 0) this.#close(undefined);
  }

  destroy(): void {
    this.#waiting.length = 0;
    this.#waitingBytes = 0;
    this.#close(undefined);
  }

  /** Resets the connection from the client's side. */
  reset(): void {
    this.#close(new IoError({ op: 'read', path: this.remoteAddress, errno: 'ECONNRESET' }));
  }

  #close(reason: Error | undefined): void {
    if (this.isClosed) return;
    this.isClosed = true;
    queueMicrotask(() => this.#handler.onClose(reason));
  }
}
