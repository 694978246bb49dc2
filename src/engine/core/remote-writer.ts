/**
 * The two destinations of a database's writes: its own write queue, or the owner of a shared database in another thread
 * or process.
 */

import type { WriteDurability } from '../../base/arguments/checks.js';
import type { TurnBudget } from '../../base/time/turn-budget.js';
import type { BatchOperation } from '../batch.js';
import type { Footprint, Reservation } from '../concurrency/reservation.js';
import type { Ticket } from '../concurrency/wait-lines.js';
import type { KeyBuffer } from '../key.js';

/** The unconditional writes, as the write queue (write/write-queue.ts) defines them. */
export interface PlainWriter {
  readonly turnBudget: TurnBudget;
  write(
    kind: number,
    key: KeyBuffer,
    family: number,
    value: Uint8Array,
    expiresAt: number,
    version: number,
    durability: WriteDurability,
    ttlMs?: number,
  ): Promise<void>;
  writeBatch(operations: readonly BatchOperation[], key: KeyBuffer, durability: WriteDurability): Promise<void>;
  sync(): Promise<void>;
}

/** The commit of a transaction that the owner validates. */
export interface RemoteCommit {
  readonly operations: readonly BatchOperation[];
  readonly durability: WriteDurability;
  /** The sequence number of the transaction's snapshot. */
  readonly sinceSeq: number;
  /** Undefined if the commit needs no validation. */
  readonly footprint: Footprint | undefined;
  /** Undefined unless the transaction is managed. */
  readonly reservation: Reservation | undefined;
  /**
   * The place of a managed transaction in the lines of this process, which it leaves once its commit is visible. If a
   * retry follows a conflict, the commit may yield to a transaction that has waited for its keys.
   */
  readonly ticket: Pick<Ticket, 'mayRetry' | 'leave'> | undefined;
}

export interface RemoteWriter extends PlainWriter {
  readonly isRemote: true;
  /**
   * Writes a batch with conditions or updates. If its first operation updates a number, the promise resolves to the
   * stored value. A renewal of a lock passes stalled writes and reservations.
   */
  writeResolved(
    operations: readonly BatchOperation[],
    durability: WriteDurability,
    isRenewal: boolean,
  ): Promise<Uint8Array>;
  /**
   * Resolves to the sequence number of the last write. The commit ends the reservation that is in force. A conflict may
   * come with a new reservation for the retry (`holds`), which the caller must use or release.
   */
  commit(commit: RemoteCommit): Promise<number>;
  /** Resolves once the reservation is in force and all writes that precede it are visible. */
  reserve(reservation: Reservation): Promise<void>;
  /**
   * Resolves when the earlier writes have settled, apart from the commits of transactions. Returns undefined if there
   * are none.
   */
  untilWritten(): Promise<void> | undefined;
  /** Resolves to true if the owner and all members that may write have the feature `objectRows` (base/features.ts). */
  allKnowObjectRows(): Promise<boolean>;
  holds(reservation: Reservation): boolean;
  release(reservation: Reservation): void;
}
