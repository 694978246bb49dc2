/**
 * The changefeed of a region, which its leader serves by long polling.
 *
 * 1. A watcher's first request has no position, and gets the version at which the watch begins (version-history.ts).
 * 2. Every further request names the position up to which the watcher has received changes. The leader keeps no state
 *    between requests, so the watcher can continue at any later leader.
 * 3. The leader looks for changes after that position in memory (recent-changes.ts), or else in the engine
 *    (stored-changes.ts).
 * 4. If there are none, the request waits until an entry touches its range, or until its time is up.
 *
 * A response is final up to its resolved version (`closed`), because every later entry has a higher version than all
 * applied ones, whichever peer leads. Only the commit of a transaction across regions can write below that. The
 * resolved version therefore stays below the startTs of every lock in the range. If a lock stays for long, the watcher
 * gets NOKV_KEY_LOCKED and resolves it.
 *
 * A request with PASS_LOCKS continues past such a lock instead (client/watch/lock-bypass.ts). Its response is not
 * final. It is served only from memory, because the result of a catch-up scan is kept for other watchers, and must be
 * complete.
 */

import type { Clock, Timer } from '../../../base/env.js';
import { NokvError } from '../../../base/errors.js';
import type { RowRange } from '../../../base/key-range.js';
import { MIB } from '../../../base/limits.js';
import { TIMESTAMP_MIN, wallMsOf } from '../../../base/time/timestamp.js';
import { ROW_FAMILIES } from '../../../engine/key.js';
import type { LostRanges } from '../../../engine/region/lost-ranges.js';
import type { RegionLog } from '../../../raft/log/region-log.js';
import { type ChangePosition, type ChangesCall, OLDEST_KEPT, PASS_LOCKS } from '../../rpc/messages/changes.js';
import type { LogBudget } from '../fitness/log-budget.js';
import type { HeldLock, LockTable } from '../mvcc/lock-table.js';
import { keyLocked } from '../mvcc/lock-view.js';
import { familyNameOf } from '../mvcc/region-reader.js';
import { checkNotMerging, checkRangeInRegion } from '../region-checks.js';
import type { RegionEntry } from '../region/entry.js';
import type { RegionMeta } from '../region/metadata.js';
import { found as foundReply, NOT_LEADER, OVERLOADED, refused, refusedFor, type Reply } from '../responses.js';
import type { RegionWriteQueue } from '../write/region-write-queue.js';
import type { PendingRequest } from '../write/write-requests.js';
import { aboveOf, firstAfter, pageOf } from './changes-page.js';
import { type ChangedRows, RecentChanges, touches } from './recent-changes.js';
import type { FoundChanges, StoredChanges } from './stored-changes.js';
import { VersionHistory } from './version-history.js';

export interface RegionChangesHost {
  readonly clock: Clock;
  /** The replica whose changes are served. */
  readonly peer: {
    readonly log: RegionLog;
    readonly locks: LockTable;
    readonly region: RegionMeta;
    readonly safePoint: number;
    readonly isLeader: boolean;
  };
  readonly stored: StoredChanges;
  /**
   * A lost range may have held a lock, without which the resolved version would pass a commit that is still to come.
   */
  readonly lost: Pick<LostRanges, 'checkRange'>;
  readonly logShare: Pick<LogBudget, 'bytesEach'>;
  /** The region time in wall milliseconds. */
  nowMs(): number;
  /** The last timestamp that the store has received from PD, or 0 if the region assigns its own versions. */
  latestTimestamp(): number;
  /** True if PD may have issued this version already. */
  isGiven(version: number): boolean;
  /** `closeUpTo` is called at every iteration until the version is closed. */
  readonly writes: Pick<RegionWriteQueue, 'closeUpTo'>;
  /** Schedules an iteration of the Raft loop for this peer. */
  wake(): void;
}

