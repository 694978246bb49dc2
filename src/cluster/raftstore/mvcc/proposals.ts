/**
 * The entries in flight: those that this peer proposed as leader and has not applied yet, oldest first. Each records
 * its waiting requests and its row changes, so that the leader can evaluate the next request on top of it.
 *
 * The fate of a proposal is known only when its log index is committed. If the entry at that index has the proposal's
 * term, it is the proposal; otherwise another leader has overwritten it. Proposals therefore outlive the leadership
 * that made them.
 *
 * The requests of a plain proposal are answered at its commit. The proposal stays here until it is applied, because
 * only then do its rows enter the engine, and its request ids the deduplication table.
 */

import { rowName } from '../../../base/rows/row-name.js';
import { TransientMap } from '../../../base/transient-map.js';
import type { BatchOperation } from '../../../engine/batch.js';
import { KIND_PUT } from '../../../engine/entry.js';
import { ROW_FAMILIES } from '../../../engine/key.js';
import type { CommitRecord } from '../../../engine/store-rows/transaction-rows.js';
import type { Entries, Entry } from '../../../raft/core/index.js';
import type { TransactionId } from '../../rpc/messages/txn.js';
import type { EntryProgress } from '../../rpc/slow/request-trace.js';
import { hasOnlyRows, type RequestRecord, type RegionEntry } from '../region/entry.js';
import type { Ingest } from '../region/ingest.js';
import type { RegionMeta } from '../region/metadata.js';
import type { Reply } from '../responses.js';
import { completeNames, UNNAMED } from '../row-name.js';
import type { TransactionChanges } from './lock-table.js';

export interface Waiter extends RequestRecord {
  /** The deadline of the request on the monotonic clock. */
  readonly untilMs: number;
  /** The response to send if the entry takes effect. */
  readonly reply: Reply;
  resolve: ((reply: Reply) => void) | undefined;
}

export interface Proposal {
  /** The encoded entry. The Raft core hands back the same array, which is how `place` recognizes the proposal. */
  readonly data: Uint8Array;
  readonly entry: RegionEntry;
  readonly waiters: Waiter[];
  readonly changes: TransactionChanges;
  /** The `rowName` of each operation, as far as it has been needed. */
  readonly names: string[];
  /** Absent if no traced write waits for the entry. */
  readonly progress?: EntryProgress | undefined;
  /** The log index, or 0 until the Raft core has appended the entry. */
  index: number;
  /** The term in which the entry was proposed. */
  term: number;
}

/** The state in which the entries in flight leave a row. */
export interface PendingRow {
  /** The last proposal that writes the row. */
  readonly proposal: Proposal;
  /** Undefined if the row is deleted. */
  readonly value: Uint8Array | undefined;
  readonly expiresAt: number;
  readonly version: number;
}

export class Proposals {
  #list: Proposal[] = [];
  /** The number of proposals at the front of the list that the Raft core has appended or dropped. */
  #placed = 0;
  /** The number of proposals at the front of the list that are committed and answered. */
  #answered = 0;
  bytes = 0;
  /**
   * The rows that the proposals write, by `rowName`. It is built on demand, and discarded when a proposal is
   * overwritten.
   */
  #rows: TransientMap<string, PendingRow> | undefined = undefined;
  /** The number of proposals that change locks or commit records. */
  #lockEntries = 0;
  /** The number of proposals that ingest rows. */
  #ingests = 0;
  /**
   * The waiters of all proposals and of the current draft, by client id. None of a client's waiters has a number above
   * `highest`.
   */
  readonly #waitersByClient = new Map<number, { readonly waiters: Waiter[]; highest: number }>();

  /** True if an entry in flight changes locks or commit records. */
  get hasLocks(): boolean {
    return this.#lockEntries > 0;
  }

