/**
 * Who follows the changes of a region, at its leader. Nothing is remembered of them between two questions: each says how far it is, and the
 * log and the stored rows have the rest.
 *
 * What is told is final: every later entry has a later version than all that are applied here, whoever leads by then. Only the rows of a
 * transaction over several regions may come with an earlier one, so nothing behind the start of its locks is told while these are there.
 */
import type { Clock, Timer } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { MIB } from '../../base/limits.js';
import { ROW_FAMILIES } from '../../engine/key.js';
import type { RowRange } from '../../rpc/messages/calls.js';
import type { ChangePlace, ChangesCall } from '../../rpc/messages/changes.js';
import type { RegionLog } from '../../raft/log/region-log.js';
import type { RegionEntry } from '../region/entry.js';
import type { RegionRow } from '../region/metadata.js';
import { TIMESTAMP_MIN } from '../region/timestamp.js';
import {
  found as foundReply,
  NOT_LEADER,
  OVERLOADED,
  refused,
  refusedFor,
  type Reply,
} from '../responses.js';
import { firstBehind, pageOf } from './changes-page.js';
import { keyLocked } from '../txn/lock-view.js';
import type { LogShare } from '../lifecycle/log-budget.js';
import { PastVersions } from './version-history.js';
import { type ChangedRows, RecentChanges, touches } from './recent-changes.js';
import { type HeldLock, isWithin, type RegionLocks } from '../txn/lock-table.js';
import { mustBeFree, mustHold } from '../region-checks.js';
import { familyNameOf } from '../read/region-reader.js';
import type { PendingRequest, RegionWrites } from '../write/write-queue.js';
import type { FoundChanges, StoredChanges } from './stored-changes.js';

export interface RegionChangesHost {
  readonly clock: Clock;
  /** The replica. */
  readonly peer: {
    readonly log: RegionLog;
    readonly locks: RegionLocks;
    readonly row: RegionRow;
  };
  readonly stored: StoredChanges;
  readonly logShare: Pick<LogShare, 'bytesEach'>;
  /** The time of the region, wall milliseconds. */
  nowMs(): number;
  /** May somebody have written at this version already, anywhere? */
  isGiven(version: number): boolean;
  /** Asked again until it is so. */
  readonly writes: Pick<RegionWrites, 'closeUpTo'>;
  /** There is something for the next turn. */
  wake(): void;
}

/** Somebody who waits. */
interface Follower {
  readonly pending: PendingRequest;
  readonly call: ChangesCall;
  after: ChangePlace;
  /** Monotonic: when it is told that there is nothing. */
  readonly dueMs: number;
  /** In its range there may be something that was not told yet. */
  isTouched: boolean;
  /** The transaction that is in the way, by its start; 0: none is. */
  lockedBy: number;
  /** By then it is told of it. */
  lockedMs: number;
}

/** Of a log, when somebody begins to follow. */
const READ_BYTES_MAX = 2 * MIB;
/** Nobody has asked for so long: what lies in memory is given up. */
const FORGET_MS = 60_000;
const FOLLOWERS_MAX = 100_000;
/** The longest delay of a timer. */
const WAIT_MS_MAX = 2 ** 31 - 1;
/** Who commits over several regions needs some milliseconds. Behind it somebody has to look after the locks. */
const LOCKED_MS = 100;

export class RegionChanges {
  readonly #host: RegionChangesHost;
  readonly #past: PastVersions;
  #recent: RecentChanges | undefined;
  readonly #followers: Set<Follower>;
  #timer: Timer | undefined;
  #timerMs: number;
  #askedMs: number;

  /** `from`: of the region from which this one is split off now. */
  constructor(host: RegionChangesHost, from?: RegionChanges) {
    this.#host = host;
    const { maxVersion } = host.peer.row;
    this.#past =
      from === undefined
        ? new PastVersions(host.clock.monotonicMs(), maxVersion, host.peer.locks.oldest)
        : from.#past.copy();
    this.#recent = undefined;
    this.#followers = new Set();
    this.#timer = undefined;
    this.#timerMs = Infinity;
    this.#askedMs = 0;
  }

  get count(): number {
    return this.#followers.size;
  }