/** A request that is waiting for changes. */
interface Watcher {
  readonly pending: PendingRequest;
  readonly call: ChangesCall;
  after: ChangePosition;
  /** The monotonic time at which the request gets an empty response. */
  readonly dueMs: number;
  /** True if the range may have changes that the watcher has not received. */
  isTouched: boolean;
  /** The startTs of the transaction whose lock holds back the response, or 0. */
  lockedBy: number;
  /** The monotonic time at which the watcher is told about that lock. */
  lockedMs: number;
  readonly mayPassLocks: boolean;
  /** The watcher no longer waits for the transactions up to this startTs. */
  passedTs: number;
}

/** How much of the Raft log is read into the cache when the first watcher arrives. */
const READ_BYTES_MAX = 2 * MIB;
/** The cache is dropped after this time without a request. */
const CACHE_IDLE_MS = 60_000;
/**
 * A watch begins at a version that is at most this old, because the safe point would soon pass an older one, or has
 * passed it.
 */
const START_AGE_MS_MAX = 30_000;
/**
 * The allowance for comparing the age of a watch with the age of a version. A watch that is younger than this can
 * always begin.
 */
const CLOCK_ERROR_MS = 500;
const WATCHERS_MAX = 100_000;
/** The longest delay of a timer. */
const WAIT_MS_MAX = 2 ** 31 - 1;
/**
 * A commit across regions takes milliseconds. A lock that stays for this long is reported, so that the watcher can
 * resolve it.
 */
const LOCKED_MS = 100;

export class RegionChanges {
  readonly #host: RegionChangesHost;
  readonly #past: VersionHistory;
  #recent: RecentChanges | undefined = undefined;
  readonly #watchers = new Set<Watcher>();
  #timer: Timer | undefined = undefined;
  #timerMs = Infinity;
  #lastRequestMs = 0;
  /** The version that the next iteration closes so that a watch can begin, or 0. */
  #startGoal = 0;
  /** The version of the last entry with rows that `answered` has taken. */
  #answeredVersion = 0;

  /** `from` is the changefeed of the parent if the region is being created by a split. */
  constructor(host: RegionChangesHost, from?: RegionChanges) {
    this.#host = host;
    const { maxVersion } = host.peer.region;
    this.#past =
      from === undefined
        ? new VersionHistory(host.clock.monotonicMs(), maxVersion, host.peer.locks.oldest)
        : from.#past.copy();
  }

  get count(): number {
    return this.#watchers.size;
  }

  take(pending: PendingRequest): void {
    const call = pending.request.call as ChangesCall;
    const nowMs = this.#nowMs;
    this.#lastRequestMs = nowMs;
    if (this.#watchers.size >= WATCHERS_MAX) {
      pending.resolve(OVERLOADED);
      return;
    }
    try {
      familyNameOf(call.family);
      const { after } = call;
      if (after === undefined) {
        pending.resolve(this.#startPosition(call));
        return;
      }
      const dueMs = Math.min(pending.untilMs, nowMs + Math.min(call.waitMs, WAIT_MS_MAX));
      const none = { isTouched: true, lockedBy: 0, lockedMs: Infinity, passedTs: 0 };
      const mayPassLocks = call.upTo === PASS_LOCKS;
      const own = mayPassLocks ? { ...call, upTo: 0 } : call;
      this.#tryToAnswer({ pending, call: own, after, dueMs, mayPassLocks, ...none });
    } catch (error) {
      pending.resolve(refusedFor(error));
    }
  }

  /** Answers a watcher's first request with a position that precedes every write since `call.sinceMs`. */
  #startPosition(call: ChangesCall): Reply {
    const region = this.#region;
    checkNotMerging(region);
    checkRangeInRegion(region, call);
    this.#host.lost.checkRange(call);
    const past = this.#past.at(call.sinceMs);
    // A replica that started after that moment knows neither the version nor the locks of that time.
    if (past === undefined || call.upTo === OLDEST_KEPT) return this.#oldestPosition(call);
    const latest = this.#host.latestTimestamp();
    if (wallMsOf(latest) - wallMsOf(region.maxVersion) > START_AGE_MS_MAX) {
      // An idle region first advances its version. The client repeats its request with the same `sinceMs`.
      this.#startGoal = latest;
      this.#host.wake();
      return OVERLOADED;
    }
    // No row has been written or locked up to `limit` since that moment, so the watch skips the versions that were only
    // closed.
    const { limit } = past;
    const version = Math.max(past.version, Math.min(region.maxVersion, limit));
    // `closed` tells the client the limit, which it recognizes by being different from the version.
    if (limit === Infinity) return beginning(version, version);
    return beginning(version, limit === version ? limit - 1 : limit);
  }