  /** Returns the last proposal that locks or unlocks the row with this `rowName`. */
  withLock(name: string): Proposal | undefined {
    if (this.#lockEntries === 0) return undefined;
    for (let i = this.#list.length - 1; i >= 0; i--) {
      const proposal = this.#list[i] as Proposal;
      if (proposal.changes.locks.has(name)) return proposal;
    }
    return undefined;
  }

  /** True if a proposal sets a lock of the transaction with this startTs. */
  setsLocksOf(start: number): boolean {
    for (const { changes } of this.#list) if (changes.lockedBy(start).length > 0) return true;
    return false;
  }

  /** Returns the commit record of a transaction if a proposal writes it. */
  commitRecordOf(transaction: TransactionId): CommitRecord | undefined {
    if (this.#lockEntries === 0) return undefined;
    for (const { changes } of this.#list) {
      const record = changes.commitRecordOf(transaction);
      if (record !== undefined) return record;
    }
    return undefined;
  }

  /** Returns the changes that the proposals make to locks and commit records, oldest first. */
  changes(): readonly TransactionChanges[] {
    if (this.#lockEntries === 0) return [];
    return this.#list.map(({ changes }) => changes).filter(({ isEmpty }) => !isEmpty);
  }

  get hasIngests(): boolean {
    return this.#ingests > 0;
  }

  /**
   * Returns the last proposal up to `version` with an ingest that matches. `row`, `operations` and `last` do not show
   * ingested rows.
   */
  lastIngest(isSuch: (ingest: Ingest) => boolean, version = Infinity): Proposal | undefined {
    return this.#list.findLast(
      ({ entry }) => entry.ingest !== undefined && entry.version <= version && isSuch(entry.ingest),
    );
  }

  /** The highest safe point that an entry in flight sets, or 0. */
  get safePoint(): number {
    return this.#list.reduce((highest, { entry }) => Math.max(highest, entry.safePoint), 0);
  }

  get newest(): Proposal | undefined {
    return this.#list.at(-1);
  }

  get count(): number {
    return this.#list.length;
  }

  get answered(): number {
    return this.#answered;
  }

  /** Notes the time of a step in the proposals up to a log index that have not passed it yet. */
  markProgress(step: 'durableMs' | 'committedMs', upTo: number): void {
    for (let i = this.#placed - 1; i >= 0; i--) {
      const { index, progress } = this.#list[i] as Proposal;
      if (progress === undefined || index > upTo) continue;
      if (progress[step] >= 0) return;
      progress[step] = progress.thread.runningMs();
    }
  }

  /** Returns the progress of the last traced proposal up to a log index. */
  progressUpTo(upTo: number): EntryProgress | undefined {
    return this.#list.findLast(({ index, progress }) => progress !== undefined && index > 0 && index <= upTo)?.progress;
  }

  /** The last proposal that has been answered but not applied. */
  get lastAnswered(): Proposal | undefined {
    return this.#answered === 0 ? undefined : this.#list[this.#answered - 1];
  }

  /**
   * Answers the requests of newly committed entries, and returns their proposals. It answers none unless all are plain
   * proposals that directly follow the applied and the answered entries, because only then is their effect certain
   * before they are applied.
   */
  answer(committed: Entries, { applied, epochVersion }: RegionMeta): readonly Proposal[] {
    const first = this.#answered;
    const proposals = this.#list.slice(first, first + committed.length);
    const isCertain = ({ index, term }: Entry, i: number): boolean => {
      const proposal = proposals[i];
      if (proposal?.index !== index || proposal.term !== term) return false;
      const isNext = index === applied + first + i + 1;
      return isNext && proposal.entry.epochVersion === epochVersion && isPlain(proposal);
    };
    if (!committed.every(isCertain)) return [];
    this.#answered += proposals.length;
    for (const { waiters } of proposals) {
      for (const waiter of waiters) {
        waiter.resolve?.(waiter.reply);
        waiter.resolve = undefined;
      }
    }
    return proposals;
  }

  /**
   * True if an entry in flight writes or closes this version or a later one. An entry whose conditions all failed does
   * neither.
   */
  reaches(version: number): boolean {
    return this.#list.some(
      ({ entry }) =>
        (entry.closed ?? 0) >= version ||
        (entry.ingest !== undefined && entry.version >= version) ||
        entry.operations.some((one) => one.version >= version),
    );
  }

  add(proposal: Proposal): void {
    this.#list.push(proposal);
    this.bytes += proposal.data.length;
    if (!proposal.changes.isEmpty) this.#lockEntries++;
    if (proposal.entry.ingest !== undefined) this.#ingests++;
    if (this.#rows !== undefined) addRows(this.#rows, proposal);
  }

  /**
   * Records the index and term of entries that the Raft core has appended. An earlier proposal that is not among them
   * was dropped.
   */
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

  /**
   * Returns the state in which the entries in flight leave a row, or undefined if none of them writes it. It finds
   * neither locks nor commit records, for which there are `withLock` and `commitRecordOf`.
   */
  row(family: number, key: Uint8Array): PendingRow | undefined {
    return this.#list.length === 0 ? undefined : this.rowNamed(rowName(family, key));
  }

  /** Like `row`, by the `rowName`. */
  rowNamed(name: string): PendingRow | undefined {
    if (this.#list.length === 0) return undefined;
    if (this.#rows === undefined) {
      this.#rows = new TransientMap();
      for (const proposal of this.#list) addRows(this.#rows, proposal);
    }
    return this.#rows.get(name);
  }

  /** Returns the row changes of all entries in flight, in a new array. */
  operations(): BatchOperation[] {
    return this.#list.flatMap(({ entry }) => entry.operations);
  }

  /** Returns the last proposal with a row change that matches. */
  last(isSuch: (change: BatchOperation) => boolean): Proposal | undefined {
    return this.#list.findLast(({ entry }) => entry.operations.some(isSuch));
  }

  /** True if the proposal is still in flight. */
  has(proposal: Proposal): boolean {
    return this.#list.includes(proposal);
  }

  /** Returns the waiter of a request id whose write has been evaluated but not applied. */
  find(client: number, number: number): Waiter | undefined {
    const own = this.#waitersByClient.get(client);
    // Most requests are the newest of their client. A search for each would cost the square of the requests in flight.
    if (own === undefined || number > own.highest) return undefined;
    return own.waiters.findLast((waiter) => waiter.number === number);
  }

  /**
   * Registers a waiter for `find` until its entry is applied or dropped. A write without a request id is not
   * registered.
   */
  remember(waiter: Waiter): void {
    if (waiter.client === 0) return;
    let own = this.#waitersByClient.get(waiter.client);
    if (own === undefined) this.#waitersByClient.set(waiter.client, (own = { waiters: [], highest: 0 }));
    own.waiters.push(waiter);
    own.highest = Math.max(own.highest, waiter.number);
  }

  forget(waiter: Waiter): void {
    const waiters = this.#waitersByClient.get(waiter.client)?.waiters;
    if (waiters === undefined) return;
    waiters.splice(waiters.indexOf(waiter), 1);
    if (waiters.length === 0) this.#waitersByClient.delete(waiter.client);
  }

  /**
   * Removes and returns the proposals whose fate is known now that the log is applied up to `index`, whose entry has
   * `term`. `termAt` is called only for newly applied indexes. Proposals of older terms beyond `index` are removed too:
   * they can never be applied, and a peer that was deposed and leads again must not evaluate writes on top of them.
   */
  settle(index: number, term: number, termAt: (index: number) => number): readonly SettledProposal[] {
    // A new leader can overwrite an entry before the Raft core has handed it out, so that `place` never sees it.
    while ((this.#list[this.#placed]?.term ?? term) < term) this.#placed++;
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
      if (proposal.entry.ingest !== undefined) this.#ingests--;
      for (const waiter of proposal.waiters) this.forget(waiter);
      if (isApplied) this.#dropRows(proposal);
      else this.#rows = undefined;
    }
    if (settled.length === 0) return settled;
    this.#list.splice(0, this.#placed, ...left);
    this.#placed = left.length;
    this.#answered = Math.max(0, this.#answered - settled.length);
    return settled;
  }

  /** Drops the rows of an applied proposal from the overlay, because the engine has them now. */
  #dropRows(proposal: Proposal): void {
    if (this.#rows === undefined) return;
    for (const name of namesOf(proposal)) {
      if (name !== UNNAMED && this.#rows.get(name)?.proposal === proposal) this.#rows.delete(name);
    }
  }

  /** Calls `end` for every waiter whose deadline has passed. */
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

/**
 * True if an entry changes nothing but rows. Later requests look only in the applied state for the effect of any other
 * entry, such as a closed timestamp, a safe point or the piece of a large value.
 */
function isPlain({ data, entry, changes }: Proposal): boolean {
  const isUpkeep = entry.closed !== undefined || entry.safePoint > 0 || entry.keepFrom > 0;
  if (isUpkeep || !hasOnlyRows(data) || !changes.isEmpty) return false;
  return entry.operations.every(({ family }) => ROW_FAMILIES.includes(family));
}

function namesOf({ names, entry: { operations } }: Proposal): readonly string[] {
  return completeNames(names, operations);
}

function addRows(rows: TransientMap<string, PendingRow>, proposal: Proposal): void {
  const { operations } = proposal.entry;
  const names = namesOf(proposal);
  for (let i = 0; i < names.length; i++) {
    const name = names[i] as string;
    if (name === UNNAMED) continue;
    const { kind, value, expiresAt, version } = operations[i] as BatchOperation;
    rows.set(name, { proposal, value: kind === KIND_PUT ? value : undefined, expiresAt, version });
  }
}
