/**
 * The reads that a leader was asked for. All that came since the last turn are confirmed by one question to the others: do I still lead?
 * Then they wait until everything that was committed by then is applied, and until nothing in flight will write into the moment that they
 * show.
 *
 * A read without a snapshot gets the region's newest version as one, and the client may go on reading at that version. Such a snapshot
 * contains every acknowledged write only for rows that were not locked then, because a lock may belong to an acknowledged transaction
 * with a later commitTs. A scan that will go on into locked rows therefore takes a timestamp from PD instead, and any other read of a row
 * that was locked and has been committed since is refused. The client keeps a snapshot within the region's range (snapshot-scopes.ts).
 */
import type { Env } from '../../base/env.js';
import { NokvError, RaftError } from '../../base/errors.js';
import type { ClusterDb } from '../../engine/region/cluster-db.js';
import type {
  Call,
  GetCall,
  ReadMoment,
  Result,
  ScanCall,
  ValidateCall,
} from '../../rpc/messages/calls.js';
import type { ReadState } from '../../raft/core/index.js';
import { holdsRead } from '../region/contains.js';
import { wereSeveral } from '../region/merge.js';
import type { RegionRow } from '../region/metadata.js';
import { wallMsOf } from '../region/timestamp.js';
import { found, NOT_LEADER, refusedFor } from '../responses.js';
import { keyLocked } from '../txn/lock-view.js';
import { pastMoment } from './stale-read.js';
import type { Proposal, Proposals } from '../write/proposals.js';
import { IS_BEHIND, NEEDS_TIMESTAMP, rangeRead, type ReadRules } from './read-rules.js';
import {
  mustBeFree,
  mustHaveEpoch,
  mustHoldRead,
  mustHoldUnchanged,
  mustKnow,
} from '../region-checks.js';
import type { RegionClock } from '../time/region-clock.js';
import type { HeldLock } from '../txn/lock-table.js';
import { isRefused, type RegionOrder } from '../write/timestamp-assignment.js';
import { type ReadTimes, type RegionReader, TIME_UNKNOWN } from './region-reader.js';
import type { PendingRequest } from '../write/write-queue.js';

export interface RegionReadsHost {
  readonly db: ClusterDb;
  readonly row: RegionRow;
  /** What readers of the engine saw when `row` was applied; 0: not known. Later on there may be rows that it does not tell of. */
  readonly rowSeq: number;
  readonly clock: RegionClock;
  readonly order: RegionOrder;
  readonly reader: RegionReader;
  readonly rules: ReadRules;
  readonly proposals: Proposals;
  /** The control plane says the order of writes. */
  readonly isOrdered: boolean;
  readonly env: Pick<Env, 'clock' | 'simulation'>;
  /** Asks the others whether this store leads; `confirm` gets the context back. */
  readIndex(context: Uint8Array): void;
  /** An entry shall tell the others the time. */
  tellTime(): void;
  wantTimestamp(): void;
  /** An entry shall bring the region to the present. */
  catchUp(): void;
  /** A new timestamp from PD, or 0 if PD does not answer. */
  timestamp(): Promise<number>;
  /** Handles a read as if it had just arrived. */
  retry(read: PendingRequest): void;
}

interface ConfirmedReads {
  readonly index: number;
  readonly reads: readonly PendingRequest[];
}

/** It comes again when this entry is applied, or overruled. */
interface HeldRead {
  readonly read: PendingRequest;
  readonly proposal: Proposal;
}

/** Reads of so long ago may come from any replica, */
const RECENT_MS = 60_000;
/** which for this while is told the time of the region. */
const PAST_MS = 10_000;

/** While the control plane was silent each region had a time of its own. */
const noOrder = (): NokvError =>
  new NokvError('NOKV_CHANGED', 'Cannot read several regions as of that time: they had no order', {
    hint: 'The control plane was silent then: choose another time, or read region by region',
  });

/** Why a read has to come again. */
type NotYet = typeof TIME_UNKNOWN | typeof NEEDS_TIMESTAMP | typeof IS_BEHIND;
/** The first page of a scan whose range has a lock behind that page. */
interface LockAhead {
  readonly lockAhead: HeldLock;
}
type Found = Result | Proposal | NotYet | LockAhead;

