/**
 * A client of Redis that keeps what tests compare: each answer as RESP2 would say it, and the types that it came in.
 */

import { once } from 'node:events';
import { connect, type NetConnectOpts, type Socket } from 'node:net';
import type { Answer } from './command-runner.js';

export interface Received {
  readonly answer: Answer;
  /** The first byte of each value in it. */
  readonly types: string;
}

const INCOMPLETE = new Error('more is to come');

export class RespClient {
  readonly #socket: Socket;
  readonly #chunks: AsyncIterator<Buffer>;
  #input: Buffer = Buffer.alloc(0);
  #at = 0;
  #types = '';

  private constructor(socket: Socket) {
    this.#socket = socket;
    this.#chunks = socket[Symbol.asyncIterator]() as AsyncIterator<Buffer>;
  }

  static async connect(options: NetConnectOpts): Promise<RespClient> {
    const socket = connect(options).setNoDelay();
    await once(socket, 'connect');
    return new RespClient(socket);
  }

  /** Sends all commands at once. One call at a time. */
  async pipeline(commands: readonly (readonly Buffer[])[]): Promise<Received[]> {
    const bulk = (bytes: Buffer): string => `$${bytes.length}\r\n${bytes.toString('latin1')}\r\n`;
    this.#socket.write(commands.map((args) => `*${args.length}\r\n${args.map(bulk).join('')}`).join(''), 'latin1');
    const all: Received[] = [];
    while (all.length < commands.length) all.push(await this.receive());
    return all;
  }

  /** The next answer, or message. */
  async receive(): Promise<Received> {
    for (;;) {
      const start = this.#at;
      this.#types = '';
      try {
        return { answer: this.#value(), types: this.#types };
      } catch (error) {
        if (error !== INCOMPLETE) throw error;
      }
      const chunk = await this.#chunks.next();
      if (chunk.done === true) throw new Error('the server has closed the connection');
      this.#input = Buffer.concat([this.#input.subarray(start), chunk.value]);
      this.#at = 0;
    }
  }

  close(): void {
    this.#socket.destroy();
  }

  #value(): Answer {
    const line = this.#take(this.#input.indexOf('\r\n', this.#at) - this.#at).toString();
    const [type, rest] = [line.slice(0, 1), line.slice(1)];
    this.#types += type;
    if (type === '+') return { status: rest };
    if (type === '-') return { error: rest };
    if (type === ':') return Number.isSafeInteger(Number(rest)) ? Number(rest) : BigInt(rest);
    if (',#('.includes(type)) return Buffer.from(rest);
    if (type === '_' || rest === '-1') return null;
    if ('$='.includes(type)) return this.#take(Number(rest));
    if (!'*~%>'.includes(type)) throw new Error(`not RESP: ${line}`);
    return Array.from({ length: Number(rest) * (type === '%' ? 2 : 1) }, () => this.#value());
  }

  /** Consumes `length` bytes and the line end after them. */
  #take(length: number): Buffer {
    const start = this.#at;
    if (length < 0 || start + length + 2 > this.#input.length) throw INCOMPLETE;
    this.#at += length + 2;
    return this.#input.subarray(start, start + length);
  }
}