  take(pending: PendingRequest): void {
    const call = pending.request.call as ChangesCall;
    const nowMs = this.#nowMs;
    this.#askedMs = nowMs;
    if (this.#followers.size >= FOLLOWERS_MAX) {
      pending.resolve(OVERLOADED);
      return;
    }
    try {
      familyNameOf(call.family);
      const { after } = call;
      if (after === undefined) {
        pending.resolve(this.#beginningOf(call));
        return;
      }
      const dueMs = Math.min(pending.untilMs, nowMs + Math.min(call.waitMs, WAIT_MS_MAX));
      const none = { isTouched: true, lockedBy: 0, lockedMs: Infinity };
      this.#look({ pending, call, after, dueMs, ...none });
    } catch (error) {
      pending.resolve(refusedFor(error));
    }
  }

  /** Whoever writes from that moment on does so behind the place. */
  #beginningOf(call: ChangesCall): Reply {
    const row = this.#row;
    mustBeFree(row);
    mustHold(row, call);
    const past = this.#past.at(call.sinceMs);
    if (past === undefined) {
      // This replica started after that moment, so it knows neither the version nor the locks of that time.
      return beginning(Math.min(row.maxVersion, Math.max(row.safePoint, TIMESTAMP_MIN)), 0);
    }
    // `closed` tells the client the limit, which it recognizes by being different from the version.
    const { version, limit } = past;
    if (limit === Infinity) return beginning(version, version);
    return beginning(version, limit === version ? limit - 1 : limit);
  }

  /** Adds the history of a region that is merged into this one. */
  takeIn(source: RegionChanges): void {
    this.#past.takeIn(source.#past);
  }

  /** Entries are applied. `isRangeNew`: the region has another range since then. */
  applied(entries: readonly RegionEntry[], isRangeNew: boolean): void {
    const row = this.#row;
    const { bytesEach } = this.#host.logShare;
    this.#past.noteChange(oldestChangeOf(entries));
    this.#past.note(this.#nowMs, row.maxVersion, this.#host.peer.locks.oldest);
    if (isRangeNew) {
      this.#recent = undefined;
      this.refuseAll(refused('NOKV_EPOCH', 'Cannot answer: the region has another range by now'));
      return;
    }
    const changed: ChangedRows[] = [];
    // Nobody has looked into the log so far.
    const isUnknown = this.#recent === undefined;
    for (const entry of isUnknown ? [] : entries) {
      const rows = this.#recent?.add(entry, bytesEach);
      if (rows !== undefined) changed.push(rows);
    }
    for (const follower of this.#followers) {
      follower.isTouched ||= isUnknown || changed.some((rows) => touches(rows, follower.call));
      if (follower.isTouched || follower.call.upTo > 0) this.#look(follower);
    }
    const isForgotten = this.#followers.size === 0 && this.#nowMs - this.#askedMs > FORGET_MS;
    if (isForgotten) this.#recent = undefined;
  }

  /** Of a leader, once a turn: some wait for an entry that says what is over. */
  goOn(): void {
    let goal = 0;
    for (const follower of this.#followers) goal = Math.max(goal, goalOf(follower));
    if (goal > this.#row.maxVersion) this.#host.writes.closeUpTo(goal);
  }

  /** Answers, if that is possible now. */
  #look(follower: Follower): void {
    const { call, after } = follower;
    const row = this.#row;
    try {
      mustBeFree(row);
      mustHold(row, call);
      const goal = goalOf(follower);
      if (goal > row.maxVersion) {
        if (!this.#host.isGiven(goal)) throw unknownPlace();
        this.#host.wake();
        this.#waitFor(follower);
        return;
      }
      const lock = this.#oldestLock(call);
      const closed = Math.min(row.maxVersion, (lock?.start ?? Infinity) - 1);
      if (closed < call.upTo) this.#waitForLock(follower, lock as HeldLock);
      // What was told before was final, too.
      else this.#tell(follower, Math.max(closed, after.version), lock);
    } catch (error) {
      this.#end(follower, refusedFor(error));
    }
  }

  #oldestLock({ family, start, end }: RowRange): HeldLock | undefined {
    const { locks } = this.#host.peer;
    if (locks.isEmpty) return undefined;
    let oldest: HeldLock | undefined;
    for (const [, lock] of locks.all()) {
      const isOlder = oldest === undefined || lock.start < oldest.start;
      if (isOlder && isWithin(lock, family, start, end)) oldest = lock;
    }
    return oldest;
  }

  #tell(follower: Follower, closed: number, lock: HeldLock | undefined): void {
    const { call, after } = follower;
    const upTo = call.upTo === 0 ? closed : Math.max(after.version, call.upTo);
    const found = this.#find(follower, upTo);
    if (found === undefined) {
      void this.#read(follower, upTo);
      return;
    }
    const isNothing = firstBehind(found.rows, after) === found.rows.length;
    if (!isNothing || call.upTo > 0 || follower.dueMs <= this.#nowMs) {
      this.#end(follower, foundReply(pageOf(found, call, after, closed)));
      return;
    }
    follower.after = { version: found.upTo, key: undefined };
    if (found.upTo < upTo) {
      this.#look(follower);
      return;
    }
    // Behind the lock there may be something already.
    follower.isTouched = closed < this.#row.maxVersion;
    if (follower.isTouched && lock !== undefined) this.#waitForLock(follower, lock);
    else this.#waitFor(follower);
  }

