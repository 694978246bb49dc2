/** One end of a simulated connection. It may learn late, or never, that the other end is gone. */

import type { Connection, ConnectionHandler } from '../../../base/env.js';
import { IoError } from '../../../base/errors.js';
import { EVENT_KINDS } from '../world/event-kind.js';
import type { SimProcess } from '../world/process.js';
import type { Pipe, PipeReader, PipeWriter } from './pipe.js';

export interface SocketPipes {
  readonly out: Pipe;
  readonly in: Pipe;
}

export class SimSocket implements Connection, PipeReader, PipeWriter {
  readonly process: SimProcess;
  readonly localAddress: string;
  readonly remoteAddress: string;
  /** False while the machine is without power. */
  readonly #isMachineUp: () => boolean;
  readonly #onGone: (socket: SimSocket) => void;
  #pipes: SocketPipes | undefined = undefined;
  #handler: ConnectionHandler | undefined = undefined;
  #isPaused = false;
  #hasEnded = false;
  #hasHeardEnd = false;
  #isClosed = false;

  constructor(
    process: SimProcess,
    localAddress: string,
    remoteAddress: string,
    isMachineUp: () => boolean,
    onGone: (socket: SimSocket) => void,
  ) {
    this.process = process;
    this.localAddress = localAddress;
    this.remoteAddress = remoteAddress;
    this.#isMachineUp = isMachineUp;
    this.#onGone = onGone;
  }

  /** Attaches the pipes, which can be created only after both sockets exist. */
  join(pipes: SocketPipes): void {
    this.#pipes = pipes;
  }

  /** Hands the connection to the program. Bytes that have already arrived are delivered in a later event. */
  open(accept: (connection: Connection) => ConnectionHandler): void {
    if (this.#isClosed) return;
    this.#handler = accept(this);
    this.#pipes?.in.readOn();
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  // --- Connection -------------------------------------------------------------------------------

  get bufferedBytes(): number {
    return this.#pipes?.out.waitingBytes ?? 0;
  }

  write(bytes: Uint8Array): boolean {
    if (this.#isClosed || this.process.isDead) return true;
    return this.#pipes?.out.write(bytes) ?? true;
  }

  /** All writes of an event go out together anyway. */
  cork(): void {
    return;
  }

  uncork(): void {
    return;
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    if (!this.#isPaused) return;
    this.#isPaused = false;
    this.#pipes?.in.readOn();
  }

  end(): void {
    if (this.#isClosed || this.#hasEnded || this.process.isDead) return;
    this.#hasEnded = true;
    this.#pipes?.out.end();
    this.#maybeClose();
  }

  destroy(): void {
    if (this.#isClosed || this.process.isDead) return;
    this.#pipes?.out.abandon();
    this.#close(undefined);
  }

  // --- what the network tells -------------------------------------------------------------------

  get isReading(): boolean {
    return this.#handler !== undefined && !this.#isPaused;
  }

  get reception(): 'open' | 'refused' | 'silence' {
    if (!this.#isMachineUp()) return 'silence';
    return this.#isClosed || this.process.isDead ? 'refused' : 'open';
  }

  takeBytes(bytes: Buffer): void {
    if (!this.#isClosed) this.#handler?.onData(bytes);
  }

  takeEnd(): void {
    if (this.#isClosed) return;
    this.#hasHeardEnd = true;
    this.#handler?.onEnd();
    this.#maybeClose();
  }

  onRoom(): void {
    if (!this.#isClosed) this.#handler?.onDrain();
  }

  onRefused(): void {
    this.reset();
  }

  /** Reports to the program that the connection is broken. */
  reset(): void {
    if (this.#isClosed) return;
    this.#close(new IoError({ op: 'read', path: this.remoteAddress, errno: 'ECONNRESET' }));
  }

  /** Closes the socket of a dead process. The kernel notifies the other end, unless the machine has lost power. */
  die(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    if (this.#isMachineUp()) this.#pipes?.out.abandon();
    this.#onGone(this);
  }

  #maybeClose(): void {
    if (this.#hasEnded && this.#hasHeardEnd) this.#close(undefined);
  }

  #close(reason: Error | undefined): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#onGone(this);
    this.process.post(0, EVENT_KINDS.close, () => this.#handler?.onClose(reason));
  }
}