/** A snapshot whose time is further ahead of the leader's clock is refused instead of waited for. */
const CLOCK_LAG_MS_MAX = 1_000;

const staleSnapshot = (reason: string): NokvError =>
  new NokvError('NOKV_CHANGED', `Cannot read at this snapshot: ${reason}`, { hint: 'Begin again' });

export class RegionReads {
  readonly #host: RegionReadsHost;
  /** To be confirmed by the next question. */
  #waiting: PendingRequest[];
  /** By the number in the context of their question. */
  readonly #confirming: Map<number, readonly PendingRequest[]>;
  #lastNumber: number;
  /** Confirmed, and not applied far enough. */
  #readable: ConfirmedReads[];
  #held: HeldRead[];
  /** Somebody has read the recent past, monotonic. */
  #pastUntilMs: number;

  constructor(host: RegionReadsHost) {
    this.#host = host;
    this.#waiting = [];
    this.#confirming = new Map();
    this.#lastNumber = 0;
    this.#readable = [];
    this.#held = [];
    this.#pastUntilMs = 0;
  }

  get count(): number {
    return this.#waiting.length;
  }

  take(pending: PendingRequest): void {
    this.#waiting.push(pending);
  }

  /**
   * At a replica that does not lead: a read of the past, when nothing will be written into that any more. False: it is for the leader,
   * which then tells the others the time now and then.
   */
  answerPast({ request, resolve }: PendingRequest): boolean {
    const { call } = request;
    if ((call.kind !== 'get' && call.kind !== 'scan') || call.at?.version !== 0) return false;
    const { row, isOrdered } = this.#host;
    if (!holdsRead(row, call)) return false;
    const times = { regionMs: row.nowMs, leaderMs: row.nowMs };
    if (call.at.timeMs >= row.nowMs || row.state !== 'live' || row.tie !== undefined) return false;
    try {
      const at = pastMoment(call.at, times, row.safePoint);
      if (at === TIME_UNKNOWN || (isOrdered && at.version > row.maxVersion)) return false;
      // The leader says why.
      const isCommon = call.at.regionId === 0 || wereSeveral(row, at.version);
      if (isCommon && isRefused(row.refused, at.version)) return false;
      const result = this.#readAt(call, at, times);
      if (typeof result === 'symbol' || !('kind' in result)) return false;
      resolve(found(result));
    } catch (error) {
      resolve(refusedFor(error));
    }
    return true;
  }

  /** Does somebody read the recent past? Then other replicas could answer, if they knew the time. */
  hasPast(nowMs: number): boolean {
    return nowMs < this.#pastUntilMs;
  }

