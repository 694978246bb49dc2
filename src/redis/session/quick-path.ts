/**
 * A fast path for the two most frequent commands: GET, and SET without options. It passes the bytes of the input
 * straight to the backend, without an argument array, the dispatcher or a command closure. It is used only while none
 * of the features that those layers implement can affect the command. Otherwise the command stays in the reader, and
 * takes the normal path.
 */

import { type Backend, type CommitSignal, UNSETTLED } from '../backend.js';
import type { Client, Entry, Server } from '../client.js';
import { EVENT_KEY_MISS } from '../keyspace/events.js';
import { OK, type RedisError, type Reply } from '../protocol/reply.js';
import type { RespReader } from '../protocol/resp-reader.js';
import type { RespWriter } from '../protocol/resp-writer.js';
import type { Scripts } from '../scripting/scripts.js';
import type { WaitQueues } from '../waiters/wait-queues.js';

/** The number of reply bytes after which the output is sent without waiting for the end of the turn. */
export const TURN_BYTES_MAX = 256 * 1024;

export interface QuickPathHost extends Pick<
  Server,
  'broker' | 'counters' | 'monitors' | 'pause' | 'sizeLimit' | 'tracking'
> {
  readonly backend: Backend;
  readonly writer: RespWriter;
  readonly scripts: Scripts | undefined;
  readonly waitLines: WaitQueues;
  /** The current wall time in milliseconds. */
  readonly wallMs: number;
  /**
   * Records a finished command. Returns its duration in milliseconds if it belongs in the slow log, and -1 otherwise.
   */
  measure(entry: Entry): number;
  logSlow(client: Client, args: readonly Buffer[], ms: number): void;
  errorReply(error: unknown): RedisError;
}

/** The part of a client's `Replies` that the fast path uses. */
interface Replies {
  readonly queue: { readonly length: number };
  answerAfter(signal: CommitSignal, reply: Reply, entry: Entry, isSilent: boolean): void;
}

export class QuickPath {
  readonly #host: QuickPathHost;
  readonly #get: Entry;
  readonly #set: Entry;

  /** `get` and `set` are the table entries of the commands. The backend must have `find` and `put`. */
  constructor(host: QuickPathHost, get: Entry, set: Entry) {
    this.#host = host;
    this.#get = get;
    this.#set = set;
  }

  /**
   * Runs the GETs or the SET at the front of the input, if they qualify. Returns the table entry of the command, or
   * undefined if it has run none. It runs one SET at a time, because a full reply queue makes the session stop taking
   * commands.
   */
  run(reader: RespReader, client: Client, replies: Replies): Entry | undefined {
    if (reader.findGet()) {
      const sendsMisses = (this.#host.broker.eventClasses & EVENT_KEY_MISS) !== 0;
      const isReady = replies.queue.length === 0 && !sendsMisses && this.#isPlain(client);
      return isReady && this.#runGets(reader, client) ? this.#get : undefined;
    }
    if (!reader.findSet() || !this.#isPlain(client) || this.#areWritesObserved()) return undefined;
    return this.#runSet(reader, client, replies) ? this.#set : undefined;
  }

  /**
   * True if the dispatcher would run a data command of this client at once, in database 0, and would only reply to it.
   */
  #isPlain(client: Client): boolean {
    const { pause, monitors, scripts } = this.#host;
    if (client.replyMode !== 'on' || client.transaction.isOpen || client.isAstray) return false;
    if (client.db !== 0 || client.isOnlyListening || client.tracker !== undefined) return false;
    return pause.mode === 'none' && !monitors.isUsed && scripts?.engine.slow.isPaused !== true;
  }

  /** True if a write may have to send an event or an invalidation, wake a blocked client, or wait for eviction. */
  #areWritesObserved(): boolean {
    const { broker, tracking, waitLines, sizeLimit } = this.#host;
    if (broker.eventClasses !== 0 || tracking.trackers.size > 0) return true;
    return waitLines.needingKey > 0 || sizeLimit !== undefined;
  }

  /**
   * Answers consecutive GETs at once, so the client's reply queue must be empty. Returns false if the first must take
   * the normal path.
   */
  #runGets(reader: RespReader, client: Client): boolean {
    const { writer } = this.#host;
    writer.protocol = client.protocol;
    let isSome = false;
    while (this.#runGet(reader, client)) {
      this.#finish(reader, client, this.#get);
      isSome = true;
      if (writer.pendingBytes >= TURN_BYTES_MAX || !reader.findGet()) break;
    }
    return isSome;
  }

  /** Returns false if this GET must take the normal path. */
  #runGet({ bytes, keyStart, keyLength }: RespReader, client: Client): boolean {
    if (client.guard?.rights.allowsQuickly(false, bytes, keyStart, keyLength) === false) return false;
    const host = this.#host;
    const { backend, writer, sizeLimit } = host;
    try {
      const found = backend.find?.(bytes, keyStart, keyLength, host.wallMs);
      if (found === UNSETTLED) return false;
      if (found === undefined) writer.write(null);
      else writer.writeBytes(found.bytes, found.start, found.length, found.view);
    } catch (error) {
      const reply = host.errorReply(error);
      this.#get.failed++;
      host.counters.countError(reply.text);
      writer.write(reply);
    }
    if (sizeLimit !== undefined && !client.isNoTouch) sizeLimit.touch(bytes, keyStart, keyLength);
    return true;
  }

  /** Queues the reply until the write is committed. Returns false if this SET must take the normal path. */
  #runSet(reader: RespReader, client: Client, replies: Replies): boolean {
    const { backend, wallMs } = this.#host;
    const key = reader.foundKey();
    if (client.guard?.rights.allowsQuickly(true, key, 0, key.length) === false) return false;
    const signal = backend.put?.(key, reader.foundValue(), wallMs);
    if (signal === undefined) return false;
    replies.answerAfter(signal, OK, this.#set, false);
    this.#finish(reader, client, this.#set);
    return true;
  }

  /** Records the command that has just run, and consumes it. */
  #finish(reader: RespReader, client: Client, entry: Entry): void {
    const slowMs = this.#host.measure(entry);
    // The slow log needs the arguments, so the ordinary parser consumes a slow command.
    if (slowMs >= 0) this.#host.logSlow(client, reader.next() as Buffer[], slowMs);
    else reader.skipFound();
  }
}
