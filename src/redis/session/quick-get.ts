/**
 * GET by a way without arguments, views of keys and closures: it is most of what clients ask, and the store is done with it
 * sooner than those are made. Only where a command runs at once and is answered at once.
 */
import { type Backend, UNSETTLED } from '../backend.js';
import type { Client, Entry } from './client.js';
import type { ClientPause } from './client-pause.js';
import type { GatewayCounters } from '../stats/counters.js';
import type { Monitors } from '../push/monitors.js';
import type { RedisError } from '../protocol/reply.js';
import type { RespReader } from '../protocol/resp-reader.js';
import type { RespWriter } from '../protocol/resp-writer.js';

/** Of replies, before they are sent. */
const TURN_BYTES_MAX = 256 * 1024;

export interface QuickGetHost {
  readonly backend: Backend;
  readonly writer: RespWriter;
  readonly pause: ClientPause;
  readonly monitors: Monitors;
  readonly counters: GatewayCounters;
  /** Wall milliseconds, as of now. */
  readonly wallMs: number;
  /** Counts a command that ran. The milliseconds that it took when it belongs into the slow log, or -1. */
  measure(entry: Entry): number;
  logSlow(client: Client, args: readonly Buffer[], ms: number): void;
  errorReply(error: unknown): RedisError;
}

export class QuickGet {
  readonly entry: Entry;
  readonly #host: QuickGetHost;

  /** `entry`: of GET. Requires a backend with `find`. */
  constructor(host: QuickGetHost, entry: Entry) {
    this.entry = entry;
    this.#host = host;
  }

  /**
   * Answers the GETs that come next, up to some length of replies. False: there was none that may go this way. Requires that
   * no reply of the client waits.
   */
  answer(reader: RespReader, client: Client): boolean {
    const { writer, pause, monitors } = this.#host;
    if (client.replyMode !== 'on' || client.transaction.isOpen || client.isAstray) return false;
    if (pause.mode !== 'none' || monitors.isUsed || client.isOnlyListening || client.db !== 0)
      return false;
    if (client.tracker !== undefined) return false;
    writer.protocol = client.protocol;
    let isSome = false;
    while (writer.pendingBytes < TURN_BYTES_MAX && reader.findGet()) {
      if (!this.#answerOne(reader, client)) break;
      reader.takeGet();
      isSome = true;
    }
    return isSome;
  }

  /** False: it has to go the usual way. */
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