  /**
   * Answers a watcher's first request with the oldest version that the region keeps.
   * @throws NokvError NOKV_HISTORY_GONE if that version is later than the start of the watch, which would then miss
   * changes
   */
  #oldestPosition({ sinceMs }: ChangesCall): Reply {
    const { maxVersion, safePoint } = this.#region;
    const version = Math.min(maxVersion, Math.max(safePoint, TIMESTAMP_MIN));
    const presentMs = Math.max(this.#host.nowMs(), wallMsOf(this.#host.latestTimestamp()));
    const keptMs = presentMs - wallMsOf(version);
    if (this.#nowMs - sinceMs > Math.max(CLOCK_ERROR_MS, keptMs - CLOCK_ERROR_MS)) throw historyGone();
    return beginning(version, 0);
  }

  /** Adds the history of a region that is merged into this one. */
  absorb(source: RegionChanges): void {
    this.#past.absorb(source.#past);
  }

  /**
   * Takes an entry whose writes are answered before its apply. A watch that the writer starts from now on must begin
   * after that entry.
   */
  answered(entry: RegionEntry): void {
    if (entry.operations.length === 0) return;
    this.#answeredVersion = entry.version;
    this.#past.noteChange(oldestChangeOf([entry]));
    this.#past.note(this.#nowMs, entry.version, this.#host.peer.locks.oldest);
  }

  /**
   * Takes newly applied entries and answers the watchers that they affect. `isRangeNew` is true if the epoch version
   * has changed.
   */
  applied(entries: readonly RegionEntry[], isRangeNew: boolean): void {
    const region = this.#region;
    const { bytesEach } = this.#host.logShare;
    const isNew = ({ version }: RegionEntry): boolean => version > this.#answeredVersion;
    this.#past.noteChange(oldestChangeOf(entries.filter(isNew)));
    this.#past.note(this.#nowMs, region.maxVersion, this.#host.peer.locks.oldest);
    if (isRangeNew) {
      this.#recent = undefined;
      this.refuseAll(refused('NOKV_EPOCH', 'Cannot answer: the range of the region has changed'));
      return;
    }
    // An entry does not list the rows that it ingests, so the watchers read them from the engine.
    if (entries.some(({ ingest }) => ingest !== undefined)) this.#recent = undefined;
    const changed: ChangedRows[] = [];
    // Without the cache, the changes of these entries are not examined, so every watcher has to look for itself.
    const isUnknown = this.#recent === undefined;
    for (const entry of isUnknown ? [] : entries) {
      const rows = this.#recent?.add(entry, bytesEach);
      if (rows !== undefined) changed.push(rows);
    }
    for (const watcher of this.#watchers) {
      watcher.isTouched ||= isUnknown || changed.some((rows) => touches(rows, watcher.call));
      if (watcher.isTouched || watcher.call.upTo > 0) this.#tryToAnswer(watcher);
    }
    const isForgotten = this.#watchers.size === 0 && this.#nowMs - this.#lastRequestMs > CACHE_IDLE_MS;
    if (isForgotten) this.#recent = undefined;
  }

  /** Closes the versions that watchers are waiting for. The leader calls this once per iteration. */
  closeAwaitedVersions(): void {
    let goal = this.#startGoal;
    this.#startGoal = 0;
    for (const watcher of this.#watchers) goal = Math.max(goal, goalOf(watcher));
    if (goal > this.#region.maxVersion) this.#host.writes.closeUpTo(goal);
  }

  /** Answers a watcher if that is possible now, and otherwise lets it wait. */
  #tryToAnswer(watcher: Watcher): void {
    const { call, after } = watcher;
    const region = this.#region;
    try {
      checkNotMerging(region);
      checkRangeInRegion(region, call);
      this.#host.lost.checkRange(call);
      const goal = goalOf(watcher);
      if (goal > region.maxVersion) {
        if (!this.#host.isGiven(goal)) throw tokenFromFuture();
        this.#host.wake();
        this.#waitFor(watcher);
        return;
      }
      const lock = this.#host.peer.locks.oldestIn(call, watcher.passedTs);
      const closed = Math.min(region.maxVersion, (lock?.start ?? Infinity) - 1);
      if (closed < call.upTo) this.#waitForLock(watcher, lock as HeldLock);
      // The watcher's position was final when it was given out, so the resolved version never falls below it.
      else this.#sendChanges(watcher, Math.max(closed, after.version), lock);
    } catch (error) {
      this.#end(watcher, refusedFor(error));
    }
  }

  #sendChanges(watcher: Watcher, closed: number, lock: HeldLock | undefined): void {
    const { call, after } = watcher;
    const upTo = call.upTo === 0 ? closed : Math.max(after.version, call.upTo);
    const found = this.#find(watcher, upTo);
    if (found === undefined) {
      void this.#catchUpScan(watcher, upTo);
      return;
    }
    const isNothing = firstAfter(found.rows, after) === found.rows.length;
    if (!isNothing || call.upTo > 0 || watcher.dueMs <= this.#nowMs) {
      this.#end(watcher, foundReply(pageOf(found, call, after, closed)));
      return;
    }
    watcher.after = { version: found.upTo, key: undefined };
    if (found.upTo < upTo) {
      this.#tryToAnswer(watcher);
      return;
    }
    // There may already be changes above the lock's startTs.
    watcher.isTouched = closed < this.#region.maxVersion;
    if (watcher.isTouched && lock !== undefined) this.#waitForLock(watcher, lock);
    else this.#waitFor(watcher);
  }

  /**
   * Returns the changes up to `upTo`, or a prefix of them. Returns undefined if they first have to be read from the
   * engine.
   */
  #find({ call, after, mayPassLocks }: Watcher, upTo: number): FoundChanges | undefined {
    const above = aboveOf(after);
    const recent = this.findRecent(call, above, upTo);
    if (recent !== undefined) return recent;
    if (mayPassLocks) return this.findRecent(call, (this.#recent as RecentChanges).from, upTo);
    return this.#host.stored.find(call, above, upTo);
  }

  /** Returns the changes with versions in (above, upTo], or undefined if the cache does not reach back that far. */
  findRecent(range: RowRange, above: number, upTo: number): FoundChanges | undefined {
    if (above >= upTo) return { above, upTo, rows: [] };
    const { log, region } = this.#host.peer;
    this.#lastRequestMs = this.#nowMs;
    this.#recent ??= RecentChanges.read(log, region, READ_BYTES_MAX);
    if (above < this.#recent.from) return undefined;
    return { above, upTo, rows: this.#recent.find(range, above, upTo) };
  }

  /** True if compaction cannot have dropped a change with a version above `above`. */
  keepsChangesAbove(above: number): boolean {
    const { safePoint } = this.#host.peer;
    return above >= safePoint || this.#past.isUnchanged(above, safePoint);
  }

  /** Runs a catch-up scan for a watcher, and then tries again to answer it. */
  async #catchUpScan(watcher: Watcher, upTo: number): Promise<void> {
    const { pending, call, after } = watcher;
    const above = aboveOf(after);
    const { peer } = this.#host;
    const isWanted = (): boolean => {
      // The scan may wait long for its turn. A replica that no longer leads may have been removed, and its rows
      // deleted.
      if (!peer.isLeader) return false;
      if (above < peer.safePoint) throw historyGone();
      return !pending.isGone() && this.#nowMs < pending.untilMs;
    };
    this.#watchers.delete(watcher);
    try {
      if (await this.#host.stored.read(call, above, upTo, isWanted)) this.#tryToAnswer(watcher);
      else pending.resolve(peer.isLeader ? OVERLOADED : NOT_LEADER);
    } catch (error) {
      pending.resolve(refusedFor(error));
    }
  }

  get #region(): RegionMeta {
    return this.#host.peer.region;
  }

  get #nowMs(): number {
    return this.#host.clock.monotonicMs();
  }

  #end(watcher: Watcher, reply: Reply): void {
    this.#watchers.delete(watcher);
    watcher.pending.resolve(reply);
  }

  #waitForLock(watcher: Watcher, { start }: HeldLock): void {
    if (watcher.lockedBy !== start) {
      watcher.lockedBy = start;
      watcher.lockedMs = this.#nowMs + LOCKED_MS;
    }
    this.#watchers.add(watcher);
    this.#setTimer(Math.min(watcher.lockedMs, watcher.dueMs));
  }

  #waitFor(watcher: Watcher): void {
    watcher.lockedBy = 0;
    watcher.lockedMs = Infinity;
    this.#watchers.add(watcher);
    this.#setTimer(watcher.dueMs);
  }

