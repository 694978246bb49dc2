/**
 * The unanswered requests of a member. The owner may die at any instant, even between a write and its response, but
 * each write must apply at most once, and ordered writes in the order of their calls. A request therefore outlives its
 * connection, and the next owner's receipts (receipts.ts) tell the member what has become of each write.
 *
 *            add    +--------+   room in the window    +-----------+   response
 *   --------------->| unsent |------------------------>| in flight |------------------> settled and removed
 *                   +--------+                         +-----------+                        ^
 *                     |    ^      the connection ends     |     | timeout                   | a response,
 *     timeout, or the |    +------------------------------+     v                           | or a disconnect
 *     verdict below   v                                      abandoned: rejected, but ------+
 *            settled and removed                             it keeps its slot
 *
 * The window bounds the member's share of the owner's memory. A write in flight has a *slot*, which is the key of its
 * receipt. The owner stores the receipt in the same WAL record as the write, so either both exist or neither does. On a
 * new connection, `connect` judges each write that was sent before:
 *
 * - A write with a receipt gets the result in that receipt.
 * - A write without a receipt that is older than PROOF_MS fails with an unknown outcome. Its receipt may have expired.
 * - An ordered write without a receipt fails if the owner has evaluated a later one. It was refused, and sending it
 *   again would change the order.
 * - Any other write has not happened. It is sent again, like all other requests, in the order of the ids.
 *
 * The absence of a receipt is proof, because no write overwrites a receipt that is still needed: a slot is reused only
 * after the response, or after `connect` has read all receipts. An abandoned write is never sent again.
 */

import { ByteReader } from '../../../base/bytes/byte-reader.js';
import { EMPTY_BYTES } from '../../../base/bytes/bytes.js';
import type { Clock } from '../../../base/env.js';
import { BusyError, NokvError, type Outcome } from '../../../base/errors.js';
import { hasFeature } from '../../../base/features.js';
import { Fifo } from '../../../base/fifo.js';
import { GIB, MIB } from '../../../base/limits.js';
import { RunningCalls } from '../../../base/running-calls.js';
import { conflictOn } from '../../../engine/shown-key.js';
import type { Channel } from '../channel.js';
import {
  FLAG_DEFERRED,
  FLAG_DISK,
  FLAG_VALIDATED,
  KIND_WRITE,
  readFailure,
  SILENCE_MS_MAX,
  SLOTS_MAX,
  type StoredReceipt,
} from '../protocol.js';
import { PROOF_MS, readReceipt } from '../receipts.js';
import type { KeepAlive } from './keep-alive.js';

/** The ordered requests that may be in flight. A single request may be larger. */
export const WINDOW_REQUESTS = 256;
export const WINDOW_BYTES = 4 * MIB;
/** The limit on the memory of all unanswered requests, which equals that of the stalled writes in the write queue. */
const BACKLOG_BYTES_MAX = GIB;
const REQUEST_OVERHEAD_BYTES = 400;

/**
 * `ordered`: in the order of the calls. `urgent`: ahead of those. `background`: like `urgent`, but it waits for an
 * owner without limit.
 */
export type Priority = 'ordered' | 'urgent' | 'background';

