/**
 * Writes the replies of one client in command order, interleaved with push messages.
 *
 * All clients share one RespWriter, which belongs to the client whose turn it is (see session.ts). Only `answer` therefore writes
 * immediately. Anything that arrives outside the client's turn takes a slot in the queue, and is written when the client is
 * drained.
 */
import type { CommitSignal } from '../backend.js';
import type { Client, Entry } from './client.js';
import { HOLD_QUEUE } from './holds.js';
import { kept, OK, Pushes, RedisError, type Reply } from '../protocol/reply.js';
import { heldBytesOf, type ReplyOwner, ReplyQueue, type ReplySlot } from './reply-queue.js';
import type { SessionHost } from './session-host.js';

/** Limits on the replies that may wait for the backend before the session stops taking commands. */
const WAITING_REPLIES_MAX = 4096;
const WAITING_BYTES_MAX = 8 * 1024 * 1024;

export interface RepliedClient extends Pick<Client, 'protocol' | 'replyMode'> {
  hold(reason: number): void;
  /** Schedules calls of `writeNext` in a microtask. */
  drainSoon(): void;
}

export class Replies implements ReplyOwner {
  readonly queue: ReplyQueue;
  readonly #client: RepliedClient;
  readonly #server: SessionHost;
  #deferred: Parameters<Replies['push']>[] | undefined;

  constructor(client: RepliedClient, server: SessionHost) {
    this.queue = new ReplyQueue();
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
  answerAfter(
    signal: CommitSignal | undefined,
    reply: Reply,
    entry: Entry,
    isSilent: boolean,
  ): void {
    if (reply === OK && this.queue.repeatOk(signal, entry, this.#client.protocol, isSilent)) {
      this.#maybeHold();
      return;
    }
    const own = kept(reply);
    this.#add(own, heldBytesOf(own), entry, isSilent).waitFor(signal);
  }

  /** Queues a reply that is not known yet. `bytes` is the memory that the command holds until then. */
  promise(reply: Promise<Reply>, entry: Entry, bytes = 0): void {
    const slot = this.#add(null, bytes, entry, this.#client.replyMode !== 'on');
    reply.then(slot.onValue, slot.onError);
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
    slot.owner = this;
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
    // The replies of one commit settle in one burst of microtasks. Deferring the drain sends them all in one write.
    if (slot === this.queue.head) this.#client.drainSoon();
  }

  /** Writes the oldest reply. Returns false if it is not ready or the queue is empty. */
  writeNext(): boolean {
    if (this.queue.head?.isDone !== true) return false;
    const { writer, slots } = this.#server;
    const slot = this.queue.shift();
    if (!slot.isSilent) {
      writer.protocol = slot.protocol;
      for (let i = 0; i < slot.count; i++) writer.write(slot.reply);
    }
    slots.give(slot);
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