  #setTimer(ms: number): void {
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
    for (const watcher of [...this.#watchers]) {
      if (Math.min(watcher.lockedMs, watcher.dueMs) <= nowMs) this.#endWaiting(watcher);
      else nextMs = Math.min(nextMs, watcher.lockedMs, watcher.dueMs);
    }
    if (nextMs < Infinity) this.#setTimer(nextMs);
  }

  /**
   * Ends the wait of a watcher with the lock that holds it back, with a retryable error if its version is still open,
   * or with a page. A watcher that may pass the lock goes on instead.
   */
  #endWaiting(watcher: Watcher): void {
    if (watcher.mayPassLocks) watcher.passedTs = Math.max(watcher.passedTs, watcher.lockedBy);
    const { call, lockedBy, passedTs } = watcher;
    const lock = lockedBy === 0 ? undefined : this.#host.peer.locks.oldestIn(call, passedTs);
    if (lock?.start === lockedBy) {
      this.#end(watcher, refusedFor(keyLocked(lock, this.#host.nowMs())));
    } else if (goalOf(watcher) > this.#region.maxVersion) {
      this.#end(watcher, OVERLOADED);
    } else {
      this.#tryToAnswer(watcher);
    }
  }

  /**
   * Refuses all waiting requests when the leadership ends or the range changes. The watchers continue at the new
   * leader.
   */
  refuseAll(reply = NOT_LEADER): void {
    for (const { pending } of this.#watchers) pending.resolve(reply);
    this.#watchers.clear();
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#timerMs = Infinity;
  }
}

