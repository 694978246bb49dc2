/**
 * The commands that wait for their turn at a leader, and what it makes of them: one entry, or a few, for all that came together. Where the
 * control plane says the order of writes, those of a turn wait until it has given a timestamp for them.
 */
import { assert, AssertionError } from '../../base/assert.js';
import { NokvError } from '../../base/errors.js';
import { MIB } from '../../base/limits.js';
import type { ClusterDb } from '../../engine/region/cluster-db.js';
import type { Call, LockCall, Request, Result, SettleCall } from '../../rpc/messages/calls.js';
import type { Entry } from '../../raft/core/index.js';
import type { RegionEntry } from '../region/entry.js';
import type { RegionRow } from '../region/metadata.js';
import {
  FORGOTTEN,
  found,
  NOT_LEADER,
  OVERLOADED,
  refused,
  refusedFor,
  type Reply,
  written,
} from '../responses.js';
import type { KnownCommands } from './deduplication.js';
import type { Proposal, Proposals, Waiter } from './proposals.js';
import { isTied, mustHold, mustHoldKey, mustHoldUnchanged } from '../region-checks.js';
import type { RegionOrder } from './timestamp-assignment.js';
import type { StoreTimestamps } from '../time/store-timestamps.js';
import type { TrafficMeter } from '../status/traffic-meter.js';
import { checkTxnStatus } from '../txn/check-txn-status.js';
import { commit } from '../txn/commit.js';
import { heartbeat } from '../txn/heartbeat.js';
import type { LockView } from '../txn/lock-view.js';
import { prewrite, tooLate } from '../txn/prewrite.js';
import type { TxnContext } from '../txn/resolve-lock.js';
import { rollback } from '../txn/rollback.js';
import {
  checkTransaction,
  checkWrite,
  EntryDraft,
  type Write,
  type WriteDecider,
} from './write-decider.js';

/** Somebody who waits for an answer. */
export interface PendingRequest {
  readonly request: Request;
  /** Monotonic milliseconds after which nobody waits. */
  readonly untilMs: number;
  readonly isGone: () => boolean;
  readonly resolve: (reply: Reply) => void;
}

interface PendingWrite extends PendingRequest {
  readonly bytes: number;
}

/** Writes that have got a timestamp, or wait for it. */
interface Stamped {
  writes: readonly PendingWrite[];
  /** Of timestamps: each entry takes one. */
  count: number;
  isAnswered: boolean;
  /** The first one; 0: nobody has answered. */
  timestamp: number;
}

export interface RegionWritesHost {
  readonly row: RegionRow;
  /** undefined: the region orders its writes by itself. */
  readonly timestamps: StoreTimestamps | undefined;
  /** In which it leads; 0: it does not. */
  readonly term: number;
  readonly proposals: Proposals;
  readonly known: KnownCommands;
  readonly traffic: TrafficMeter;
  readonly order: RegionOrder;
  readonly writes: WriteDecider;
  readonly locks: LockView;
  readonly db: ClusterDb;
  /** Gives an entry to the core. Returns its data, or why it is not taken. */
  propose(entry: RegionEntry): Uint8Array | Reply;
  /** There is something for the next turn. */
  wake(): void;
}

type RangeChange = Partial<Pick<RegionEntry, 'split' | 'merge' | 'closed'>>;

/** The part of a leader's write queue through which admin/split.ts and admin/merge.ts propose their entries. */
export interface AdminProposer {
  /** True while an entry that changes the epoch version is in flight. Any entry after it would have no effect. */
  readonly isChangingRange: boolean;
  /** True while the leader proposes nothing, because it is changing its range or waiting in `afterPdCatchesUp`. */
  readonly isBlocked: boolean;
  /** The highest MVCC version that the region has applied or proposed. */
  readonly lastVersion: number;
  proposeRangeChange(change: RangeChange): void;
  /**
   * Pauses all writes until PD has issued a timestamp above every version of the region, and then calls `propose`.
   * The call is skipped if PD does not answer or the leadership has ended.
   */
  afterPdCatchesUp(pd: StoreTimestamps, propose: () => void): Promise<void>;
}

/** An entry is closed when its rows have this many bytes. */
const ENTRY_BYTES = MIB;
/** Writes and entries under way, bytes: above it new ones are refused. */
export const PENDING_BYTES_MAX = 64 * MIB;
export const PENDING_REQUESTS_MAX = 100_000;
/** Questions for timestamps under way. */
const ASKS_MAX = 16;

