/**
 * Writes the replies of one client in command order, interleaved with push messages.
 *
 * All clients share one RespWriter, which belongs to the client whose turn it is (see session.ts). Only `answer`
 * therefore writes immediately. Anything that arrives outside the client's turn takes a slot in the queue, and is
 * written when the client is drained.
 */

import type { Clock } from '../../base/env.js';
import type { CommitSignal } from '../backend.js';
import type { Client, Entry } from '../client.js';
import type { GatewayConfig } from '../config/config.js';
import { Keyspace } from '../keyspace/keyspace.js';
import { LargeRead } from '../large-reads/large-read.js';
import { Steps, type StepsHost, type StepPacer } from '../large-reads/steps.js';
import { kept, OK, Pushes, RedisError, type Reply, type ReplyPart } from '../protocol/reply.js';
import { HOLD_BARRIER, HOLD_QUEUE } from './holds.js';
import { heldBytesOf, type ReplyHost, ReplyQueue, type ReplySlot } from './reply-queue.js';
import type { SessionHost } from './session-host.js';

/** Limits on the replies that may wait for the backend before the session stops taking commands. */
const WAITING_REPLIES_MAX = 4096;
const WAITING_BYTES_MAX = 8 * 1024 * 1024;

const CANCELLED = new Error('the client has left');

export interface RepliedClient extends Pick<Client, 'protocol' | 'replyMode'> {
  readonly isClosed: boolean;
  /** True while the client must read its output before it gets more. */
  readonly mustRead: boolean;
  hold(reason: number): void;
  releaseSoon(reason: number): void;
  destroy(): void;
  /** Schedules calls of `writeNext` in a microtask. */
  drainSoon(): void;
}

interface StreamServer {
  readonly clock: Clock;
  readonly config: GatewayConfig;
  readonly stepPacer: StepPacer;
}

export class Replies implements ReplyHost {
  readonly queue = new ReplyQueue();
  readonly #client: RepliedClient;
  readonly #server: SessionHost;
  #deferred: Parameters<Replies['push']>[] | undefined;
  /** The large read at the head of the queue, once it has started. */
  #stream: ReplyStream | undefined;
  /** The slot of a large read for which the client's later commands wait. */
  #barrier: ReplySlot | undefined;

  constructor(client: RepliedClient, server: SessionHost) {
    this.#client = client;
    this.#server = server;
  }

  /** True if a client that is held by HOLD_QUEUE may continue. */
  get hasRoom(): boolean {
    const { queue } = this;
    return queue.length < WAITING_REPLIES_MAX / 2 && queue.bytes < WAITING_BYTES_MAX / 2;
  }

  /** Writes a reply, or queues it behind pending ones. Must be called during the client's turn. */
  answer(reply: Reply, entry: Entry | undefined): void {
    const client = this.#client;
    if (reply instanceof RedisError) this.#countError(reply, entry, 1);
    if (client.replyMode !== 'on' && !(reply instanceof Pushes)) return;
    if (this.queue.length === 0) {
      const { writer } = this.#server;
      writer.protocol = client.protocol;
      writer.write(reply);
      return;
    }
    const own = kept(reply);
    this.#add(own, heldBytesOf(own), entry, false).isDone = true;
  }

