/**
 * An accepted connection whose real handler is created later. The connection is paused at its first input, which is
 * kept until then.
 */

import type { Connection, ConnectionHandler } from './env.js';

export class HeldConnection<T> implements ConnectionHandler {
  readonly #connection: Connection;
  readonly #input: Uint8Array[] = [];
  #handler: ConnectionHandler | undefined;
  #hasEnded = false;
  #isClosed = false;

  /** Calls `admit` when `release` has resolved, unless the connection has closed by then. `release` must not reject. */
  constructor(connection: Connection, release: Promise<T>, admit: (result: T) => ConnectionHandler) {
    this.#connection = connection;
    void release.then((result) => {
      if (this.#isClosed) return;
      const handler = (this.#handler = admit(result));
      const input = Buffer.concat(this.#input.splice(0));
      connection.resume();
      if (input.length > 0) handler.onData(input);
      if (this.#hasEnded) handler.onEnd();
    });
  }

  onData(bytes: Uint8Array): void {
    if (this.#handler !== undefined) {
      this.#handler.onData(bytes);
      return;
    }
    this.#input.push(bytes);
    this.#connection.pause();
  }

  onlyCopies(buffer: Uint8Array, length: number): boolean {
    return this.#handler?.onlyCopies?.(buffer, length) === true;
  }

  onDrain(): void {
    this.#handler?.onDrain();
  }

  onEnd(): void {
    this.#hasEnded = true;
    this.#handler?.onEnd();
  }

  onClose(reason: Error | undefined): void {
    this.#isClosed = true;
    this.#handler?.onClose(reason);
  }
}
