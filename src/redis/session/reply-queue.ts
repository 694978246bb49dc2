/**
 * Replies that are not written yet, in the order of their commands. The head of the queue is the oldest command that
 * still waits for the store; replies of later ones wait behind it, whenever they are known.
 *
 * Slots are used again, and shared by all connections (SlotPool): a pipeline of writes allocates none.
 */
import type { CommitSignal, CommitWaiter } from '../backend.js';
import type { TableEntry } from '../command-table.js';
import type { RedisError } from '../protocol/reply.js';
import {
  BulkArray,
  OK,
  Pushes,
  type Reply,
  ReplyMap,
  ReplySet,
  VerbatimText,
} from '../protocol/reply.js';
import type { Protocol } from '../protocol/resp-writer.js';

/** Slots kept for later. */
const POOL_SLOTS_MAX = 8192;
/** Of the pushes that share a slot. */
const JOINED_BYTES_MAX = 64 * 1024;

export interface ReplyOwner {
  /** The store has answered; the reply stands in the slot. */
  onSettled(slot: ReplySlot): void;
  /** What the client is told when the store fails. */
  errorReply(error: unknown): RedisError;
}

export class ReplySlot implements CommitWaiter {
  next: ReplySlot | undefined;
  owner: ReplyOwner | undefined;
  entry: TableEntry | undefined;
  reply: Reply;
  protocol: Protocol;
  isDone: boolean;
  /** The client does not want it (CLIENT REPLY). */
  isSilent: boolean;
  /** Bytes that the reply holds while it waits. */
  bytes: number;
  /** Commands with the same reply, one after another: a pipeline of SETs takes one slot. */
  count: number;
  /** What the reply waits for; undefined: something else, a promise or the slots before. */
  signal: CommitSignal | undefined;
  /** The two ends of a promise; made once per slot. */
  readonly onValue: (reply: Reply) => void;
  readonly onError: (error: unknown) => void;

  constructor() {
    this.next = undefined;
    this.owner = undefined;
    this.entry = undefined;
    this.reply = null;
    this.protocol = 2;
    this.isDone = false;
    this.isSilent = false;
    this.bytes = 0;
    this.count = 1;
    this.signal = undefined;
    this.onValue = (reply) => {
      this.reply = reply;
      this.isDone = true;
      this.owner?.onSettled(this);
    };
    this.onError = (error) => this.onCommitFailed(error);
  }

  /** The reply is here; it may go out after that commit, if there is one. */
  waitFor(signal: CommitSignal | undefined): void {
    this.signal = signal;
    if (signal === undefined) this.onCommitted();
    else signal.notify(this);
  }

  /** The reply, which is here already, may go out. */
  onCommitted(): void {
    this.isDone = true;
    this.owner?.onSettled(this);
  }

  /** Whatever the reply was to be, this is it. Messages of a failed commit are dropped. */
  onCommitFailed(error: unknown): void {
    if (this.reply instanceof Pushes) this.isSilent = true;
    else this.reply = this.owner?.errorReply(error) ?? null;
    this.isDone = true;
    this.owner?.onSettled(this);
  }
}

export class SlotPool {
  readonly #free: ReplySlot[];

  constructor() {
    this.#free = [];
  }

  take(): ReplySlot {
    return this.#free.pop() ?? new ReplySlot();
  }

  /** Requires: the promise of the slot has settled, or it never had one. */
  give(slot: ReplySlot): void {
    slot.next = undefined;
    slot.owner = undefined;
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
  head: ReplySlot | undefined;
  #tail: ReplySlot | undefined;
  /** Commands. */
  length: number;
  /** Sum over the slots. */
  bytes: number;

  constructor() {
    this.head = undefined;
    this.#tail = undefined;
    this.length = 0;
    this.bytes = 0;
  }

  push(slot: ReplySlot): void {
    if (this.#tail === undefined) this.head = slot;
    else this.#tail.next = slot;
    this.#tail = slot;
    this.length++;
    this.bytes += slot.bytes;
  }

  /** Another OK. True: it is like the newest reply, of the same command and commit, and shares its slot. */
  repeatOk(
    signal: CommitSignal | undefined,
    entry: TableEntry,
    protocol: Protocol,
    isSilent: boolean,
  ): boolean {
    const tail = this.#tail;
    if (tail?.reply !== OK || tail.signal !== signal || tail.entry !== entry) return false;
    if (tail.isDone || tail.isSilent !== isSilent || tail.protocol !== protocol) return false;
    tail.count++;
    this.length++;
    return true;
  }

  /** True: the newest slot has pushes that wait for the same commit, and has taken this one. */
  joinPush(
    frame: Reply,
    bytes: number,
    signal: CommitSignal | undefined,
    protocol: Protocol,
  ): boolean {
    const tail = this.#tail;
    if (!(tail?.reply instanceof Pushes) || tail.signal !== signal) return false;
    if (tail.protocol !== protocol || tail.bytes > JOINED_BYTES_MAX) return false;
    tail.reply.frames.push(frame);
    tail.bytes += bytes;
    this.bytes += bytes;
    return true;
  }

  /** Takes the head off. Requires: there is one. */
  shift(): ReplySlot {
    const slot = this.head as ReplySlot;
    this.head = slot.next;
    if (this.head === undefined) this.#tail = undefined;
    this.length -= slot.count;
    this.bytes -= slot.bytes;
    return slot;
  }
}

/** About how much memory a reply holds, bytes. */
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