  /** Once a turn. */
  askIndex(): void {
    if (this.#waiting.length === 0) return;
    const context = new Uint8Array(8);
    const number = ++this.#lastNumber;
    new DataView(context.buffer).setFloat64(0, number);
    const reads = this.#waiting;
    this.#waiting = [];
    this.#confirming.set(number, reads);
    this.#host.readIndex(context);
  }

  /** A quorum has confirmed reads. */
  confirm(states: readonly ReadState[]): void {
    for (const { index, requestContext } of states) {
      const { buffer, byteOffset } = requestContext;
      const number = new DataView(buffer, byteOffset, 8).getFloat64(0);
      const reads = this.#confirming.get(number);
      if (reads === undefined) continue;
      this.#confirming.delete(number);
      this.#readable.push({ index, reads });
    }
    this.answer();
  }

  /** Those for which enough is applied. */
  answer(): void {
    const { proposals } = this.#host;
    const due = this.#held.filter(({ proposal }) => !proposals.has(proposal));
    if (due.length > 0) {
      this.#held = this.#held.filter(({ proposal }) => proposals.has(proposal));
      for (const { read } of due) this.#answer(read);
    }
    while (this.#readable.length > 0) {
      const { index, reads } = this.#readable[0] as ConfirmedReads;
      if (index > this.#host.row.applied) return;
      this.#readable.shift();
      for (const read of reads) this.#answer(read);
    }
  }

  #answer(read: PendingRequest): void {
    if (read.isGone()) return;
    try {
      const { call, rangeVersion } = read.request;
      // The range may have changed while the read waited.
      mustHaveEpoch(this.#host.row, rangeVersion);
      const result = this.#read(call);
      if (result === TIME_UNKNOWN) {
        this.#mustReachTimeSoon(call);
        // The entry tells all replicas the time; the read then comes again.
        this.#host.tellTime();
        this.#waiting.push(read);
      } else if (result === NEEDS_TIMESTAMP) {
        this.#host.wantTimestamp();
        this.#waiting.push(read);
      } else if (result === IS_BEHIND) {
        this.#host.catchUp();
        this.#waiting.push(read);
      } else if ('entry' in result) this.#held.push({ read, proposal: result });
      else if ('lockAhead' in result) void this.#retryAtTimestamp(read, result.lockAhead);
      else read.resolve(found(result));
    } catch (error) {
      read.resolve(refusedFor(error));
    }
  }

  /** An earlier leader may have named a snapshot by a clock that was ahead. @throws NokvError NOKV_CHANGED */
  #mustReachTimeSoon(call: Call): void {
    const at = call.kind === 'get' || call.kind === 'scan' ? call.at : undefined;
    if (at === undefined || at.regionId === 0) return;
    if (at.timeMs <= this.#host.clock.nowMs() + CLOCK_LAG_MS_MAX) return;
    throw staleSnapshot("its time is ahead of the leader's clock");
  }

  /** The read goes through ReadIndex again, after the timestamp was given out. Without PD the client has to resolve the lock first. */
  async #retryAtTimestamp(read: PendingRequest, lock: HeldLock): Promise<void> {
    const host = this.#host;
    host.env.simulation?.reach('scan moves to a timestamp');
    const version = await host.timestamp();
    if (version === 0) {
      read.resolve(refusedFor(keyLocked(lock, host.clock.nowMs())));
      return;
    }
    const at = { version, timeMs: wallMsOf(version), regionId: 0 };
    const call = { ...(read.request.call as ScanCall), at };
    host.retry({ ...read, request: { ...read.request, call } });
  }

  /** Also the entry that has to be applied first, or what has to be known. @throws what it is refused with */
  #read(call: Call): Found {
    if (call.kind === 'validate') return this.#validate(call);
    if (call.kind !== 'get' && call.kind !== 'scan') throw new RaftError('invalid', 'no such read');
    const { row, clock } = this.#host;
    if (call.kind === 'scan' || call.keys.length > 0) mustBeFree(row);
    mustHoldRead(row, call);
    const times = { regionMs: row.nowMs, leaderMs: clock.nowMs() };
    if (call.at?.version === 0 && call.at.timeMs > times.leaderMs - RECENT_MS) {
      this.#pastUntilMs = this.#host.env.clock.monotonicMs() + PAST_MS;
    }
    const at = this.#momentOf(call.at, times);
    return typeof at === 'symbol' ? at : this.#readAt(call, at, times);
  }

