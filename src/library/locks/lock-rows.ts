/**
 * The rows of one lock, in the column family `lock` (docs/internals/formats/locks.md):
 *
 *   NAME ff "h"               holder row  {"token":7,"ticket":3,"owner":"..","value":".."}; it never expires
 *   NAME ff "l"               lease row   "TOKEN OWNER"; it expires unless the holder renews it
 *   NAME ff "q" TICKET OWNER  queue row   one for each waiting client; it expires unless that client renews it
 *
 * Invariant: the token changes only by a compare-and-swap of the holder row that increases it, and that writes the
 * lease row in the same batch. So a token has one owner, and a lease row proves that its owner still has the newest
 * token. This needs no clock. Expiry only decides when the next compare-and-swap is tried, and the queue only decides
 * which waiter tries it.
 *
 * A power loss ends all holders and waiters of an embedded database, so queue rows and renewals need no sync. An
 * acquisition is always synced.
 *
 * The first condition of a holder's write is on the lease row. That gives the write priority on a cluster
 * (rpc/request-cost.ts).
 */

import { NO_SYNC, OWN_SYNC } from '../../base/arguments/checks.js';
import type { WriteOptions } from '../../base/arguments/types.js';
import { ConflictError, NokvError, type NokvErrorCode, rangeError, typeError } from '../../base/errors.js';
import { parseObject } from '../../base/files/json-file.js';
import type { Watch } from '../../base/rows/change.js';
import { isUtf8Text } from '../../base/text/utf8.js';
import type { LockHost, LockReads, LockWrite } from './host.js';
import type { LocalEvents } from './local-events.js';

const NAME_BYTES_MAX = 1024;
/** UTF-8 never contains this byte, so the rows of two names cannot mix. */
const NAME_END = Uint8Array.of(0xff);
const TICKET_DIGITS = 14;
/**
 * A scan of the queue begins this many tickets before that of the last holder. Without a lower bound it would pass over
 * the tombstones of all earlier waiters. The margin keeps a waiter visible whose row arrived after later waiters had
 * been served.
 */
const LATE_TICKETS_MAX = 64;
const FAMILY = { columnFamily: 'lock' } as const;
const TRANSIENT: readonly NokvErrorCode[] = ['NOKV_TIMEOUT', 'NOKV_BUSY', 'NOKV_CHANGED', 'NOKV_CONFLICT'];

export interface Holder {
  /** The newest fencing token, or 0 if the lock was never acquired. */
  readonly token: number;
  /** The highest ticket that has been served. */
  readonly ticket: number;
  /** The random id of the acquisition. It is absent after a release. */
  readonly owner?: string;
  readonly value?: string;
}

export interface LockState {
  readonly holder: Holder;
  /** The stored value of the holder row. */
  readonly stored: Uint8Array | undefined;
  /** The value of the lease row, or undefined if the lock is free. */
  readonly lease: Uint8Array | undefined;
}

/**
 * A waiter's place in the queue. Waiters that arrive together may draw the same ticket, and are then ordered by their
 * owner ids.
 */
export interface QueuePlace {
  readonly ticket: number;
  readonly key: Uint8Array;
}

/** Returns the lowest ticket that scans of the queue see. */
export const firstTicketOf = ({ ticket }: Holder): number => Math.max(0, ticket - LATE_TICKETS_MAX);

const leaseOf = ({ token, owner = '' }: Holder): string => `${token} ${owner}`;

export class LockRows<Txn = unknown> {
  readonly host: LockHost<Txn>;
  readonly name: string;
  /**
   * Identifies the lock among those of all collections. It is the topic on which `events` reports this process's
   * changes of the lock.
   */
  readonly id: string;
  readonly events: LocalEvents;
  readonly holderKey: Uint8Array;
  readonly #prefix: Buffer;
  readonly #leaseKey: Uint8Array;

  /** @throws TypeError, RangeError for an invalid name */
  constructor(host: LockHost<Txn>, name: string) {
    if (typeof name !== 'string' || !isUtf8Text(name)) {
      throw typeError('Cannot use lock: its name must be a well-formed string');
    }
    if (name === '' || Buffer.byteLength(name) > NAME_BYTES_MAX) {
      throw rangeError(`Cannot use lock: its name must have 1 to ${NAME_BYTES_MAX} bytes`);
    }
    this.host = host;
    this.name = name;
    this.#prefix = Buffer.concat([host.prefix, Buffer.from(name), NAME_END]);
    this.id = this.#prefix.toString('latin1');
    this.events = host.events;
    this.holderKey = this.#keyOf('h');
    this.#leaseKey = this.#keyOf('l');
  }