  /** Queues a reply that is sent after the commit `signal`, if there is one. */
  answerAfter(signal: CommitSignal | undefined, reply: Reply, entry: Entry, isSilent: boolean): void {
    if (reply === OK && this.queue.repeatOk(signal, entry, this.#client.protocol, isSilent)) {
      this.#maybeHold();
      return;
    }
    const own = kept(reply);
    this.#add(own, heldBytesOf(own), entry, isSilent).waitFor(signal);
  }

  /** Queues a reply that is not known yet. `bytes` is the memory that the command holds until then. */
  promise(reply: Promise<Reply | LargeRead>, entry: Entry, bytes = 0): void {
    const slot = this.reserve(entry, bytes);
    reply.then(slot.onValue, slot.onError);
  }

  /** Like `promise`. The caller must call `onValue` or `onError` of the slot, once. */
  reserve(entry: Entry, bytes: number): ReplySlot {
    return this.#add(null, bytes, entry, this.#client.replyMode !== 'on');
  }

  /** Queues a large read, and holds the client's later commands until it has ended. */
  answerBeforeNext(read: LargeRead, entry: Entry): void {
    this.#barrier = this.reserve(entry, 0);
    this.#client.hold(HOLD_BARRIER);
    this.#barrier.onValue(read);
  }

  /** Stops a running large read, because the client has left. */
  cancelStream(): void {
    this.#stream?.cancel();
  }

  /** Runs `work`, and queues the pushes that arrive meanwhile behind the replies that it has added. */
  deferPushes(work: () => void): void {
    const deferred: Parameters<Replies['push']>[] = (this.#deferred = []);
    try {
      work();
    } finally {
      this.#deferred = undefined;
      for (const push of deferred) this.push(...push);
    }
  }

  /** Implements Receiver.push. */
  push(frame: Reply, bytes: number, signal: CommitSignal | undefined): void {
    if (this.#deferred !== undefined) {
      this.#deferred.push([frame, bytes, signal]);
      return;
    }
    if (this.queue.joinPush(frame, bytes, signal, this.#client.protocol)) return;
    this.#add(new Pushes([frame]), bytes, undefined, false).waitFor(signal);
  }

  #add(reply: Reply, bytes: number, entry: Entry | undefined, isSilent: boolean): ReplySlot {
    const slot = this.#server.slots.take();
    slot.host = this;
    slot.entry = entry;
    slot.protocol = this.#client.protocol;
    slot.reply = reply;
    slot.bytes = bytes;
    slot.isSilent = isSilent;
    this.queue.push(slot);
    this.#maybeHold();
    return slot;
  }

  #maybeHold(): void {
    const { queue } = this;
    if (queue.length >= WAITING_REPLIES_MAX || queue.bytes >= WAITING_BYTES_MAX) {
      this.#client.hold(HOLD_QUEUE);
    }
  }

  onSettled(slot: ReplySlot): void {
    if (slot.reply instanceof RedisError) this.#countError(slot.reply, slot.entry, slot.count);
    if (slot.entry?.mayWrite === true) this.#server.onWriteAnswered();
    // A HELLO that has waited for its login is answered in the protocol that it has chosen. No later command has run
    // meanwhile.
    else if (slot.entry?.name === 'hello') slot.protocol = this.#client.protocol;
    // The replies of one commit settle in one burst of microtasks. Deferring the drain sends them all in one write.
    if (slot === this.queue.head) this.#client.drainSoon();
  }

  /** Writes the oldest reply, or the next part of it. Returns false if nothing is ready. */
  writeNext(): boolean {
    const slot = this.queue.head;
    if (slot?.isDone !== true) return false;
    const { writer, slots } = this.#server;
    const { reply } = slot;
    writer.protocol = slot.protocol;
    if (reply instanceof LargeRead) {
      if (!slot.isSilent && !this.#writeStream(slot, reply)) return false;
      if (slot === this.#barrier) {
        this.#barrier = undefined;
        this.#client.releaseSoon(HOLD_BARRIER);
      }
    } else if (!slot.isSilent) {
      for (let i = 0; i < slot.count; i++) writer.write(reply);
    }
    slots.give(this.queue.shift());
    return true;
  }

  /** Starts a large read, or writes what it has produced. Returns true once its reply is complete. */
  #writeStream({ entry }: ReplySlot, read: LargeRead): boolean {
    const client = this.#client;
    if (client.isClosed || client.mustRead) return false;
    const { writer } = this.#server;
    const stream = (this.#stream ??= new ReplyStream(this.#server, read, () => client.drainSoon()));
    const part = stream.take();
    if (part !== undefined) writer.writePart(part);
    const { outcome } = stream;
    if (outcome === undefined) return false;
    this.#stream = undefined;
    if (outcome === 'done') return true;
    const error = this.errorReply(outcome.error);
    this.#countError(error, entry, 1);
    // The protocol cannot take back the beginning of a reply.
    if (stream.hasBegun) client.destroy();
    else writer.write(error);
    return true;
  }

  #countError(reply: RedisError, entry: ReplySlot['entry'], times: number): void {
    if (entry !== undefined) entry.failed += times;
    this.#server.counters.countError(reply.text, times);
  }

  errorReply(error: unknown): RedisError {
    return this.#server.errorReply(error);
  }
}

/**
 * Runs a large read once it is the oldest unanswered command of its client, and hands its reply to `Replies` one part
 * at a time. The read pauses until a part has been taken, so a client that must read its output first also stops the
 * read.
 */
class ReplyStream implements StepsHost {
  readonly clock: Clock;
  readonly stepBytes: number;
  /** True once a part has been taken. From then on, a failure cannot be answered with an error reply. */
  hasBegun = false;
  /** Set when the read has ended and has released its snapshot. */
  outcome: 'done' | { readonly error: unknown } | undefined;
  readonly #server: StreamServer;
  readonly #onProgress: () => void;
  #part: ReplyPart | undefined;
  #resume = (): void => undefined;
  #isCancelled = false;

  /** Starts the read. `onProgress` is called when a part or the outcome is ready. */
  constructor(server: StreamServer, read: LargeRead, onProgress: () => void) {
    this.clock = server.clock;
    this.stepBytes = server.config.stepBytes;
    this.#server = server;
    this.#onProgress = onProgress;
    void this.#run(read);
  }

  async #run({ read, args, db, protocol, snapshot }: LargeRead): Promise<void> {
    let outcome: ReplyStream['outcome'] = 'done';
    try {
      const view = await snapshot.open();
      const keyspace = new Keyspace(view, db, protocol, undefined, this.#server.config);
      await read(new Steps(this, snapshot, keyspace), args);
    } catch (error) {
      outcome = { error };
    }
    snapshot.close?.();
    if (this.#isCancelled) return;
    this.outcome = outcome;
    this.#onProgress();
  }

  async nextTurn(): Promise<void> {
    await this.#server.stepPacer.next();
    if (this.#isCancelled) throw CANCELLED;
  }

  async send(part: ReplyPart): Promise<void> {
    if (this.#isCancelled) throw CANCELLED;
    this.#part = part;
    this.#onProgress();
    await new Promise<void>((resolve) => (this.#resume = resolve));
  }

  /** Returns the next part if it is ready, and lets the read continue. */
  take(): ReplyPart | undefined {
    const part = this.#part;
    if (part === undefined) return undefined;
    this.#part = undefined;
    this.hasBegun = true;
    this.#resume();
    return part;
  }

  /** Ends the read before its next step. It then has no outcome. */
  cancel(): void {
    this.#isCancelled = true;
    this.#part = undefined;
    this.#resume();
  }
}
