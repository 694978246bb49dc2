/**
 * A fast path for GET that allocates no argument array, key view or closure. GET is the most frequent command, and the lookup
 * itself takes less time than those allocations. The path is used only if the command can run and be answered immediately.
 */
import { type Backend, UNSETTLED } from '../backend.js';
import type { SizeLimit } from '../cache/size-limit.js';
import type { Client, Entry } from './client.js';
import type { ClientPause } from './client-pause.js';
import type { GatewayCounters } from '../stats/counters.js';
import type { Monitors } from '../push/monitors.js';
import type { RedisError } from '../protocol/reply.js';
import type { RespReader } from '../protocol/resp-reader.js';
import type { RespWriter } from '../protocol/resp-writer.js';

/** The number of reply bytes after which the output must be sent. */
const TURN_BYTES_MAX = 256 * 1024;

export interface QuickGetHost {
  readonly backend: Backend;
  readonly writer: RespWriter;
  readonly pause: ClientPause;
  readonly monitors: Monitors;
  readonly counters: GatewayCounters;
  readonly sizeLimit: SizeLimit | undefined;
  /** The current wall time in milliseconds. */
  readonly wallMs: number;
  /** Records a finished command. Returns its duration in milliseconds if it belongs in the slow log, and -1 otherwise. */
  measure(entry: Entry): number;
  logSlow(client: Client, args: readonly Buffer[], ms: number): void;
  errorReply(error: unknown): RedisError;
}

export class QuickGet {
  readonly entry: Entry;
  readonly #host: QuickGetHost;

  /** `entry` is the table entry of GET. The backend must have `find`. */
  constructor(host: QuickGetHost, entry: Entry) {
    this.entry = entry;
    this.#host = host;
  }

  /**
   * Answers the consecutive GETs at the front of the input, up to TURN_BYTES_MAX of replies. Returns false if none qualified for
   * the fast path. The client's reply queue must be empty.
   */
  answer(reader: RespReader, client: Client): boolean {
    const { writer, pause, monitors, sizeLimit } = this.#host;
    if (client.replyMode !== 'on' || client.transaction.isOpen || client.isAstray) return false;
    if (pause.mode !== 'none' || monitors.isUsed || client.isOnlyListening || client.db !== 0)
      return false;
    if (client.tracker !== undefined) return false;
    writer.protocol = client.protocol;
    let isSome = false;
    while (writer.pendingBytes < TURN_BYTES_MAX && reader.findGet()) {
      if (!this.#answerOne(reader, client)) break;
      if (sizeLimit !== undefined && !client.isNoTouch)
        sizeLimit.touch(reader.bytes, reader.keyStart, reader.keyLength);
      reader.takeGet();
      isSome = true;
    }
    return isSome;
  }

  /** Returns false if this GET must take the normal path. */
  #answerOne({ bytes, keyStart, keyLength }: RespReader, client: Client): boolean {
    const { entry } = this;
    const host = this.#host;
    const { backend, writer } = host;
    try {
      const found = backend.find?.(bytes, keyStart, keyLength, host.wallMs);
      if (found === UNSETTLED) return false;
      if (found === undefined) writer.write(null);
      else writer.writeBytes(found.bytes, found.start, found.length, found.view);
    } catch (error) {
      const reply = host.errorReply(error);
      entry.failed++;
      host.counters.countError(reply.text);
      writer.write(reply);
    }
    const slowMs = host.measure(entry);
    if (slowMs >= 0) {
      const key = Buffer.from(bytes.subarray(keyStart, keyStart + keyLength));
      host.logSlow(client, [Buffer.from('GET'), key], slowMs);
    }
    return true;
  }
}
