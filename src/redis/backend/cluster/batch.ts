/**
 * Runs a batch of commands as one managed transaction. This is the whole general path, in the gateway's thread and in a
 * worker thread. The retry loop (engine/concurrency/attempts.ts) and the wait for a grant
 * (client/txn/managed-attempt.ts) are those of the client's `transaction`.
 *
 * 1. The command closures run one after another at one snapshot (decision.ts).
 * 2. One write commits the changes of all commands, on the condition that the rows that they have read are unchanged.
 * 3. If the condition holds, the commands get their replies. Otherwise the batch reserves what it has touched, and runs
 *    again with its grant.
 *
 * A two-phase commit whose prewrite is refused in one region must roll back its locks in the others. That is common
 * when several gateways write pipelines to the same keys. After several such conflicts in a row, most batches skip
 * their optimistic commit, and reserve at once.
 *
 * An attempt that writes a relative TTL also runs again if it has waited for long before it asks to commit
 * (client/routing/evaluation-time.ts).
 *
 * A batch ends before a job that turns out to be slow, even if that is its first job. It gives the remaining jobs back
 * to their callers.
 *
 * A batch runs again only if its write is known to have had no effect. An error with the outcome `unknown` is passed to
 * its jobs.
 */

import { ConflictError, NokvError } from '../../../base/errors.js';
import type { Result } from '../../../cluster/rpc/messages/calls.js';
import { type ReadSnapshot, WRITE_BYTES_MAX, type WriteCall } from '../../../cluster/rpc/messages/kv.js';
import { type Attempted, runAttempts } from '../../../engine/concurrency/attempts.js';
import type { Ticket } from '../../../engine/concurrency/wait-lines.js';
import { resultOf } from '../../../library/client/cluster-calls.js';
import { isTooMuchToClear } from '../../../library/client/range-deletes.js';
import { EvaluationTime, STALE_TIME } from '../../../library/client/routing/evaluation-time.js';
import { ManagedAttempt } from '../../../library/client/txn/managed-attempt.js';
import { Contention } from '../../../library/client/write/contention.js';
import { CHANGED } from '../../backend.js';
import { isParentOrDueRow } from '../../keyspace/parent-rows.js';
import type { BatchHost } from './batch-host.js';
import { bytesOf, watcherOf, writeOf } from './batch-write.js';
import { Decision, type Outcome } from './decision.js';
import { DeclaredRows } from './declared-rows.js';
import { flushInSteps, wholeFlush } from './large-flush.js';
import { giveBack, type Job, SEVERAL_REGIONS } from './request.js';
import { needsNewSnapshot, PdUnavailable } from './shared-snapshots.js';
import { type SnapshotReads, Wants } from './snapshot-reads.js';

/**
 * After this many fetch rounds, a batch commits the jobs that are decided, because a longer read makes a conflict more
 * likely.
 */
const ROUNDS_MAX = 32;
/**
 * A batch has no limit on its retries. It fails after conflicting for this long, because other clients may keep writing
 * the same keys.
 */
const CONFLICTS_MS_MAX = 10_000;
/**
 * The first waits for a reservation do not count toward CONFLICTS_MS_MAX. A batch that needs more grants than this
 * makes no progress.
 */
const GRANTS_MAX = 10;
const PLAN = { retries: Infinity, commit: undefined };
/** One attempt of a large command may outlast that time, so such a command gets this many attempts in any case. */
const LARGE_ATTEMPTS_MIN = 5;
/** Ends an attempt that has had no effect. One shared instance avoids the cost of capturing a stack trace. */
const RUN_AGAIN = new ConflictError({ reason: 'read', key: null, startTs: 0, conflictTs: 0 });
/** Ends a batch whose jobs have been withdrawn. */
const WITHDRAWN = new Error('the jobs run in other batches');

export class Batch {
  readonly #host: BatchHost;
  #jobs: readonly Job[];
  /** The keys that earlier attempts have needed. A retry fetches them all in advance. */
  readonly #known = new Map<string, Uint8Array>();
  readonly #contention: Contention;
  readonly #evaluation: EvaluationTime;
  /** The monotonic time at which the batch stops retrying. */
  #endMs = 0;
  #hasConflicted = false;
  #lostAttempts = 0;
  /** The monotonic time at which the last attempt failed. */
  #lostAtMs = 0;
  /** True once the batch needs a snapshot that is valid in all regions. */
  #isCrossRegion: boolean;
  #isFetching = false;
  /** True if the batch must report the result of its first attempt to `firstAttempts`. */
  #hasTriedFirst = false;

