/**
 * Executes a batch of commands on the general path, with optimistic concurrency control.
 *
 * 1. The command closures run one after another against rows of one snapshot (decision.ts). If a closure needs a row that has not
 *    been fetched, the batch fetches the missing rows and runs that closure again.
 * 2. One write commits the changes of all commands, on the condition that the rows that they have read are unchanged.
 * 3. If the condition holds, the commands get their replies. Otherwise the batch runs again at a new snapshot, after it has
 *    reserved what it has touched (contention.ts).
 *
 * A write to a key that was only listed or counted is no reason to run the closures again (key-sets.ts).
 *
 * A batch ends before a job that turns out to be slow, even if that is its first job. It gives the remaining jobs back to their callers.
 *
 * A batch runs again only if its write is known to have had no effect. An error with the outcome `unknown` is passed to its jobs.
 */
import { ConflictError, NokvError } from '../../../base/errors.js';
import { resultOf } from '../../../client/routing/cluster-calls.js';
import { type ReadSnapshot, WRITE_BYTES_MAX, type WriteCall } from '../../../rpc/messages/kv.js';
import { CHANGED } from '../../backend.js';
import { isOwnershipRow } from '../../keyspace/ownership.js';
import { isTooMuchToClear } from './clear-steps.js';
import { type SharedSnapshots, needsNewSnapshot, PdUnavailable } from './shared-snapshots.js';
import type { ClusterView } from './cluster-view.js';
import { Contention } from '../../../client/txn/contention.js';
import { Decision, type DecisionHost, type Outcome } from './decision.js';
import { giveBack, type Job, SEVERAL_REGIONS } from './request.js';
import { flushInSteps } from './large-flush.js';
import { ReadAhead } from './read-ahead.js';
import { Wants } from './snapshot-reads.js';
import { type BatchWrite, bytesOf, writeOf } from './batch-write.js';

/** After this many fetch rounds, a batch commits the jobs that are decided, because a longer read makes a conflict more likely. */
const ROUNDS_MAX = 32;
/** The longest pause between two attempts. */
const BACKOFF_MS_MAX = 50;
/** A batch fails after conflicting for this long, because other clients may keep writing the same keys. */
const CONFLICTS_MS_MAX = 10_000;
/** One attempt of a large command may outlast that time, so such a command gets this many attempts in any case. */
const LARGE_ATTEMPTS_MIN = 5;
/** Ends a batch whose jobs have been withdrawn. */
const WITHDRAWN = new Error('the jobs run in other batches');

export interface BatchHost extends DecisionHost {
  readonly snapshots: SharedSnapshots;
  /** Called when a job gets its reply, with the view that has counted the job's hits and misses. */
  onAnswered(view: ClusterView): void;
  /** Called after each write, with whether it has failed. */
  onWritten(hasFailed: boolean): void;
}

export class Batch {
  readonly #host: BatchHost;
  #jobs: readonly Job[];
  /** The keys that earlier attempts have needed. A retry fetches them all in advance. */
  readonly #known: Map<string, Uint8Array>;
  readonly #contention: Contention;
  /** The monotonic time at which the batch stops retrying. */
  #endMs: number;
  /** True once the batch needs a snapshot that is valid in all regions. */
  #isCrossRegion: boolean;
  /** True once the batch has read or written more than `largeRows` rows. */
  #isLarge = false;
  #conflicts = 0;
  #isFetching = false;
  /** The decision of the last attempt, if it depends on key sets, and none of the rows that it has read is known to have changed. */
  #doubted: Decision | undefined = undefined;

  constructor(host: BatchHost, jobs: readonly Job[]) {
    this.#host = host;
    this.#jobs = jobs;
    this.#known = new Map();
    this.#contention = new Contention(host);
    this.#endMs = host.clock.monotonicMs() + CONFLICTS_MS_MAX;
    // The steps of a large read cannot change their snapshot, and may reach any region.
    this.#isCrossRegion = jobs[0]?.slowness === 'large read' && !host.snapshots.isUnavailable;
  }