/** The version that the region must have closed before the watcher can be answered. */
const goalOf = ({ call, after }: Watcher): number => Math.max(call.upTo, after.version);

/** The lowest version of a row that the entries write; Infinity if they write none. */
function oldestChangeOf(entries: readonly RegionEntry[]): number {
  let oldest = Infinity;
  for (const { operations, ingest, version: own } of entries) {
    if (ingest !== undefined) oldest = Math.min(oldest, own);
    for (const { family, version } of operations) {
      if (version < oldest && ROW_FAMILIES.includes(family)) oldest = version;
    }
  }
  return oldest;
}

const beginning = (version: number, closed: number): Reply =>
  foundReply({ kind: 'changes', rows: [], to: { version, key: undefined }, closed });

const historyGone = (): NokvError =>
  new NokvError('NOKV_HISTORY_GONE', 'Cannot resume the watch: the changes after this token are no longer kept', {
    hint: 'Read the rows again, and start a new watch. "nokv cluster history" sets how long changes are kept',
  });

/** The error for a watch token whose version has not been issued yet. */
export const tokenFromFuture = (): NokvError =>
  new NokvError('NOKV_INVALID', 'Cannot resume the watch: the token is from the future', {
    hint: 'The token comes from another cluster, or the cluster has since been restored to an earlier state',
  });