  #readAt(call: GetCall | ScanCall, at: ReadMoment | undefined, times: ReadTimes): Found {
    return call.kind === 'get'
      ? this.#get({ ...call, at }, times)
      : this.#scan({ ...call, at }, times);
  }

  #momentOf(at: ReadMoment | undefined, times: ReadTimes): ReadMoment | undefined | NotYet {
    const { row, rules, order, isOrdered } = this.#host;
    if (at === undefined) return isOrdered ? rules.admitNewest(row) : undefined;
    if (at.version === 0) {
      const past = pastMoment(at, times, row.safePoint);
      const hadNoOrder = past !== TIME_UNKNOWN && order.refuses(past.version);
      if (hadNoOrder && (at.regionId === 0 || wereSeveral(row, past.version))) throw noOrder();
      // Alone the region follows the time itself.
      const follows = isOrdered && !order.isAlone;
      const isOpen = past !== TIME_UNKNOWN && follows && !order.isPast(past.version, row);
      return isOpen ? NEEDS_TIMESTAMP : past;
    }
    if (at.regionId !== 0 || !isOrdered) {
      mustKnow(row, at);
      return pastMoment(at, times, row.safePoint);
    }
    return rules.admit(at.version, row) ?? at;
  }

  #get(call: GetCall, times: ReadTimes): Found {
    const { reader, rules, row, db, rowSeq } = this.#host;
    const blocker = rules.blockerOfGet(call, call.at, times.leaderMs);
    if (blocker !== undefined) return blocker;
    if (this.#isOwnSnapshot(call.at)) this.#mustNotMissCommit(call.family, call.keys, call.at);
    return reader.get(call, times, row.maxVersion, db.reader.visibleSeq !== rowSeq);
  }

  #scan(call: ScanCall, times: ReadTimes): Found {
    const { reader, rules, row } = this.#host;
    const page = reader.scan(call, times, row.maxVersion);
    if (page === TIME_UNKNOWN || page.kind !== 'scan') return page;
    const last = page.isEnd ? undefined : page.rows.at(-1)?.key;
    const blocker = rules.blockerOfScan(call, last, times.leaderMs);
    if (blocker !== undefined) return blocker;
    if (this.#isOwnSnapshot(call.at)) {
      const keys = reader.keysLockedAt(rangeRead(call, last), call.at.version);
      this.#mustNotMissCommit(call.family, keys, call.at);
    }
    const lockAhead = call.at === undefined && !page.isEnd ? rules.lockIn(call) : undefined;
    return lockAhead === undefined ? page : { lockAhead };
  }

  /** True for a snapshot that a region has named, in a cluster whose transactions take locks. */
  #isOwnSnapshot(at: ReadMoment | undefined): at is ReadMoment {
    return at !== undefined && at.regionId !== 0 && this.#host.isOrdered;
  }

  /** @throws NokvError NOKV_CHANGED */
  #mustNotMissCommit(family: number, keys: readonly Uint8Array[], at: ReadMoment): void {
    if (!this.#host.reader.hasCommitAfterLock(family, keys, at.version)) return;
    throw staleSnapshot('a transaction was being committed when it was taken');
  }

  #validate(call: ValidateCall): Found {
    const { row, rules, reader, clock, order } = this.#host;
    const { start, version, unchanged } = call;
    mustBeFree(row);
    mustHoldUnchanged(row, unchanged);
    const unknown = rules.admit(start, row) ?? rules.admit(version, row);
    if (unknown !== undefined) return unknown;
    const blocker = rules.blockerOfCheck(call, clock.nowMs());
    if (blocker !== undefined) return blocker;
    const atMs = wallMsOf(version);
    const unmet = unchanged.findIndex((read) => {
      const isLive = read.expiresAt === 0 || read.expiresAt > atMs;
      // Compaction may have dropped a delete below the safe point, and a write without PD may lie below a refused timestamp.
      const isCheckable = read.since >= row.safePoint && !order.refuses(read.since);
      return !isLive || !isCheckable || !reader.isUnchanged(read);
    });
    return { kind: 'write', unmet };
  }

  /** Leadership is gone. Those that it has confirmed are answered all the same. */
  refuseAll(): void {
    for (const { resolve } of this.#waiting) resolve(NOT_LEADER);
    for (const reads of this.#confirming.values()) {
      for (const { resolve } of reads) resolve(NOT_LEADER);
    }
    this.#waiting = [];
    this.#confirming.clear();
  }

  /** Takes out those for which it holds. */
  takeOut(isOver: (read: PendingRequest) => boolean): PendingRequest[] {
    const over = [...this.#waiting, ...this.#held.map(({ read }) => read)].filter(isOver);
    if (over.length > 0) {
      this.#waiting = this.#waiting.filter((read) => !isOver(read));
      this.#held = this.#held.filter(({ read }) => !isOver(read));
    }
    for (const [number, reads] of this.#confirming) {
      if (!reads.every(isOver)) continue;
      for (const read of reads) over.push(read);
      this.#confirming.delete(number);
    }
    return over;
  }

  /** The store stops. */
  close(): void {
    this.refuseAll();
    const left = [
      ...this.#readable.flatMap(({ reads }) => reads),
      ...this.#held.map(({ read }) => read),
    ];
    for (const { resolve } of left) resolve(NOT_LEADER);
    this.#readable = [];
    this.#held = [];
  }
}
