/**
 * The replies of one client, in the order of its commands, and what is pushed to it between them.
 *
 * The writer is shared, and belongs to the client whose turn it is. So only `answer` writes at once; whatever comes from
 * outside the client's turn takes a slot in the queue, and is written when the client is drained.
 */
import type { CommitSignal } from '../backend.js';
import type { Client, Entry } from './client.js';
import { HOLD_QUEUE } from './holds.js';
import { kept, OK, Pushes, RedisError, type Reply } from '../protocol/reply.js';
import { heldBytesOf, type ReplyOwner, ReplyQueue, type ReplySlot } from './reply-queue.js';
import type { SessionHost } from './session-host.js';

/** Replies that wait for the store. */
const WAITING_REPLIES_MAX = 4096;
const WAITING_BYTES_MAX = 8 * 1024 * 1024;

export interface RepliedClient extends Pick<Client, 'protocol' | 'replyMode'> {
  hold(reason: number): void;
  /** Calls `writeNext` when the running code is over. */
  drainSoon(): void;
}

export class Replies implements ReplyOwner {
  readonly queue: ReplyQueue;
  readonly #client: RepliedClient;
  readonly #server: SessionHost;

  constructor(client: RepliedClient, server: SessionHost) {
    this.queue = new ReplyQueue();
    this.#client = client;
    this.#server = server;
  }

  /** A client that was held by HOLD_QUEUE may go on. */
  get hasRoom(): boolean {
    const { queue } = this;
    return queue.length < WAITING_REPLIES_MAX / 2 && queue.bytes < WAITING_BYTES_MAX / 2;
  }

  /** Requires the client's turn. */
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

  /** The reply goes out after that commit, if there is one. */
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

  /** `bytes`: that it holds until then. */
  promise(reply: Promise<Reply>, entry: Entry, bytes = 0): void {
    const slot = this.#add(null, bytes, entry, this.#client.replyMode !== 'on');
    reply.then(slot.onValue, slot.onError);
  }

  /** As Receiver.push. */
  push(frame: Reply, bytes: number, signal: CommitSignal | undefined): void {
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
    // The answers of one commit come in one burst of microtasks: all of it goes out in one write.
    if (slot === this.queue.head) this.#client.drainSoon();
  }

  /** Writes the oldest reply. False: it is not known yet, or there is none. */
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