export class Request {
  readonly kind: number;
  readonly priority: Priority;
  /** The flags of a write. */
  flags = 0;
  /** The name of a call. */
  call = '';
  /** The message without its kind, id, slot and flags. */
  body: Uint8Array = EMPTY_BYTES;
  /** Replaces the body for an owner without the feature `unsyncedReads`. */
  olderBody: Uint8Array | undefined = undefined;
  /** If true, an owner without the feature `objectRows` would take the request for a malformed one. */
  needsObjectRows = false;
  /** If true, `close` waits for the response. */
  delaysClose: boolean;
  /** If true, the request changes rows, so its outcome is unknown if it is abandoned after it was sent. */
  changesRows: boolean;
  /** Counts against the window in addition to the body, for the work that the owner has to do. */
  weight = 0;
  /** The part of the body that does not count towards the limit on the backlog. */
  exemptBytes = 0;
  id = 0;
  slot = 0;
  /** The wall time at which the request was first sent, or 0. */
  sentMs = 0;
  isInFlight = false;
  /** If true, the request is not sent before `sendDeferred`. It can time out like any other. */
  isDeferred = false;
  /** True once the promise has settled. A write that has timed out keeps its slot until the owner responds. */
  isSettled = false;
  /** The value of the member's waiting time when the request was made. */
  madeAtMs = 0;
  /** The response: the sequence number of a write's last operation, and a result. */
  seq = 0;
  value: Uint8Array = EMPTY_BYTES;
  /** True if a conflict has come with a reservation, which has the id of this request. */
  hasGrant = false;
  onSettled: (() => void) | undefined = undefined;
  /** Called if the owner reports that a commit is visible, and waits for its sync. */
  onVisible: (() => void) | undefined = undefined;
  readonly promise: Promise<void>;
  resolve!: () => void;
  reject!: (error: unknown) => void;

  constructor(kind: number, priority: Priority) {
    this.kind = kind;
    this.priority = priority;
    this.delaysClose = this.changesRows = kind === KIND_WRITE;
    this.promise = new Promise<void>((resolve, reject) => {
      this.resolve = resolve;
      this.reject = reject;
    });
  }
}

export class Requests {
  /** Undefined while there is no owner. */
  channel: Channel | undefined = undefined;
  /** The protocol version that the member has agreed on with the latest owner. A takeover can lower it. */
  version = 0;
  /** The unsettled writes, apart from the commits that the owner validates. */
  readonly plainWrites = new RunningCalls();
  readonly #clock: Clock;
  readonly #alive: KeepAlive;
  /** The unanswered requests by id, which is the order in which they were made. */
  readonly #open = new Map<number, Request>();
  #unsent = new Fifo<Request>();
  readonly #freeSlots: number[] = [];
  #slots = 0;
  #lastId = 0;
  #inFlight = 0;
  #bytesInFlight = 0;
  #backlogBytes = 0;
  /** The time for which this thread has been able to receive, and its value at the last message of an owner. */
  #waitedMs = 0;
  #heardAtMs = 0;
  #isExiting = false;

  constructor(clock: Clock, alive: KeepAlive) {
    this.#clock = clock;
    this.#alive = alive;
  }

  /** @throws BusyError if the member has too many unanswered requests */
  mustHaveRoom(bytes: number): void {
    if (this.#backlogBytes + bytes <= BACKLOG_BYTES_MAX || this.#open.size === 0) return;
    const details = { queue: 'writes', limit: BACKLOG_BYTES_MAX, backoffMs: 100 };
    throw new BusyError('Cannot write: too many writes wait for the owner of the database', details);
  }

  add(request: Request): void {
    request.id = ++this.#lastId;
    request.madeAtMs = this.#waitedMs;
    this.#open.set(request.id, request);
    if (request.kind === KIND_WRITE && (request.flags & FLAG_VALIDATED) === 0) {
      request.onSettled = this.plainWrites.begin();
    }
    this.#backlogBytes += backlogBytesOf(request);
    if (request.priority !== 'background') this.#alive.begin();
    this.#enqueue(request);
    this.#sendOrdered();
  }

  /** Sends an urgent request that was added with `isDeferred`. */
  sendDeferred(request: Request): void {
    request.isDeferred = false;
    if (!request.isSettled) this.#enqueue(request);
  }

  #enqueue(request: Request): void {
    if (request.isDeferred) return;
    if (request.needsObjectRows && this.channel !== undefined && !hasFeature('member', this.version, 'objectRows')) {
      return this.fail(request.id, ownerLacksObjectRows());
    }
    // The ordered writes must always find slots, so surplus urgent writes wait in line with them.
    const hasSlot = request.kind !== KIND_WRITE || this.#slots - this.#freeSlots.length < SLOTS_MAX - WINDOW_REQUESTS;
    if (request.priority === 'ordered' || !hasSlot) this.#unsent.push(request);
    else if (this.channel !== undefined) this.#send(this.channel, request);
  }