export class RegionWrites implements AdminProposer {
  readonly #host: RegionWritesHost;
  #waiting: PendingWrite[];
  /** Also of those that have their timestamp, or wait for it. */
  #bytes: number;
  /** In order. */
  #stamped: Stamped[];
  /** Somebody needs a timestamp, and writes nothing. */
  #isWanted: boolean;
  /** The entry that changes the range of the region. */
  #rangeChange: Proposal | undefined;
  /** Nothing is written for a moment. */
  #isPaused: boolean;

  constructor(host: RegionWritesHost) {
    this.#host = host;
    this.#waiting = [];
    this.#bytes = 0;
    this.#stamped = [];
    this.#isWanted = false;
    this.#rangeChange = undefined;
    this.#isPaused = false;
  }

  /** Is there something for the next turn? */
  get hasWork(): boolean {
    return this.#waiting.length > 0 || this.#isWanted || this.#stamped[0]?.isAnswered === true;
  }

  take(pending: PendingRequest): void {
    let bytes: number;
    try {
      bytes = checkCommand(pending.request.call);
    } catch (error) {
      pending.resolve(refusedFor(error));
      return;
    }
    const isFull =
      this.#bytes + this.#host.proposals.bytes > PENDING_BYTES_MAX ||
      this.#waiting.length >= PENDING_REQUESTS_MAX;
    if (isFull) {
      pending.resolve(OVERLOADED);
      return;
    }
    this.#waiting.push({ ...pending, bytes });
    this.#bytes += bytes;
  }

  /** Asks for a timestamp with the next turn. */
  wantTimestamp(): void {
    this.#isWanted = true;
  }

  get isChangingRange(): boolean {
    return this.#rangeChange !== undefined && this.#host.proposals.has(this.#rangeChange);
  }

  get isBlocked(): boolean {
    return this.isChangingRange || this.#isPaused;
  }

  get lastVersion(): number {
    return this.#host.order.lastOf(this.#host.row);
  }

  proposeRangeChange(change: RangeChange): void {
    this.#proposeEntry(this.newDraft(), [], change);
  }

  async afterPdCatchesUp(pd: StoreTimestamps, propose: () => void): Promise<void> {
    const { order, row, wake, term } = this.#host;
    this.#isPaused = true;
    const timestamp = await pd.next(1, order.highest(row));
    this.#isPaused = false;
    if (timestamp > 0 && this.#host.term === term) propose();
    wake();
  }

  /** The region has taken in another one: timestamps that were given out before may be earlier than what was read there. */
  beginAnew(): void {
    this.#waiting = [...this.#all()];
    this.#stamped = [];
  }

  /** Of a leader, behind an applied entry of its own term. */
  propose(): void {
    if (this.isBlocked) return;
    const { timestamps, order, row } = this.#host;
    if (row.tie !== undefined) {
      this.refuseAll(refusedFor(isTied(row.tie)));
      return;
    }
    if (timestamps === undefined) {
      this.#decideAll(this.#takeWaiting(), Infinity);
      return;
    }
    this.#decideTimed();
    const isDue = this.#waiting.length > 0 || this.#isWanted;
    if (isDue && this.#stamped.length < ASKS_MAX) {
      this.#isWanted = false;
      this.#ask({ writes: this.#takeWaiting(), count: 0, isAnswered: false, timestamp: 0 });
    }
    for (;;) {
      const [next] = this.#stamped;
      if (next?.isAnswered !== true) return;
      if (next.timestamp === 0) order.goOnAlone(row);
      else if (!order.hear(next.timestamp, row)) {
        this.#askFor(next);
        return;
      }
      this.#stamped.shift();
      const left = this.#decideAll(next.writes, next.timestamp === 0 ? Infinity : next.count);
      if (left.length === 0) continue;
      const again = { writes: left, count: 0, isAnswered: false, timestamp: 0 };
      this.#stamped.unshift(again);
      this.#askFor(again);
      return;
    }
  }

  /** What locks and settles has timestamps of its own, which the region only has to meet: it waits for no other. */
  #decideTimed(): void {
    const { order, timestamps } = this.#host;
    if (!order.isFresh || order.isAlone) return;
    const timed = this.#waiting.filter(isTimed);
    if (timed.length === 0) return;
    this.#waiting = this.#waiting.filter((write) => !isTimed(write));
    for (const { request } of timed) {
      for (const timestamp of timestampsOf(request.call)) {
        if (timestamps?.isPlausible(timestamp, order.nowMs()) === true) order.meet(timestamp);
      }
    }
    this.#decideAll(timed, Infinity);
  }

