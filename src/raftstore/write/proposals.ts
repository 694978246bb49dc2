/**
 * The entries that this replica proposed as leader and that are not applied here yet, oldest first: who waits for them, and what they
 * change, so that the next command is decided on top of them.
 *
 * The fate of an entry is known when its place in the log is applied: by an entry of the same term, which is it, or by another one. So
 * they stay after a leadership ends.
 */
import type { BatchOperation } from '../../engine/batch.js';
import { KIND_PUT } from '../../engine/entry.js';
import type { Entries } from '../../raft/core/index.js';
import type { NamedCommand, RegionEntry } from '../region/entry.js';
import type { Reply } from '../responses.js';
import type { TransactionChanges } from '../txn/lock-table.js';
import { rowName } from '../row-name.js';

export interface Waiter extends NamedCommand {
  /** Monotonic milliseconds after which nobody waits. */
  readonly untilMs: number;
  /** When its entry is applied. */
  readonly reply: Reply;
  resolve: ((reply: Reply) => void) | undefined;
}

export interface Proposal {
  /** As it was given to the core, which hands it back by reference. */
  readonly data: Uint8Array;
  readonly entry: RegionEntry;
  readonly waiters: readonly Waiter[];
  readonly changes: TransactionChanges;
  /** 0 until it has a place in the log. */
  index: number;
  term: number;
}

/** Found in an entry in flight. */
export interface PendingRow {
  /** Who writes it last. */
  readonly proposal: Proposal;
  /** undefined: it is deleted. */
  readonly value: Uint8Array | undefined;
  readonly expiresAt: number;
  readonly version: number;
}

export class Proposals {
  #list: Proposal[];
  /** Those before have their place. */
  #placed: number;
  bytes: number;
  /** By key, what the entries in flight leave; made when somebody asks, and anew when one of them is overruled. */
  #rows: Map<string, PendingRow> | undefined;
  /** How many of them change locks or outcomes. */
  #lockEntries: number;
  /** Of entries in flight and of the one in the making, by client. */
  readonly #named: Map<number, Waiter[]>;

  constructor() {
    this.#list = [];
    this.#placed = 0;
    this.bytes = 0;
    this.#rows = undefined;
    this.#lockEntries = 0;
    this.#named = new Map();
  }

  /** Do entries in flight lock or unlock rows? */
  get hasLocks(): boolean {
    return this.#lockEntries > 0;
  }

  /** The last entry in flight that does so to this row. */
  withLock(name: string): Proposal | undefined {
    if (this.#lockEntries === 0) return undefined;
    return this.#list.findLast(({ changes }) => changes.locks.has(name));
  }

  /** Of the entries in flight, what they do to transactions. */
  changes(): readonly TransactionChanges[] {
    if (this.#lockEntries === 0) return [];
    return this.#list.map(({ changes }) => changes).filter(({ isEmpty }) => !isEmpty);
  }

  get count(): number {
    return this.#list.length;
  }

  add(proposal: Proposal): void {
    this.#list.push(proposal);
    this.bytes += proposal.data.length;
    if (!proposal.changes.isEmpty) this.#lockEntries++;
    if (this.#rows !== undefined) addRows(this.#rows, proposal);
  }

  /** The core appended these entries to the log. What was proposed before them and is not among them never gets there. */
  place(entries: Entries): void {
    for (const entry of entries) {
      const at = this.#list.findIndex(({ data }, i) => i >= this.#placed && data === entry.data);
      if (at < 0) continue;
      const proposal = this.#list[at] as Proposal;
      proposal.index = entry.index;
      proposal.term = entry.term;
      this.#placed = at + 1;
    }
  }

  /** What the entries in flight leave of a row; undefined when none touches it. */
  row(family: number, key: Uint8Array): PendingRow | undefined {
    if (this.#list.length === 0) return undefined;
    if (this.#rows === undefined) {
      this.#rows = new Map();
      for (const proposal of this.#list) addRows(this.#rows, proposal);
    }
    return this.#rows.get(rowName(family, key));
  }

  /** The changes of all entries in flight, in a new array. */
  operations(): BatchOperation[] {
    return this.#list.flatMap(({ entry }) => entry.operations);
  }

  /** The last entry in flight that has such a change. */
  last(isSuch: (change: BatchOperation) => boolean): Proposal | undefined {
    return this.#list.findLast(({ entry }) => entry.operations.some(isSuch));
  }

  /** Is it still in flight? */
  has(proposal: Proposal): boolean {
    return this.#list.includes(proposal);
  }

  /** Who waits for a command, when it was sent already and is not applied. */
  find(client: number, number: number): Waiter | undefined {
    return this.#named.get(client)?.find((waiter) => waiter.number === number);
  }

  /** From now on `find` knows it, until its entry is settled or dropped. One without a name is never asked for. */
  remember(waiter: Waiter): void {
    if (waiter.client === 0) return;
    const waiters = this.#named.get(waiter.client);
    if (waiters === undefined) this.#named.set(waiter.client, [waiter]);
    else waiters.push(waiter);
  }

  forget(waiter: Waiter): void {
    const waiters = this.#named.get(waiter.client);
    if (waiters === undefined) return;
    waiters.splice(waiters.indexOf(waiter), 1);
    if (waiters.length === 0) this.#named.delete(waiter.client);
  }

  /**
   * The log is applied up to `index`, whose entry is of `term`: takes out what is decided. `termAt` is asked for places that
   * were not applied before. What is left of older terms will never be applied: who led, was overruled and leads again must
   * not decide on top of it.
   */
  settle(
    index: number,
    term: number,
    termAt: (index: number) => number,
  ): readonly SettledProposal[] {
    const settled: SettledProposal[] = [];
    const left: Proposal[] = [];
    for (let i = 0; i < this.#placed; i++) {
      const proposal = this.#list[i] as Proposal;
      const isReached = proposal.index <= index;
      if (!isReached && proposal.term >= term) {
        left.push(proposal);
        continue;
      }
      const isApplied = isReached && proposal.index > 0 && termAt(proposal.index) === proposal.term;
      settled.push({ proposal, isApplied });
      this.bytes -= proposal.data.length;
      if (!proposal.changes.isEmpty) this.#lockEntries--;
      for (const waiter of proposal.waiters) this.forget(waiter);
      if (isApplied) this.#dropRows(proposal);
      else this.#rows = undefined;
    }
    if (settled.length === 0) return settled;
    this.#list.splice(0, this.#placed, ...left);
    this.#placed = left.length;
    return settled;
  }

  /** They are in the engine now. */
  #dropRows(proposal: Proposal): void {
    if (this.#rows === undefined) return;
    for (const { family, key } of proposal.entry.operations) {
      const name = rowName(family, key as Uint8Array);
      if (this.#rows.get(name)?.proposal === proposal) this.#rows.delete(name);
    }
  }

  /** Calls `end` for every waiter whose time is over. */
  expire(nowMs: number, end: (waiter: Waiter) => void): void {
    for (const { waiters } of this.#list) {
      for (const waiter of waiters) if (waiter.untilMs <= nowMs) end(waiter);
    }
  }
}

export interface SettledProposal {
  readonly proposal: Proposal;
  readonly isApplied: boolean;
}

function addRows(rows: Map<string, PendingRow>, proposal: Proposal): void {
  for (const { kind, family, key, value, expiresAt, version } of proposal.entry.operations) {
    const found = kind === KIND_PUT ? value : undefined;
    rows.set(rowName(family, key as Uint8Array), { proposal, value: found, expiresAt, version });
  }
}