  /**
   * Completes the leading jobs and gives the others back. It completes at least one, unless PD is unavailable or the first is
   * oversized. It never rejects. While it runs, the batch counts in `reader.batches`, by which the running batches divide the memory
   * budget for reads.
   */
  async run(): Promise<void> {
    const { clock, reader } = this.#host;
    // No other job must share the delay of a slow one.
    if (this.#jobs[0]?.slowness !== undefined) this.#keepFirst(1);
    reader.batches++;
    try {
      for (let attempt = 0; this.#jobs.length > 0; attempt++) {
        if (clock.monotonicMs() > this.#endMs) throw tooManyConflicts();
        if (this.#contention.shouldReserve) await this.#contention.reserve(this.#endMs);
        else if (attempt > 1) await this.#backOff(attempt);
        await this.#attempt();
        if (this.#isLarge && attempt + 1 < LARGE_ATTEMPTS_MIN)
          this.#endMs = clock.monotonicMs() + CONFLICTS_MS_MAX;
      }
    } catch (error) {
      if (error instanceof PdUnavailable) this.#keepFirst(0);
      for (const job of this.#jobs) job.reject(error);
    } finally {
      reader.batches--;
    }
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

  async #attempt(): Promise<void> {
    const startMs = this.#host.clock.monotonicMs();
    try {
      const doubted = this.#doubted;
      this.#doubted = undefined;
      const keysAt = doubted && (await this.#listAgain(doubted));
      if (doubted !== undefined && keysAt !== undefined)
        return await this.#commit(doubted, keysAt, startMs);
      const decision = await this.#decide();
      this.#keepFirst(decision.outcomes.length);
      // Read-only jobs that precede the first change do not depend on the write, and get their replies now.
      this.#reply(decision.outcomes.slice(0, decision.firstWaiting));
      await this.#commit(decision, decision.reads.at, startMs);
    } catch (error) {
      if (!needsNewSnapshot(error)) throw error;
      // The snapshot was valid in only one region, or a region can no longer serve it. The retry takes one from PD.
      this.#isCrossRegion = true;
    } finally {
      this.#contention.release();
    }
  }

  /** Returns a new snapshot if it has the key sets on which a decision depends. */
  async #listAgain({ dependencies }: Decision): Promise<ReadSnapshot | undefined> {
    const { reader, calls, snapshots } = this.#host;
    const reads = reader.begin(calls.isSplit ? await snapshots.next() : undefined);
    return (await dependencies.keySets?.areSameAt(reader, reads)) === true ? reads.at : undefined;
  }

  #backOff(attempt: number): Promise<void> {
    const longest = Math.min(BACKOFF_MS_MAX, 2 ** attempt);
    return this.#host.clock.sleep((longest * this.#host.random.u32()) / 2 ** 32);
  }

  /**
   * Runs the closures and fetches the rows that they miss, until the jobs of one write are decided. Each fetch reads the first
   * `needed` keys regardless of the memory budget, so that the first job always makes progress.
   *
   * In a cluster with several regions (`isSplit`), a closure may touch a row outside its job's region. `advance` then marks the
   * job as cross-region, and the decision starts over at a snapshot from PD.
   */
  async #decide(): Promise<Decision> {
    const { reader, calls, clock, thread } = this.#host;
    const reads = reader.begin();
    const isCrossRegion = calls.isSplit && (this.#isCrossRegion || !areInOneRegion(this.#jobs));
    const at = isCrossRegion ? await this.#host.snapshots.next() : undefined;
    let ahead: ReadAhead | undefined;
    const fetch = async (wants: Wants, needed: number): Promise<void> => {
      // A batch that only writes has no snapshot, so that its commit may take a new startTs for each attempt.
      if (at !== undefined && reads.at === undefined) reads.begin(at, at.timeMs);
      this.#isFetching = true;
      try {
        if (wants.around !== undefined) {
          reads.ahead = ahead ??= new ReadAhead(calls, reads, this.#host.readLimits);
          await ahead.fetch(wants.around);
        }
        await reader.fetch(wants, reads, needed);
      } finally {
        this.#isFetching = false;
      }
      if (this.#jobs.length === 0) throw WITHDRAWN;
      this.#isLarge ||= reads.rows.size > this.#host.largeRows;
    };
    if (this.#known.size > 0) {
      const wants = new Wants();
      for (const [name, key] of this.#known) wants.keys.set(name, key);
      await fetch(wants, Infinity);
    }
    let decision = new Decision(this.#host, this.#jobs, reads);
    for (let round = 0; ; round++) {
      const wants = new Wants();
      while (thread !== undefined && thread.restMs > 0) await clock.sleep(thread.restMs);
      const startMs = clock.monotonicMs();
      const isDone = decision.advance(wants);
      thread?.onRound(startMs);
      for (const [name, key] of wants.keys) this.#known.set(name, key);
      if (!isCrossRegion && calls.isSplit && !areInOneRegion(this.#jobs)) return this.#decide();
      if (isDone || (round >= ROUNDS_MAX && decision.outcomes.length > 0)) return decision;
      if (this.#jobs[0]?.postponed !== undefined) return this.#decideAfterPause(this.#jobs[0]);
      const needed = (this.#jobs[0] as Job).keys.length;
      // Until the first fetch, the current time was an estimate. The decision starts over so that all closures see the same time.
      if (reads.at === undefined) decision = new Decision(this.#host, this.#jobs, reads);
      await fetch(wants, Math.max(1, needed));
    }
  }

  /** Decides again after a pause, because the first job is a script that has used up its time slice. */
  async #decideAfterPause(job: Job): Promise<Decision> {
    await job.postponed?.wait();
    job.postponed = undefined;
    const decision = await this.#decide();
    // The delay was the script's running time and not a conflict, so the retry deadline starts again.
    this.#endMs = this.#host.clock.monotonicMs() + CONFLICTS_MS_MAX;
    return decision;
  }

  /**
   * Writes the changes and sends the replies. The jobs that must run again remain in `#jobs`. If a WATCHed key has changed, the
   * job that watches it gets CHANGED, and only the others run again.
   */
  async #commit(
    decision: Decision,
    keysAt: ReadSnapshot | undefined,
    startMs: number,
  ): Promise<void> {
    const { outcomes, changes, firstWaiting } = decision;
    const waiting = outcomes.slice(firstWaiting);
    this.#jobs = waiting.map(({ job }) => job);
    if (waiting.length === 0) return;
    const watches = waiting.filter(
      ({ job, result }) => job.watched !== undefined && result !== CHANGED,
    );
    if (changes.isEmpty && watches.length === 0) {
      this.#reply(waiting);
      this.#jobs = [];
      return;
    }
    const write = writeOf(
      decision,
      keysAt,
      watches.map(({ job }) => job),
    );
    let unmet: number;
    try {
      unmet = await this.#write(write, changes.cleared);
    } catch (error) {
      this.#rejectStoring(waiting, error);
      return;
    }
    if (unmet < 0) {
      this.#reply(waiting);
      this.#jobs = [];
      return;
    }
    const watcher = write.watchers[unmet];
    if (watcher === undefined) {
      const changed = write.call.unchanged?.[unmet];
      const isRowChanged = changed !== undefined && 'key' in changed.rows;
      if (!isRowChanged && decision.dependencies.keySets !== undefined) this.#doubted = decision;
      // The first attempt of a slow command may outlast the time for conflicts, which therefore begins only now.
      if (this.#conflicts++ === 0) this.#endMs = this.#host.clock.monotonicMs() + CONFLICTS_MS_MAX;
      this.#contention.onConflict(
        write.call,
        changed === undefined ? [] : [changed],
        this.#host.clock.monotonicMs() - startMs,
        this.#isLarge,
      );
      return;
    }
    watcher.resolve(CHANGED);
    this.#jobs = this.#jobs.filter((job) => job !== watcher);
  }

  /**
   * Handles a failed write. A full store still takes deletes, so only the jobs that store data fail then, and the others run again.
   * @throws `error` if it applies to all jobs
   */
  #rejectStoring(outcomes: readonly Outcome[], error: unknown): void {
    const isFull =
      error instanceof NokvError && error.code === 'NOKV_NO_SPACE' && error.outcome === 'none';
    const storing = new Set(isFull ? outcomes.filter(storesData).map(({ job }) => job) : []);
    if (storing.size === 0) throw error;
    for (const job of storing) job.reject(error);
    this.#jobs = this.#jobs.filter((job) => !storing.has(job));
  }

  /**
   * Returns -1 if the write has committed. Otherwise the write had no effect, and the result is the index of the first changed
   * entry in its read set, where the WATCHed keys come first, or Infinity if it has met a reservation. `cleared` is the bit mask of the
   * flushed databases. A flush that is too large for one write is committed in steps (large-flush.ts).
   */
  async #write({ call }: BatchWrite, cleared: number): Promise<number> {
    const { onWritten } = this.#host;
    try {
      const unmet = await this.#send(call).catch((error: unknown) => {
        if (isReserved(error)) return Infinity;
        if (!isTooMuchToClear(error)) throw error;
        this.#contention.release();
        return flushInSteps(this.#host, call, cleared);
      });
      onWritten(false);
      return unmet;
    } catch (error) {
      onWritten(true);
      throw error;
    }
  }

  /** Sends a write in one log entry or, if it is large, in several. Returns its `unmet`. */
  async #send(call: WriteCall): Promise<number> {
    const { calls, largeRows } = this.#host;
    const { operations, unchanged = [], clears = [] } = call;
    const bytes = bytesOf(call);
    const isLarge = operations.length + unchanged.length > largeRows || bytes > WRITE_BYTES_MAX;
    if (!isLarge || !calls.mayExecute || clears.length > 0 || operations.length === 0)
      return resultOf('write', await calls.run('write', call, bytes, this.#contention)).unmet;
    this.#isLarge = true;
    return calls.writeLarge({ holder: this.#contention.holder, ...call });
  }

  #reply(outcomes: readonly Outcome[]): void {
    for (const { job, view, result, error } of outcomes) {
      if (view !== undefined) this.#host.onAnswered(view);
      if (error === undefined) job.resolve(result);
      else job.reject(error);
    }
  }
}

/**
 * True if all jobs belong to the same single region, judged by their declared keys and by the rows that their closures have
 * touched.
 */
function areInOneRegion([first, ...others]: readonly Job[]): boolean {
  const regionId = first?.regionId ?? SEVERAL_REGIONS;
  return regionId !== SEVERAL_REGIONS && others.every((job) => job.regionId === regionId);
}

function storesData({ view }: Outcome): boolean {
  const changes = [...(view?.changes.byName.values() ?? [])];
  return changes.some(({ key, value }) => value !== undefined && !isOwnershipRow(key));
}

/** True if a prewrite was refused because another client has reserved one of its rows. */
function isReserved(error: unknown): boolean {
  const isConflict = error instanceof ConflictError && error.outcome === 'none';
  return isConflict && error.details['reason'] === 'write';
}

function tooManyConflicts(): NokvError {
  return new NokvError('NOKV_CONFLICT', 'Cannot write: other clients keep changing the same keys', {
    retryable: true,
    hint: 'Nothing was written: try again',
  });
}
