/** One end of a connection, which records its events in order. */

import type { Connection, ConnectionHandler } from '../../../src/base/env.js';

export class RecordedEnd implements ConnectionHandler {
  readonly connection: Connection;
  readonly received: Buffer[] = [];
  readonly events: string[] = [];
  reason: Error | undefined;
  #wake: () => void = () => undefined;

  constructor(connection: Connection) {
    this.connection = connection;
  }

  get text(): string {
    return Buffer.concat(this.received).toString('latin1');
  }

  onData(bytes: Buffer): void {
    this.received.push(bytes);
    this.#wake();
  }

  onDrain(): void {
    this.#note('drain');
  }

  onEnd(): void {
    this.#note('end');
  }

  onClose(reason: Error | undefined): void {
    this.reason = reason;
    this.#note(reason === undefined ? 'close' : 'broken');
  }

  #note(event: string): void {
    this.events.push(event);
    this.#wake();
  }

  /** Resolves once `isSo` returns true. It is evaluated after each event. */
  until(isSo: () => boolean): Promise<void> {
    return new Promise((resolve) => {
      this.#wake = () => {
        if (isSo()) resolve();
      };
      this.#wake();
    });
  }
}