  /** @throws (rejects) NokvError NOKV_ENCODING for a malformed holder row */
  async read(): Promise<LockState> {
    const [stored, lease] = await this.host.store.getMany([this.holderKey, this.#leaseKey], FAMILY);
    return { holder: this.#decode(stored), stored, lease };
  }

  /** Reads only the holder row, so that a transaction does not conflict with renewals. */
  async holderIn(reads: LockReads): Promise<Holder> {
    const [stored] = await reads.getMany([this.holderKey], FAMILY);
    return this.#decode(stored);
  }

  /** Returns the waiter directly before `place`, or without a place the last waiter. */
  async waiterBefore(place: QueuePlace | undefined, holder: Holder): Promise<QueuePlace | undefined> {
    const gte = this.placeOf(firstTicketOf(holder), '').key;
    const lt = place?.key ?? this.#keyOf('r');
    const scan = this.host.store.scan({ gte, lt, reverse: true, limit: 1, ...FAMILY });
    for await (const { key } of scan) {
      const start = this.#prefix.length + 1;
      const digits = Buffer.from(key.subarray(start, start + TICKET_DIGITS)).toString('latin1');
      const ticket = Number(`0x${digits}`);
      if (!isCount(ticket)) throw this.#malformed();
      return { ticket, key };
    }
    return undefined;
  }

  placeOf(ticket: number, owner: string): QueuePlace {
    const digits = ticket.toString(16).padStart(TICKET_DIGITS, '0');
    return { ticket, key: this.#keyOf(`q${digits}${owner}`) };
  }

  /** Writes or renews a queue row. */
  enqueue({ key }: QueuePlace, ttlMs: number): Promise<void> {
    return this.#write([{ type: 'put', key, value: '', ttlMs, ...FAMILY }], NO_SYNC);
  }

  async dequeue({ key }: QueuePlace): Promise<void> {
    await this.#write([{ type: 'del', key, ...FAMILY }], NO_SYNC);
  }

  /** Makes `next` the holder and removes its queue row. Returns false if the lock is no longer in the state `seen`. */
  take(seen: LockState, next: Holder, ttlMs: number, place: QueuePlace | undefined): Promise<boolean> {
    const writes: LockWrite[] = [
      { ifValue: seen.stored, ...this.#putHolder(next) },
      { ifValue: seen.lease, ...this.#putLease(next, ttlMs) },
    ];
    if (place !== undefined) writes.push({ type: 'del', key: place.key, ...FAMILY });
    // The write is synced, because a token that a power loss has undone could be issued again.
    return this.#changeHolder(writes, OWN_SYNC);
  }

  /** Extends the lease. Returns false if the holder has lost it. */
  renew(holder: Holder, ttlMs: number): Promise<boolean> {
    const renewal = { ifValue: leaseOf(holder), ...this.#putLease(holder, ttlMs) };
    return this.#writeIf([renewal], undefined, this.host.writeRenewal);
  }

  /** Stores the holder's new value, and renews the lease. Returns false if the holder has lost it. */
  proclaim(holder: Holder, ttlMs: number): Promise<boolean> {
    const renewal = { ifValue: leaseOf(holder), ...this.#putLease(holder, ttlMs) };
    return this.#changeHolder([renewal, this.#putHolder(holder)]);
  }

  /** Frees the lock, unless the holder has lost its lease. The write of the holder row wakes the first waiter. */
  async release(holder: Holder): Promise<void> {
    await this.#changeHolder([
      { type: 'del', key: this.#leaseKey, ifValue: leaseOf(holder), ...FAMILY },
      this.#putHolder({ token: holder.token, ticket: holder.ticket }),
    ]);
  }

  /** Watches one row. Returns undefined if the database has no other writers. */
  watch(key: Uint8Array): Watch | undefined {
    return this.host.watch?.({ gte: key, lte: key, ...FAMILY });
  }

  /** True for an error of an unavailable or overloaded cluster, after which a waiter or an observer polls again. */
  isTransient(error: unknown): boolean {
    if (this.host.cluster?.isRefused() === true) return false;
    return error instanceof NokvError && TRANSIENT.includes(error.code);
  }

  /** Like `#writeIf`, and then wakes the waiters and observers of this process. */
  async #changeHolder(writes: readonly LockWrite[], options?: WriteOptions): Promise<boolean> {
    const isWritten = await this.#writeIf(writes, options);
    if (isWritten) this.events.emit(this.id);
    return isWritten;
  }

  /** A lock belongs to no transaction, so the function of one may take or release it. */
  #write(writes: readonly LockWrite[], options?: WriteOptions): Promise<void> {
    const { store } = this.host;
    return store.strayWrites.exempt(() => store.batch(writes, options));
  }

  async #writeIf(
    writes: readonly LockWrite[],
    options?: WriteOptions,
    write?: LockHost['writeRenewal'],
  ): Promise<boolean> {
    try {
      await (write?.(writes) ?? this.#write(writes, options));
      return true;
    } catch (error) {
      if (error instanceof ConflictError && error.details['reason'] === 'condition') return false;
      throw error;
    }
  }

  #putHolder(holder: Holder): LockWrite {
    return { type: 'put', key: this.holderKey, value: JSON.stringify(holder), ...FAMILY };
  }

  #putLease(holder: Holder, ttlMs: number): LockWrite {
    return { type: 'put', key: this.#leaseKey, value: leaseOf(holder), ttlMs, ...FAMILY };
  }

  #keyOf(suffix: string): Uint8Array {
    return Buffer.concat([this.#prefix, Buffer.from(suffix)]);
  }

  #decode(stored: Uint8Array | undefined): Holder {
    if (stored === undefined) return { token: 0, ticket: 0 };
    const holder: Partial<Holder> = parseObject(Buffer.from(stored).toString());
    if (!isCount(holder.token) || !isCount(holder.ticket)) throw this.#malformed();
    return holder as Holder;
  }

  #malformed(): NokvError {
    const message = `Cannot use lock ${JSON.stringify(this.name)}: one of its rows has another format`;
    return new NokvError('NOKV_ENCODING', message, {
      hint: 'Other data uses its keys in the column family "lock". Choose another name',
      details: { name: this.name },
    });
  }
}

/** True for a whole number that can still be incremented exactly. */
const isCount = (value: unknown): boolean =>
  Number.isInteger(value) && Number(value) >= 0 && Number(value) < Number.MAX_SAFE_INTEGER;
