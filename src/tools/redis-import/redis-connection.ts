/**
 * A minimal RESP2 client. It can also read raw bytes, because a snapshot is not a RESP reply. It supports one reader at
 * a time.
 */

import { assert } from '../../base/assert.js';
import { bufferOver } from '../../base/bytes/bytes.js';
import type { DialTls, Connection, Env } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { KIB, MIB } from '../../base/limits.js';
import { unlessAborted } from '../../base/time/aborted.js';
import { RedisError } from '../../redis/protocol/reply.js';
import type { RedisUrl } from './redis-url.js';

const CONNECT_MS = 10_000;
/** The read timeout. While Redis prepares a snapshot, it sends an empty line every second. */
const SILENCE_MS = 120_000;
const UNREAD_BYTES_MAX = 4 * MIB;
const LINE_BYTES_MAX = 64 * KIB;
const BULK_BYTES_MAX = 4095 * MIB;
/** The limit on nested arrays. The reply of SCAN is the deepest one that is needed. */
const DEPTH_MAX = 2;
const LINE_FEED = 0x0a;

export type RespReply = string | number | Buffer | null | RedisError | RespReply[];
export type Call = readonly (string | Buffer)[];

export interface RedisServer extends RedisUrl {
  readonly tls: DialTls | undefined;
}

/**
 * Reads reject with NOKV_IO if the connection ends, and otherwise with NOKV_TIMEOUT, NOKV_REFUSED or the reason of the
 * signal.
 */
export class RedisConnection {
  readonly #env: Env;
  readonly #name: string;
  readonly #signal: AbortSignal;
  readonly #unread: Buffer[] = [];
  #unreadBytes = 0;
  #connection: Connection | undefined;
  #isEnded = false;
  #wake: (() => void) | undefined;

  constructor(env: Env, name: string, signal: AbortSignal) {
    this.#env = env;
    this.#name = name;
    this.#signal = signal;
  }

  /** Connects and authenticates. The caller must call `close` even if this fails. */
  async open({ host, port, tls, user, password }: RedisServer): Promise<void> {
    const { net } = this.#env;
    assert(net?.dial !== undefined, 'redis import: there is no network');
    const onEnd = (): void => this.close();
    const dialed = net.dial({ host, port }, tls, CONNECT_MS, (connection) => {
      this.#connection = connection;
      if (this.#isEnded) connection.destroy();
      return {
        onData: (bytes) => this.#receive(bytes),
        onDrain: () => undefined,
        onEnd,
        onClose: onEnd,
      };
    });
    await unlessAborted(dialed, this.#signal);
    const login = user === undefined ? (password === undefined ? [] : [password]) : [user, password ?? ''];
    const answer = await this.call(login.length === 0 ? ['PING'] : ['AUTH', ...login]);
    if (answer instanceof RedisError && !answer.text.startsWith('NOPERM')) {
      // An unknown-command error repeats the arguments, which would reveal the password.
      const reason = answer.text.replace(/, with args.*/, '');
      throw this.refusal(reason, 'Check the user in the URL, and the password in NOKV_SOURCE_PASSWORD');
    }
  }

  /** Closes the connection. Data that has already been received can still be read. */
  close(): void {
    this.#isEnded = true;
    this.#connection?.destroy();
    this.#wake?.();
  }

  send(calls: readonly Call[]): void {
    const bulk = (word: string | Buffer): Call => [`$${Buffer.byteLength(word)}\r\n`, word, '\r\n'];
    const parts = calls.flatMap((call) => [`*${call.length}\r\n`, ...call.flatMap(bulk)]);
    this.#connection?.write(Buffer.concat(parts.map((part) => Buffer.from(part))));
  }

  call(call: Call): Promise<RespReply> {
    this.send([call]);
    return this.reply();
  }

  async reply(depth = 0): Promise<RespReply> {
    const line = await this.line();
    if (line.startsWith('+')) return line.slice(1);
    if (line.startsWith('-')) return new RedisError(line.slice(1));
    if (!/^[:$*]-?\d+$/.test(line) || depth > DEPTH_MAX) throw this.notRedis();
    const number = Number(line.slice(1));
    if (line.startsWith(':')) return number;
    if (number < 0) return null;
    if (line.startsWith('$')) return this.#bulk(number);
    const items: RespReply[] = [];
    while (items.length < number) items.push(await this.reply(depth + 1));
    return items;
  }

  /**
   * Reads a line without its line ending. Non-printable bytes are replaced, so that the line is safe to show in a
   * terminal.
   */
  async line(): Promise<string> {
    let line = '';
    while (!line.endsWith('\n')) {
      if (line.length > LINE_BYTES_MAX) throw this.notRedis();
      const next = this.#unread[0] ?? (await this.#arrival());
      line += this.#take(next, next.indexOf(LINE_FEED) + 1 || next.length).toString('latin1');
    }
    return line.trimEnd().replace(/[^ -~]/g, '?');
  }

  /** Yields the next `length` bytes in chunks as they arrive. */
  async *chunks(length: number): AsyncGenerator<Buffer> {
    for (let left = length; left > 0;) {
      const next = this.#unread[0] ?? (await this.#arrival());
      const chunk = this.#take(next, Math.min(left, next.length));
      left -= chunk.length;
      yield chunk;
    }
  }

  refusal(reason: string, hint: string): NokvError {
    return new NokvError('NOKV_REFUSED', `Cannot read from ${this.#name}: ${reason}`, { hint });
  }

  notRedis(): NokvError {
    return this.refusal('it does not answer as Redis does', 'Check the host and the port');
  }

  async #bulk(length: number): Promise<Buffer> {
    if (length > BULK_BYTES_MAX) throw this.refusal('a value has 4 GiB or more', 'Import an RDB file');
    const chunks: Buffer[] = [];
    for await (const chunk of this.chunks(length + 2)) chunks.push(chunk);
    return Buffer.concat(chunks, length);
  }

  #take(next: Buffer, length: number): Buffer {
    this.#signal.throwIfAborted();
    if (length === next.length) this.#unread.shift();
    else this.#unread[0] = next.subarray(length);
    this.#unreadBytes -= length;
    return next.subarray(0, length);
  }

  #receive(bytes: Uint8Array): void {
    this.#unread.push(bufferOver(bytes.buffer, bytes.byteOffset, bytes.length));
    this.#unreadBytes += bytes.length;
    if (this.#unreadBytes > UNREAD_BYTES_MAX) this.#connection?.pause();
    this.#wake?.();
  }

  async #arrival(): Promise<Buffer> {
    if (!this.#isEnded) {
      const woken = new Promise<void>((resolve) => (this.#wake = resolve));
      const timer = this.#env.clock.setTimer(SILENCE_MS, () => this.#wake?.());
      this.#connection?.resume();
      await unlessAborted(woken, this.#signal).finally(() => timer.cancel());
    }
    const next = this.#unread[0];
    if (next !== undefined) return next;
    const reason = this.#isEnded ? 'it has closed the connection' : 'it has sent nothing for two minutes';
    throw new NokvError(this.#isEnded ? 'NOKV_IO' : 'NOKV_TIMEOUT', `Cannot read from ${this.#name}: ${reason}`, {
      hint: 'Nothing was imported. See the log of the server, check redis:// against rediss://, or try --scan',
    });
  }
}