  #ask(stamped: Stamped): void {
    this.#stamped.push(stamped);
    this.#askFor(stamped);
  }

  #askFor(stamped: Stamped): void {
    const { timestamps, order, row, wake } = this.#host;
    stamped.isAnswered = false;
    const bytes = stamped.writes.reduce((sum, write) => sum + write.bytes, 0);
    // Each entry has one of its own.
    stamped.count = 1 + 2 * Math.ceil(bytes / ENTRY_BYTES);
    void timestamps?.next(stamped.count, order.highest(row)).then((timestamp) => {
      stamped.timestamp = timestamp;
      stamped.isAnswered = true;
      wake();
    });
  }

  #takeWaiting(): readonly PendingWrite[] {
    const writes = this.#waiting;
    this.#waiting = [];
    return writes;
  }

  /** Returns those for which `entriesMax` entries had no room. */
  #decideAll(writes: readonly PendingWrite[], entriesMax: number): readonly PendingWrite[] {
    if (writes.length === 0) return writes;
    const { order } = this.#host;
    let draft = this.newDraft();
    let waiters: Waiter[] = [];
    let entries = 0;
    for (const [i, write] of writes.entries()) {
      const { call } = write.request;
      if (write.isGone() || this.#answerKnown(write) || this.#refuseTimestamps(write)) {
        this.#bytes -= write.bytes;
        continue;
      }
      const begun = beginningOf(call);
      if (isFull(draft, call) || begun >= draft.version) {
        if (waiters.length > 0) {
          this.#proposeEntry(draft, waiters);
          if (++entries >= entriesMax) return writes.slice(i);
        }
        order.meet(begun);
        [draft, waiters] = [this.newDraft(), []];
      }
      this.#bytes -= write.bytes;
      try {
        waiters.push(this.#decide(write, draft));
      } catch (error) {
        // The draft may hold a part of the write, so it must not be proposed.
        if (error instanceof AssertionError) throw error;
        write.resolve(refusedFor(error));
      }
    }
    if (waiters.length > 0) this.#proposeEntry(draft, waiters);
    return [];
  }

  /** Answers a command whose timestamps the region cannot accept, before they can move its versions. Returns true if it did. */
  #refuseTimestamps({ request: { call }, resolve }: PendingWrite): boolean {
    const { order, timestamps } = this.#host;
    try {
      for (const timestamp of timestampsOf(call)) {
        if (call.kind !== 'settle' && order.refuses(timestamp)) throw tooLate(timestamp);
        if (timestamps?.isGiven(timestamp, order.nowMs()) === false) throw tooLate(timestamp);
      }
      return false;
    } catch (error) {
      resolve(refusedFor(error));
      return true;
    }
  }

  /** Adds it to the draft. @throws what it is refused with; then nothing was added */
  #decide(write: PendingWrite, draft: EntryDraft): Waiter {
    const { row, db, locks, writes, proposals } = this.#host;
    const { untilMs, resolve, request } = write;
    const { call, command } = request;
    if (call.kind !== 'settle') mustHoldAll(row, call as Write);
    if (call.kind === 'lock' || call.kind === 'settle') {
      const result = evaluateTxnStep({ db, locks, writes, region: row, draft }, call);
      return { client: 0, number: 0, unmet: -1, untilMs, reply: found(result), resolve };
    }
    if (call.kind !== 'write') throw new NokvError('NOKV_INVALID', 'Cannot do that: no command');
    this.#host.traffic.keys.note(call.operations[0]?.key);
    const unmet = writes.decide(call, draft, row);
    const [client, number] = [command?.client ?? 0, command?.number ?? 0];
    if (command !== undefined) draft.commands.push({ client, number, unmet });
    const waiter = { client, number, unmet, untilMs, reply: written(unmet), resolve };
    proposals.remember(waiter);
    return waiter;
  }

  /** True when the write was sent before: its answer is that of the first time. */
  #answerKnown(write: PendingWrite): boolean {
    const { command } = write.request;
    if (command === undefined) return false;
    const { known, proposals } = this.#host;
    const { client, number } = command;
    const unmet = known.find(client, number);
    if (unmet !== undefined) {
      write.resolve(written(unmet));
      return true;
    }
    const same = proposals.find(client, number);
    if (same !== undefined) {
      // Whoever asked first is gone, or asks again.
      const { resolve } = same;
      same.resolve = (reply) => {
        resolve?.(reply);
        write.resolve(reply);
      };
      return true;
    }
    if (command.sentMs > known.forgottenMs) return false;
    write.resolve(FORGOTTEN);
    return true;
  }

  /** An entry without rows yet, at the time of now. */
  newDraft(): EntryDraft {
    const { order, row, timestamps } = this.#host;
    const { version, timeMs } = order.next(row, timestamps !== undefined);
    return new EntryDraft(version, timeMs);
  }

  /** Lets all replicas know that nothing more is written at the versions up to now. */
  closePast(): void {
    const { order, row, timestamps } = this.#host;
    if (timestamps !== undefined) {
      if (!order.isFresh || order.isPast(timestamps.latest, row)) return;
      order.meet(timestamps.latest);
    }
    const draft = this.newDraft();
    this.#proposeEntry(draft, [], { closed: timestamps?.latest ?? draft.version });
  }

  /** The same up to now, in a region that nobody has written for a while. */
  catchUp(): void {
    const { order, row, timestamps, proposals } = this.#host;
    if (timestamps === undefined || !order.isFresh || proposals.count > 0) return;
    order.meet(timestamps.latest);
    const closed = order.highest(row);
    if (closed > row.maxVersion) this.#proposeEntry(this.newDraft(), [], { closed });
  }

  /** Nothing shall be written at versions up to this one any more: an entry says so, unless one does already, or it cannot be now. */
  closeUpTo(version: number): void {
    const { order, row, timestamps, wake } = this.#host;
    if (version <= order.lastOf(row)) return;
    if (timestamps === undefined || order.isFresh || order.isAlone) {
      this.#proposeEntry(this.newDraft(), [], { closed: version });
      return;
    }
    this.wantTimestamp();
    if (this.#stamped.length === 0) wake();
  }

  /** Lets all replicas know of a time, and of what may go: nothing below that can be read or depended on, so it is a version, too. */
  proposeNews(safePoint: number, keepFrom: number): void {
    this.#proposeEntry(this.newDraft(), [], { safePoint, keepFrom, closed: safePoint });
  }

  #proposeEntry(
    draft: EntryDraft,
    waiters: readonly Waiter[],
    more: Partial<Pick<RegionEntry, 'safePoint' | 'keepFrom' | 'closed' | 'split' | 'merge'>> = {},
  ): void {
    const { proposals, order, row } = this.#host;
    // What would come behind a change of the range has no effect.
    if (this.isChangingRange || (row.tie !== undefined && more.merge === undefined)) return;
    const { version, timeMs, commands, operations, changes } = draft;
    const { from, to } = order.refused;
    const isNew = from !== row.refused.from || to !== row.refused.to;
    const entry: RegionEntry = {
      rangeVersion: row.rangeVersion,
      version,
      timeMs,
      safePoint: 0,
      keepFrom: 0,
      commands,
      operations,
      ...(isNew ? { refused: order.refused } : {}),
      ...more,
    };
    const data = this.#tryToPropose(entry);
    if (!(data instanceof Uint8Array)) {
      for (const waiter of waiters) {
        proposals.forget(waiter);
        waiter.resolve?.(data);
      }
      return;
    }
    assert(version > order.lastOf(row), 'write-queue: assigned timestamps only grow');
    const proposal = { data, entry, waiters, changes, index: 0, term: 0 };
    proposals.add(proposal);
    this.#host.traffic.addWrites(operations.length, draft.bytes);
    if (more.split !== undefined || more.merge !== undefined) this.#rangeChange = proposal;
    order.proposed(operations.length > 0 ? version : (more.closed ?? 0), timeMs);
  }

  /** An entry that cannot be encoded has reached no log. Its writes are refused, and the store goes on. */
  #tryToPropose(entry: RegionEntry): Uint8Array | Reply {
    try {
      return this.#host.propose(entry);
    } catch (error) {
      if (!(error instanceof RangeError)) throw error;
      return refused('NOKV_INVALID', `Cannot encode the log entry: ${error.message}`);
    }
  }

  /** The entries up to there are applied, and `row` says so. `rangeVersion`: of the region before the first of them. */
  settle(
    entries: readonly Entry[],
    { applied, appliedTerm }: RegionRow,
    rangeVersion: number,
  ): void {
    const first = (entries[0] as Entry).index;
    const termAt = (index: number): number => (entries[index - first] as Entry).term;
    for (const { proposal, isApplied } of this.#host.proposals.settle(
      applied,
      appliedTerm,
      termAt,
    )) {
      const isKept = proposal.entry.rangeVersion === rangeVersion;
      for (const { reply, resolve } of proposal.waiters) {
        if (!isApplied) resolve?.(NOT_LEADER);
        else if (isKept) resolve?.(reply);
        else resolve?.(refused('NOKV_EPOCH', 'Cannot write: the region has another range by now'));
      }
    }
  }

  /** Leadership is gone: what was not proposed is not done. */
  refuseAll(reply = NOT_LEADER): void {
    for (const { resolve } of this.#all()) resolve(reply);
    this.#waiting = [];
    this.#stamped = [];
    this.#isWanted = false;
    this.#bytes = 0;
  }

  *#all(): Iterable<PendingWrite> {
    for (const { writes } of this.#stamped) yield* writes;
    yield* this.#waiting;
  }

  /** Takes out those for which it holds. */
  takeOut(isOver: (write: PendingRequest) => boolean): PendingRequest[] {
    const over = [...this.#all()].filter(isOver);
    if (over.length === 0) return over;
    this.#waiting = this.#waiting.filter((write) => !isOver(write));
    for (const stamped of this.#stamped) {
      stamped.writes = stamped.writes.filter((write) => !isOver(write));
    }
    this.#bytes = [...this.#all()].reduce((sum, { bytes }) => sum + bytes, 0);
    return over;
  }
}

function evaluateTxnStep(context: TxnContext, call: LockCall | SettleCall): Result {
  if (call.kind === 'lock') return prewrite(context, call);
  mustHoldKey(context.region, call.key);
  switch (call.step) {
    case 'commit':
      return commit(context, call);
    case 'roll-back':
      return rollback(context, call);
    case 'ask':
      return checkTxnStatus(context, call);
    case 'extend':
      return heartbeat(context, call);
  }
}

/** Checks what a client sent, so that what is in the log can be applied everywhere. @throws NokvError NOKV_INVALID */
function checkCommand(call: Call): number {
  if (call.kind === 'lock' || call.kind === 'settle') checkTransaction(call.transaction);
  if (call.kind === 'write' || call.kind === 'lock') return checkWrite(call);
  const isBad = call.kind === 'settle' && (call.step === 'commit') !== call.version > 0;
  if (isBad) throw new NokvError('NOKV_INVALID', 'Cannot settle: only a commit has a version');
  return 0;
}

/** Of the transaction, when it has read at a timestamp. */
const startOf = (call: Call): number =>
  call.kind === 'write' || call.kind === 'lock' ? (call.start ?? 0) : 0;

function timestampsOf(call: Call): readonly number[] {
  const all = call.kind === 'lock' ? [call.transaction.start, startOf(call)] : [beginningOf(call)];
  return all.filter((timestamp) => timestamp > 0);
}

const isTimed = ({ request: { call } }: PendingWrite): boolean =>
  call.kind === 'lock' || call.kind === 'settle';

/** What is written behind it must have a later version. */
const beginningOf = (call: Call): number => (call.kind === 'settle' ? call.version : startOf(call));

/** @throws NokvError NOKV_EPOCH unless all rows of a write lie in the region */
function mustHoldAll(row: RegionRow, write: Write): void {
  if (row.start === undefined && row.end === undefined) return;
  for (const { key } of [...write.conditions, ...write.operations]) mustHoldKey(row, key);
  mustHoldUnchanged(row, write.unchanged ?? []);
  for (const range of write.clears ?? []) mustHold(row, range);
}

function isFull({ bytes, operations }: EntryDraft, call: Call): boolean {
  if (bytes >= ENTRY_BYTES) return true;
  if (call.kind !== 'write' && call.kind !== 'lock') return false;
  const { conditions, unchanged = [] } = call;
  return (conditions.length + unchanged.length) * operations.length > 100_000;
}