  constructor(host: BatchHost, jobs: readonly Job[]) {
    this.#host = host;
    this.#jobs = jobs;
    this.#contention = new Contention(host);
    this.#evaluation = this.#contention.evaluation = new EvaluationTime(host.clock);
    this.#restartDeadline();
    // The steps of a large read cannot change their snapshot, and may reach any region.
    this.#isCrossRegion = jobs[0]?.slowness === 'large read' && !host.snapshots.isUnavailable;
  }

  /**
   * Completes the leading jobs and gives the others back. It completes at least one, unless PD is unavailable or the
   * first is oversized. It never rejects. While it runs, the batch counts in `reader.batches`, by which the running
   * batches divide the memory budget for reads.
   */
  async run(): Promise<void> {
    const { lines, reader } = this.#host;
    const source = {
      lines,
      begin: () => this.#begin(),
      beforeRetry: (_retry: number, ticket: Ticket) => this.#waitForGrant(ticket),
    };
    // No other job must share the delay of a slow one.
    if (this.#jobs[0]?.slowness !== undefined) this.#keepFirst(1);
    reader.batches++;
    try {
      // A transaction leaves jobs only if some others have failed its write, by a watched key or on a full disk.
      while (this.#jobs.length > 0) await runAttempts(this.#host, source, (attempt) => attempt.decide(), PLAN);
    } catch (error) {
      if (error instanceof PdUnavailable) this.#keepFirst(0);
      for (const job of this.#jobs) job.reject(error);
    } finally {
      reader.batches--;
      if (this.#hasTriedFirst) this.#recordFirstAttempt();
    }
  }

  #recordFirstAttempt(): void {
    const { shouldReserve: hasLost, attemptMs } = this.#contention;
    this.#host.firstAttempts.record(!hasLost);
    if (hasLost) this.#host.lostAttemptMs = attemptMs;
  }

  /** The jobs that the batch has yet to complete or give back. */
  get jobs(): readonly Job[] {
    return this.#jobs;
  }

  #keepFirst(count: number): void {
    giveBack(this.#jobs.slice(count));
    this.#jobs = this.#jobs.slice(0, count);
  }

  /** Gives up `jobs` and returns true if the batch is waiting for a read. They have then had no effect. */
  withdraw(): boolean {
    if (this.#isFetching) this.#jobs = [];
    return this.#isFetching;
  }

  #begin(): Attempted<undefined> & { decide(): Promise<Decision> } {
    const attempt = new ManagedAttempt(this.#contention, this.#host.calls);
    let ticket: Ticket;
    let decision: Decision;
    const fail = (error: unknown): never => this.#endAttempt(error);
    return {
      isOpen: true,
      run: (given) => void (ticket = given),
      decide: async () => (decision = await this.#decide().catch(fail)),
      conclude: () => this.#commit(decision, attempt, ticket).then(() => attempt.end(), fail),
      rollback: () => attempt.end(),
      hasFailedWith: (error) => error === RUN_AGAIN,
    };
  }

  /**
   * Decides whether another attempt follows a failed one. This precedes the wait for a grant, so a batch that has
   * waited always runs again.
   * @throws RUN_AGAIN, or the error of the remaining jobs
   */
  #endAttempt(error: unknown): never {
    // A stale attempt has lost to no other client, so its wait does not count as time for conflicts.
    if (error === STALE_TIME) {
      this.#restartDeadline();
    }
    // The snapshot was valid in only one region, or a region can no longer serve it. The retry takes one from PD.
    else if (needsNewSnapshot(error)) {
      this.#isCrossRegion = true;
    } else if (!(error instanceof ConflictError) || error.outcome !== 'none') {
      throw error;
    } else if (!this.#hasConflicted) {
      // The first attempt of a slow command may outlast the time for conflicts, which therefore begins only now.
      this.#hasConflicted = true;
      this.#restartDeadline();
    }
    if (++this.#lostAttempts < LARGE_ATTEMPTS_MIN && this.#contention.isLarge) this.#restartDeadline();
    this.#lostAtMs = this.#host.clock.monotonicMs();
    throw this.#lostAtMs > this.#endMs ? tooManyConflicts() : RUN_AGAIN;
  }

  async #waitForGrant(ticket: Ticket): Promise<void> {
    if (!this.#contention.shouldReserve) return;
    if (!(await this.#contention.reservePatiently())) ticket.dissolveLines();
    else if (this.#lostAttempts <= GRANTS_MAX) this.#endMs += this.#host.clock.monotonicMs() - this.#lostAtMs;
  }

  #restartDeadline(): void {
    this.#endMs = this.#host.clock.monotonicMs() + CONFLICTS_MS_MAX;
  }

  /**
   * Runs the closures and fetches the rows that they miss, until the jobs of one write are decided. Each fetch reads
   * the first `needed` keys regardless of the memory budget, so that the first job always makes progress.
   *
   * In a cluster with several regions (`isSplit`), a closure may touch a row outside its job's region. `advance` then
   * marks the job as cross-region, and the decision starts over at a snapshot from PD.
   *
   * The same happens if a closure meets expired hash fields. A region's own snapshot has the time of its leader's
   * clock, but later writes judge expiry by PD's timestamps, which may be behind that clock. Such a write could keep a
   * field that this batch has reported as gone. While PD is unavailable, the batch keeps the region's snapshot, because
   * commands within one region must continue.
   */
  async #decide(): Promise<Decision> {
    const { reader, clock, thread, snapshots, largeRows } = this.#host;
    this.#evaluation.begin(clock.monotonicMs());
    const reads = reader.begin();
    reads.contention = this.#contention;
    const isCrossRegion = this.#needsPd();
    const at = isCrossRegion ? await snapshots.next() : undefined;
    this.#contention.spareTs = at?.version ?? 0;
    let decision = new Decision(this.#host, this.#jobs, reads);
    const fetch = async (wants: Wants, needed: number): Promise<void> => {
      if (reads.at === undefined) {
        // Until now, the current time was an estimate. The decision starts over so that all closures see the same time.
        decision = new Decision(this.#host, this.#jobs, reads);
        // A batch that only writes has no snapshot, so that a later attempt of its commit may take a new startTs.
        if (at !== undefined) reads.begin(at, at.timeMs);
      }
      await this.#awaitFetch(decision.fetch(wants, needed));
      this.#contention.isLarge ||= reads.rows.size > largeRows;
    };
    if (this.#known.size > 0) await fetch(new Wants(this.#known), Infinity);
    else if (at !== undefined && this.#jobs.every(isReadGroup)) await this.#fetchDeclared(reads, at);
    for (let round = 0; ; round++) {
      const wants = new Wants();
      while (thread !== undefined && thread.restMs > 0) await clock.sleep(thread.restMs);
      const startMs = clock.monotonicMs();
      const isDone = decision.advance(wants);
      const endMs = clock.monotonicMs();
      this.#evaluation.computedMs += endMs - startMs;
      thread?.onRound(startMs, endMs);
      for (const [name, key] of wants.keys) this.#known.set(name, key);
      this.#isCrossRegion ||= reads.hasExpiredFields && !snapshots.isUnavailable;
      if (!isCrossRegion && this.#needsPd()) return this.#decide();
      if (isDone || (round >= ROUNDS_MAX && decision.outcomes.length > 0)) return decision;
      const first = this.#jobs[0] as Job;
      if (first.postponed !== undefined) return this.#decideAfterPause(first);
      await fetch(wants, first.isDivisible ? 1 : Math.max(1, first.keys.length));
    }
  }

  #needsPd(): boolean {
    return this.#host.calls.isSplit && (this.#isCrossRegion || !areInOneRegion(this.#jobs));
  }

  /** Saves a batch of read groups the round in which its closures would only miss their declared keys. */
  async #fetchDeclared(reads: SnapshotReads, at: ReadSnapshot): Promise<void> {
    const declared = new DeclaredRows(this.#jobs);
    if (declared.keys.length === 0) return;
    reads.begin(at, at.timeMs);
    await this.#awaitFetch(this.#host.reader.fetchDeclared(declared, reads));
  }

  /** @throws (rejects) WITHDRAWN; the errors of `fetching` */
  async #awaitFetch(fetching: Promise<void>): Promise<void> {
    this.#isFetching = true;
    await fetching.finally(() => (this.#isFetching = false));
    if (this.#jobs.length === 0) throw WITHDRAWN;
  }

  /** Decides again after a pause, because the first job is a script that has used up its time slice. */
  async #decideAfterPause(job: Job): Promise<Decision> {
    await job.postponed?.wait();
    job.postponed = undefined;
    const decision = await this.#decide();
    // The delay was the script's running time and not a conflict.
    this.#restartDeadline();
    return decision;
  }

  /**
   * Writes the changes and sends the replies. A job whose watched key has changed gets CHANGED, and the others then
   * remain in `#jobs`.
   * @throws (rejects) ConflictError if the jobs have to run again
   */
  async #commit(decision: Decision, attempt: ManagedAttempt, ticket: Ticket): Promise<void> {
    const { outcomes, changes, firstWaiting } = decision;
    this.#evaluation.ttlMs = changes.ttlMs;
    if (this.#evaluation.takeRepeat()) throw STALE_TIME;
    this.#keepFirst(outcomes.length);
    // Read-only jobs that precede the first change do not depend on the write, and get their replies now.
    this.#reply(outcomes.slice(0, firstWaiting));
    const waiting = outcomes.slice(firstWaiting);
    const watching = waiting
      .filter(({ job, result }) => job.watched !== undefined && result !== CHANGED)
      .map(({ job }) => job);
    if (changes.isEmpty && watching.length === 0) return this.#reply(waiting);
    const call = writeOf(decision, watching);
    try {
      const result = await attempt.commit(ticket, call, () => this.#write(call, changes.cleared));
      const { unmet } = resultOf('write', result);
      this.#host.hasFailed = false;
      if (unmet < 0) return this.#reply(waiting);
      const watcher = watcherOf(watching, unmet);
      if (watcher === undefined) throw RUN_AGAIN;
      // A grant would not have prevented this failure, so it does not count as a loss.
      this.#hasTriedFirst = false;
      watcher.resolve(CHANGED);
      this.#jobs = this.#jobs.filter((job) => job !== watcher);
    } catch (error) {
      this.#onFailure(waiting, error);
    }
  }

  /**
   * The client divides a write that exceeds one log entry into batches. A flush that does is committed in steps
   * (large-flush.ts).
   */
  async #write(call: WriteCall, cleared: number): Promise<Result> {
    const [{ calls, largeRows, firstAttempts }, contention] = [this.#host, this.#contention];
    const { operations, unchanged = [] } = call;
    const bytes = bytesOf(call);
    const isLarge = operations.length + unchanged.length > largeRows || bytes > WRITE_BYTES_MAX;
    if (isLarge && cleared === 0 && operations.length > 0) {
      contention.isLarge = true;
      const unmet = await calls.writeLarge({ holder: contention.holder, ...call });
      return { kind: 'write', unmet };
    }
    const spansRegions = calls.isSplit && operations.length > 1 && !areInOneRegion(this.#jobs);
    // A batch that has read a range always makes its first attempt. Skipping it would reserve the range and block all
    // writers there.
    const hasOnlyKeys = cleared === 0 && unchanged.every(({ rows }) => 'key' in rows);
    if (spansRegions && hasOnlyKeys && !contention.shouldReserve) {
      this.#hasTriedFirst = firstAttempts.shouldTry();
      if (!this.#hasTriedFirst) contention.expectedLossMs = this.#host.lostAttemptMs;
    }
    try {
      const whole = cleared === 0 ? call : await wholeFlush(calls, call, cleared);
      if (whole !== undefined) {
        return await calls.run('write', whole, whole === call ? bytes : bytesOf(whole), contention);
      }
    } catch (error) {
      if (!isTooMuchToClear(error)) throw error;
    }
    contention.release();
    return { kind: 'write', unmet: await flushInSteps(calls, call, cleared) };
  }

  /**
   * Handles a failed write. A full store still takes deletes, so only the jobs that store data fail then, and the
   * others run again.
   * @throws `error` if it applies to all jobs
   */
  #onFailure(outcomes: readonly Outcome[], error: unknown): void {
    const code = error instanceof NokvError && error.outcome === 'none' ? error.code : undefined;
    this.#host.hasFailed = code !== 'NOKV_CONFLICT';
    const refused = code === 'NOKV_NO_SPACE' ? outcomes.filter(storesData) : [];
    const storing = new Set(refused.map(({ job }) => job));
    if (storing.size === 0) throw error;
    for (const job of storing) job.reject(error);
    this.#jobs = this.#jobs.filter((job) => !storing.has(job));
  }

  /** Completes the leading jobs. */
  #reply(outcomes: readonly Outcome[]): void {
    const host = this.#host;
    this.#jobs = this.#jobs.slice(outcomes.length);
    for (const { job, view, result, error } of outcomes) {
      if (view !== undefined) {
        if (view.changes.cleared !== 0) host.clears++;
        host.hints.add(view.changes.hints);
        host.lookups.hits += view.hits;
        host.lookups.misses += view.misses;
      }
      if (error === undefined) job.resolve(result);
      else job.reject(error);
    }
  }
}

/**
 * True if all jobs belong to the same single region, judged by their declared keys and by the rows that their closures
 * have touched.
 */
function areInOneRegion(jobs: readonly Job[]): boolean {
  const regionId = jobs[0]?.regionId ?? SEVERAL_REGIONS;
  return regionId !== SEVERAL_REGIONS && jobs.every((job) => job.regionId === regionId);
}

/** A read group that turns out to write is divided before its changes count (`Decision.advance`). */
const isReadGroup = (job: Job): boolean => job.isDivisible && job.readsKeys;

function storesData({ view }: Outcome): boolean {
  const changes = [...(view?.changes.byName.values() ?? [])];
  return changes.some(({ key, value }) => value !== undefined && !isParentOrDueRow(key));
}

function tooManyConflicts(): NokvError {
  return new NokvError('NOKV_CONFLICT', 'Cannot write: other clients keep changing the same keys', {
    retryable: true,
    hint: 'Nothing was written: try again',
  });
}