  #sendOrdered(): void {
    const { channel } = this;
    if (channel === undefined) return;
    for (let next = this.#unsent.first; next !== undefined; next = this.#unsent.first) {
      if (this.#inFlight >= WINDOW_REQUESTS || this.#bytesInFlight >= WINDOW_BYTES) return;
      if (this.#slots - this.#freeSlots.length >= SLOTS_MAX) return;
      this.#unsent.shift();
      if (!next.isSettled) this.#send(channel, next);
    }
  }

  #send(channel: Channel, request: Request): void {
    // A server has a callback for each of its requests. Under load, their writes share a system call and a WAL record.
    const isBusy = this.#inFlight > 0 || channel.isBusy;
    const mayWait = isBusy && request.priority === 'ordered' && !this.#isExiting;
    const writer = mayWait ? channel.gather(request.kind, this.#clock) : channel.begin(request.kind);
    const hasUnsyncedReads = hasFeature('member', this.version, 'unsyncedReads');
    writer.varint(request.id);
    if (request.kind === KIND_WRITE) {
      request.slot = this.#freeSlots.pop() ?? this.#slots++;
      writer.varint(request.slot);
      const mustSync = request.flags & FLAG_DEFERRED && !hasUnsyncedReads;
      writer.u8(mustSync ? (request.flags & ~FLAG_DEFERRED) | FLAG_DISK : request.flags);
    }
    if (request.changesRows) request.sentMs ||= this.#clock.nowMs();
    writer.raw(hasUnsyncedReads ? request.body : (request.olderBody ?? request.body));
    request.isInFlight = true;
    if (request.priority !== 'ordered') return;
    this.#inFlight++;
    this.#bytesInFlight += request.body.length + request.weight;
  }

  /**
   * Sends the requests that wait for the end of the turn, which a thread that exits never reaches. Later requests do
   * not wait.
   */
  readonly finishForExit = (): void => {
    this.#isExiting = true;
    this.channel?.flush();
  };

  /** Releases the slot and the share of the window that `#send` has taken. */
  #land(request: Request): void {
    if (!request.isInFlight) return;
    request.isInFlight = false;
    if (request.kind === KIND_WRITE) this.#freeSlots.push(request.slot);
    if (request.priority !== 'ordered') return;
    this.#inFlight--;
    this.#bytesInFlight -= request.body.length + request.weight;
  }

  /** Notes a message of the owner, which proves that it runs. */
  heard(): void {
    this.#heardAtMs = this.#waitedMs;
  }

  madeVisible(id: number): void {
    this.#open.get(id)?.onVisible?.();
  }

  succeed(id: number, seq: number, value: Uint8Array): void {
    const request = this.#take(id);
    if (request === undefined) return;
    request.seq = seq;
    request.value = value;
    request.resolve();
  }

  fail(id: number, error: unknown, hasGrant = false): void {
    const request = this.#take(id);
    if (request === undefined) return;
    request.hasGrant = hasGrant;
    request.reject(error);
  }

