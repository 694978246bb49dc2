/**
 * The queue of a client's unwritten replies, in command order. The head is the oldest command that still waits for the
 * backend. Later replies wait behind it even if they are ready.
 *
 * Slots come from a pool that all connections share (SlotPool), so a pipeline of writes allocates none.
 */

import type { CommitSignal, CommitWaiter } from '../backend.js';
import type { TableEntry } from '../command-table.js';
import type { LargeRead } from '../large-reads/large-read.js';
import type { RedisError } from '../protocol/reply.js';
import { BulkArray, OK, Pushes, type Reply, ReplyMap, ReplySet, VerbatimText } from '../protocol/reply.js';
import type { Protocol } from '../protocol/resp-writer.js';

/** The maximum number of free slots in the pool. */
const POOL_SLOTS_MAX = 8192;
/** The size limit for the push messages that share one slot. */
const JOINED_BYTES_MAX = 64 * 1024;

export interface ReplyHost {
  /** Called when the reply in the slot is ready to be sent. */
  onSettled(slot: ReplySlot): void;
  /** Converts a backend failure to the error reply for the client. */
  errorReply(error: unknown): RedisError;
}

export class ReplySlot implements CommitWaiter {
  next: ReplySlot | undefined = undefined;
  host: ReplyHost | undefined = undefined;
  entry: TableEntry | undefined = undefined;
  reply: Reply | LargeRead = null;
  protocol: Protocol = 2;
  isDone = false;
  /** The client has suppressed this reply with CLIENT REPLY. */
  isSilent = false;
  /** Bytes that the reply holds while it waits. */
  bytes = 0;
  /** The number of consecutive commands that share this reply. A pipeline of SETs takes one slot. */
  count = 1;
  /** The commit that the reply waits for. Undefined if it waits only for a promise or for earlier slots. */
  signal: CommitSignal | undefined = undefined;
  /** The callbacks for a promised reply. They are allocated once per slot. */
  readonly onValue: (reply: Reply | LargeRead) => void;
  readonly onError: (error: unknown) => void;

  constructor() {
    this.onValue = (reply) => {
      this.reply = reply;
      this.isDone = true;
      this.host?.onSettled(this);
    };
    this.onError = (error) => this.onCommitFailed(error);
  }

  /** Marks the reply as ready once the commit `signal` has finished, or immediately if there is none. */
  waitFor(signal: CommitSignal | undefined): void {
    this.signal = signal;
    if (signal === undefined) this.onCommitted();
    else signal.notify(this);
  }

  /** Marks the stored reply as ready to be sent. */
  onCommitted(): void {
    this.isDone = true;
    this.host?.onSettled(this);
  }

  /** Replaces the reply with the error. Push messages of a failed commit are dropped. */
  onCommitFailed(error: unknown): void {
    if (this.reply instanceof Pushes) this.isSilent = true;
    else this.reply = this.host?.errorReply(error) ?? null;
    this.isDone = true;
    this.host?.onSettled(this);
  }
}

export class SlotPool {
  readonly #free: ReplySlot[] = [];

  take(): ReplySlot {
    return this.#free.pop() ?? new ReplySlot();
  }

  /** Returns a slot to the pool. Its promise, if it had one, must have settled. */
  give(slot: ReplySlot): void {
    slot.next = undefined;
    slot.host = undefined;
    slot.entry = undefined;
    slot.reply = null;
    slot.isDone = false;
    slot.isSilent = false;
    slot.bytes = 0;
    slot.count = 1;
    slot.signal = undefined;
    if (this.#free.length < POOL_SLOTS_MAX) this.#free.push(slot);
  }
}

export class ReplyQueue {
  head: ReplySlot | undefined = undefined;
  #tail: ReplySlot | undefined = undefined;
  /** The number of queued replies, which can exceed the number of slots. */
  length = 0;
  /** The memory that the replies of all slots hold. */
  bytes = 0;
  #onEmpty: (() => void) | undefined = undefined;

  push(slot: ReplySlot): void {
    if (this.#tail === undefined) this.head = slot;
    else this.#tail.next = slot;
    this.#tail = slot;
    this.length++;
    this.bytes += slot.bytes;
  }

  /** Adds an OK to the last slot if that slot holds an OK for the same command and commit. Returns true if it did. */
  repeatOk(signal: CommitSignal | undefined, entry: TableEntry, protocol: Protocol, isSilent: boolean): boolean {
    const tail = this.#tail;
    if (tail?.reply !== OK || tail.signal !== signal || tail.entry !== entry) return false;
    if (tail.isDone || tail.isSilent !== isSilent || tail.protocol !== protocol) return false;
    tail.count++;
    this.length++;
    return true;
  }

  /**
   * Adds a push message to the last slot if that slot holds pushes that wait for the same commit. Returns true if it
   * did.
   */
  joinPush(frame: Reply, bytes: number, signal: CommitSignal | undefined, protocol: Protocol): boolean {
    const tail = this.#tail;
    if (!(tail?.reply instanceof Pushes) || tail.signal !== signal) return false;
    if (tail.protocol !== protocol || tail.bytes > JOINED_BYTES_MAX) return false;
    tail.reply.frames.push(frame);
    tail.bytes += bytes;
    this.bytes += bytes;
    return true;
  }

  /**
   * Resolves when the last reply has been removed. The queue must not be empty, and only one caller may wait at a time.
   */
  untilEmpty(): Promise<void> {
    return new Promise((resolve) => (this.#onEmpty = resolve));
  }

  /** Removes and returns the head. The queue must not be empty. */
  shift(): ReplySlot {
    const slot = this.head as ReplySlot;
    this.head = slot.next;
    if (this.head === undefined) {
      this.#tail = undefined;
      this.#onEmpty?.();
      this.#onEmpty = undefined;
    }
    this.length -= slot.count;
    this.bytes -= slot.bytes;
    return slot;
  }
}

/** Estimates the memory that a reply holds, in bytes. */
export function heldBytesOf(reply: Reply): number {
  if (typeof reply === 'number') return 0;
  if (reply instanceof Uint8Array) return reply.length;
  if (typeof reply === 'string') return 2 * reply.length;
  if (reply instanceof VerbatimText) return 2 * reply.text.length;
  if (reply instanceof BulkArray) return reply.heldBytes;
  if (reply instanceof ReplySet) return heldBytesOfAll(reply.members);
  if (reply instanceof Pushes) return heldBytesOfAll(reply.frames);
  if (reply instanceof ReplyMap) {
    return reply.entries.reduce((sum, entry) => sum + heldBytesOfAll(entry), 0);
  }
  return Array.isArray(reply) ? heldBytesOfAll(reply) : 0;
}

function heldBytesOfAll(replies: readonly Reply[]): number {
  let sum = 0;
  for (const reply of replies) sum += 16 + heldBytesOf(reply);
  return sum;
}