  /** Changes up to `upTo`, or some of them; undefined: they have to be read first. */
  #find({ call, after }: Follower, upTo: number): FoundChanges | undefined {
    const { peer, stored } = this.#host;
    const above = aboveOf(after);
    if (above >= upTo) return { above, upTo, rows: [] };
    this.#recent ??= RecentChanges.read(peer.log, peer.row, READ_BYTES_MAX);
    if (above >= this.#recent.from) {
      return { above, upTo, rows: this.#recent.find(call, above, upTo) };
    }
    const found = stored.find(call, above);
    if (found === undefined || found.upTo <= upTo) return found;
    const rows = found.rows.filter(({ version }) => version <= upTo);
    return { above, upTo, rows };
  }

  /** From the stored rows; then it is looked again. */
  async #read(follower: Follower, upTo: number): Promise<void> {
    const { pending, call, after } = follower;
    const above = aboveOf(after);
    const isWanted = (): boolean => {
      if (above < this.#row.safePoint) throw historyGone();
      return !pending.isGone() && this.#nowMs < pending.untilMs;
    };
    this.#followers.delete(follower);
    try {
      if (await this.#host.stored.read(call, above, upTo, isWanted)) this.#look(follower);
      else pending.resolve(OVERLOADED);
    } catch (error) {
      pending.resolve(refusedFor(error));
    }
  }

  get #row(): RegionRow {
    return this.#host.peer.row;
  }

  get #nowMs(): number {
    return this.#host.clock.monotonicMs();
  }

  #end(follower: Follower, reply: Reply): void {
    this.#followers.delete(follower);
    follower.pending.resolve(reply);
  }

  #waitForLock(follower: Follower, { start }: HeldLock): void {
    if (follower.lockedBy !== start) {
      follower.lockedBy = start;
      follower.lockedMs = this.#nowMs + LOCKED_MS;
    }
    this.#followers.add(follower);
    this.#lookAt(Math.min(follower.lockedMs, follower.dueMs));
  }

  #waitFor(follower: Follower): void {
    follower.lockedBy = 0;
    follower.lockedMs = Infinity;
    this.#followers.add(follower);
    this.#lookAt(follower.dueMs);
  }

  #lookAt(ms: number): void {
    if (ms >= this.#timerMs) return;
    this.#timer?.cancel();
    this.#timerMs = ms;
    this.#timer = this.#host.clock.setTimer(Math.max(0, ms - this.#nowMs), () => {
      this.#onTimer();
    });
  }

  #onTimer(): void {
    this.#timerMs = Infinity;
    const nowMs = this.#nowMs;
    let nextMs = Infinity;
    for (const follower of [...this.#followers]) {
      if (Math.min(follower.lockedMs, follower.dueMs) <= nowMs) this.#endWaiting(follower);
      else nextMs = Math.min(nextMs, follower.lockedMs, follower.dueMs);
    }
    if (nextMs < Infinity) this.#lookAt(nextMs);
  }

  /** Its time is over: there is nothing, or something is in the way. */
  #endWaiting(follower: Follower): void {
    const lock = follower.lockedBy === 0 ? undefined : this.#oldestLock(follower.call);
    if (lock?.start === follower.lockedBy) {
      this.#end(follower, refusedFor(keyLocked(lock, this.#host.nowMs())));
    } else if (goalOf(follower) > this.#row.maxVersion) this.#end(follower, OVERLOADED);
    else this.#look(follower);
  }

  /** Leadership is gone, or the range has changed: whoever has it now knows as much. */
  refuseAll(reply = NOT_LEADER): void {
    for (const { pending } of this.#followers) pending.resolve(reply);
    this.#followers.clear();
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#timerMs = Infinity;
  }
}

/** What has to be over before it can be answered. */
const goalOf = ({ call, after }: Follower): number => Math.max(call.upTo, after.version);

/** All changes up to that version were told. */
const aboveOf = ({ version, key }: ChangePlace): number =>
  key === undefined ? version : version - 1;

/** The lowest version of a row that the entries write; Infinity if they write none. */
function oldestChangeOf(entries: readonly RegionEntry[]): number {
  let oldest = Infinity;
  for (const { operations } of entries) {
    for (const { family, version } of operations) {
      if (version < oldest && ROW_FAMILIES.includes(family)) oldest = version;
    }
  }
  return oldest;
}

const beginning = (version: number, closed: number): Reply =>
  foundReply({ kind: 'changes', rows: [], to: { version, key: undefined }, closed });

const historyGone = (): NokvError =>
  new NokvError('NOKV_HISTORY_GONE', 'Cannot go on: what came behind that change is not all kept', {
    hint: 'Read the rows anew, and watch from then on. A cluster keeps changes for ten minutes',
  });

/** The error for a watch token whose version has not been issued yet. */
export const unknownPlace = (): NokvError =>
  new NokvError('NOKV_INVALID', 'Cannot go on: the token is of a time that is to come', {
    hint: 'It is of another cluster, or of one that was set back since',
  });