  /** Removes a request. Returns it unless it has settled already. */
  #take(id: number): Request | undefined {
    const request = this.#open.get(id);
    if (request === undefined) return undefined;
    this.#open.delete(id);
    this.#backlogBytes -= backlogBytesOf(request);
    this.#land(request);
    const isNew = this.#markSettled(request);
    this.#sendOrdered();
    return isNew ? request : undefined;
  }

  #markSettled(request: Request): boolean {
    if (request.isSettled) return false;
    request.isSettled = true;
    request.onSettled?.();
    if (request.priority !== 'background') this.#alive.end();
    return true;
  }

  disconnect(): void {
    this.channel = undefined;
    for (const request of this.#open.values()) {
      this.#land(request);
      if (request.isSettled) this.#take(request.id);
    }
  }

  /** Settles the writes whose fate the receipts show, and sends all other requests to the new owner. */
  connect(channel: Channel, stored: readonly StoredReceipt[]): void {
    let lastOrdered = 0;
    for (const { seq, value } of stored) {
      const { id, isRefusal, rest, ...receipt } = readReceipt(value);
      lastOrdered = Math.max(lastOrdered, receipt.lastOrdered);
      if (!this.#open.has(id)) continue;
      if (isRefusal) this.fail(id, readFailure(rest));
      else this.succeed(id, seq - 1, value.subarray(rest.at));
    }
    const nowMs = this.#clock.nowMs();
    for (const request of this.#open.values()) {
      if (request.kind !== KIND_WRITE || request.sentMs === 0) continue;
      if (nowMs - request.sentMs > PROOF_MS) this.fail(request.id, forgotten());
      else if (request.priority === 'ordered' && request.id <= lastOrdered) this.fail(request.id, passed(request));
    }
    this.channel = channel;
    this.heard();
    this.#unsent = new Fifo();
    for (const request of this.#open.values()) this.#enqueue(request);
    this.#sendOrdered();
  }

  /** Adds `ms` to the waiting time, and fails the overdue requests if no owner has sent a message for too long. */
  wait(ms: number, timeout: (outcome: Outcome) => Error): void {
    this.#waitedMs += ms;
    const overdueMs = this.#waitedMs - SILENCE_MS_MAX;
    if (this.#heardAtMs > overdueMs) return;
    this.abandon((request) => request.priority !== 'background' && request.madeAtMs <= overdueMs, timeout);
  }

  /**
   * Fails the chosen requests without a response. A write that has been sent may still apply, but only before any later
   * one.
   */
  abandon(isChosen: (request: Request) => boolean, errorOf: (outcome: Outcome) => Error): void {
    for (const request of this.#open.values()) {
      if (!isChosen(request) || !this.#markSettled(request)) continue;
      request.reject(errorOf(request.sentMs === 0 ? 'none' : 'unknown'));
      if (!request.isInFlight) this.#take(request.id);
    }
  }

  /** Resolves when the chosen requests have settled. Returns undefined if there are none. */
  settled(isChosen: (request: Request) => boolean): Promise<void> | undefined {
    const chosen = [...this.#open.values()].filter(isChosen);
    if (chosen.length === 0) return undefined;
    return Promise.allSettled(chosen.map(({ promise }) => promise)).then(() => undefined);
  }
}

const backlogBytesOf = ({ body, exemptBytes }: Request): number => body.length - exemptBytes + REQUEST_OVERHEAD_BYTES;

/** Returns a reader of a call's result. */
export const resultOf = ({ value }: Request): ByteReader => new ByteReader(value, 0, value.length);

function ownerLacksObjectRows(): NokvError {
  return new NokvError(
    'NOKV_FORMAT',
    'Cannot use a key, a version or the valueEncoding "object": the owner of the database runs release 0.10.0',
    {
      hint: 'Nothing was written. Upgrade or stop the processes of that release',
    },
  );
}

function forgotten(): NokvError {
  return new NokvError(
    'NOKV_TIMEOUT',
    'Cannot tell whether a write has happened: it has waited too long for an owner',
    {
      outcome: 'unknown',
      hint: 'This process was suspended for a long time. Read the rows to see whether they were written',
    },
  );
}

/** Returns the error of a write that an earlier owner has refused without leaving the reason. */
function passed({ flags }: Request): NokvError {
  if (flags & FLAG_VALIDATED) return conflictOn(undefined, { reason: 'history', startTs: 0, conflictTs: 0 });
  return new NokvError(
    'NOKV_CHANGED',
    'Cannot write: the write failed, and its owner ended before it had reported why',
    {
      retryable: true,
      hint: 'Nothing was written: try again',
    },
  );
}
