/**
 * Computes the replies and changes of a batch at one snapshot. It is the function of the batch's transaction
 * (batch.ts).
 *
 * A closure is synchronous and cannot wait for a row, so the decision grows in rounds. In each round, the closures run
 * in order until one misses a row. The missing rows are fetched, and the next round continues with that closure. Three
 * rules keep the rounds few:
 *
 * - The closures after the one that has missed run too, only to collect the rows that they need. A pipeline thus shares
 *   its fetches.
 * - A closure that has missed several times continues past missing rows, and so reveals the keys that it derives from a
 *   list.
 * - A closure whose next row depends on the last one gets the neighbours of that row too (read-ahead.ts).
 *
 * The decision ends before a job that turns out to be slow, so that the job can get a batch of its own. It also ends
 * when one round has held the thread for a time slice, so that the times of many jobs do not add up.
 */

import { CHANGED, type Snapshot, type Stamp } from '../../backend.js';
import { OVERSIZED } from '../../oversized.js';
import { Postponed } from '../../postponed.js';
import { MatchBudget, withMatchBudget } from '../../protocol/glob-pattern.js';
import { databaseOf, hasDatabase } from '../../rows/row-keys.js';
import { SLICE_MS, withinSlice } from '../../time-slice.js';
import type { BatchHost } from './batch-host.js';
import { Changes } from './changes.js';
import { rowKeyIn } from './cluster-reader.js';
import { ClusterBackendSnapshot } from './cluster-snapshot.js';
import { ClusterView, Dependencies } from './cluster-view.js';
import { checkWrite } from './command-limits.js';
import { ReadAhead } from './read-ahead.js';
import { type Job, SEVERAL_REGIONS } from './request.js';
import { Overrun } from './shared-thread.js';
import { MISSING, type SnapshotReads, type Wants } from './snapshot-reads.js';

/** The limits on the changes of a batch. A single command may exceed them. */
const BATCH_BYTES = 4 * 1024 * 1024;
const BATCH_CHANGES = 10_000;
/** The look-ahead stops when this many consecutive closures have requested no new row. */
const LOOK_AHEAD_IDLE_MAX = 16;
/** A batch fetches at most this many rows ahead, so that they count little against the read limit of another job. */
const LOOK_AHEAD_ROWS_MAX = 100_000;
/** A closure that has missed rows this often may continue past missing rows (see `ViewParts.guesses`). */
const MISSES_BEFORE_GUESSING = 3;
/** A run may guess this many rows, or four times as many as are fetched. The runs thus grow geometrically. */
const GUESSES_MAX = 65_536;
/** A job that needs more rows or more fetches than this is slow. */
const SLOW_ROWS = 10_000;
const SLOW_MISSES = 16;
/**
 * A job fails when this many of its runs have reached the time limit, so that a single stall of the machine cannot fail
 * it.
 */
const OVERRUNS_MAX = 3;

export interface Outcome {
  readonly job: Job;
  readonly view: ClusterView | undefined;
  readonly result: unknown;
  readonly error: unknown;
}

export class Decision {
  /** The outcomes of the leading jobs, which are decided. */
  readonly outcomes: Outcome[] = [];
  readonly changes = new Changes();
  readonly dependencies = new Dependencies();
  /** The index of the first outcome whose reply must wait for the write. */
  firstWaiting = 0;
  /** The replies of the decided jobs may hold this much memory besides the fetched rows. */
  #assembledBytes = 0;
  readonly reads: SnapshotReads;
  readonly #host: BatchHost;
  readonly #jobs: readonly Job[];
  /** How often the next undecided job has missed a row. */
  #misses = 0;
  readonly #ahead: ReadAhead;
  /** The last run, if it has continued past missing rows. */
  #guessed: ClusterView | undefined = undefined;
  /** The look-ahead stops before this index, whose job needs too many rows to fetch them ahead of its turn. */
  #lookAheadEnd: number;
  /** The rows that the next undecided job has asked for. */
  #wantedRows = 0;
  /** The slowness for which this batch has only one job, if any. */
  readonly #slowness: Job['slowness'];

  constructor(host: BatchHost, jobs: readonly Job[], reads: SnapshotReads) {
    this.#slowness = jobs.length === 1 ? jobs[0]?.slowness : undefined;
    this.reads = reads;
    this.#host = host;
    this.#jobs = jobs;
    this.#ahead = new ReadAhead(host, reads);
    this.#lookAheadEnd = jobs.length;
  }

  /** Fetches what a round has missed. See `ClusterReader.fetch`. */
  async fetch(wants: Wants, needed: number): Promise<void> {
    if (this.#guessed !== undefined) await this.#ahead.fetchAfter(this.#guessed);
    this.#guessed = undefined;
    await this.#host.reader.fetch(wants, this.reads, needed);
  }

  /**
   * Runs one round. Returns true if all jobs that fit into one write are decided, which are none if the first job is
   * oversized. Returns false if `wants` lists missing data, or if the first job is postponed.
   */
  advance(wants: Wants): boolean {
    const { outcomes } = this;
    const { clock } = this.#host;
    const endMs = clock.monotonicMs() + SLICE_MS;
    const decided = outcomes.length;
    for (let job = this.#jobs[outcomes.length]; job !== undefined; job = this.#jobs[outcomes.length]) {
      // A flush gets a write of its own. It may take several steps (large-flush.ts), whose failure must not affect
      // other jobs.
      if (this.changes.cleared !== 0) return true;
      if (outcomes.length > 0 && this.reads.bytes > this.#host.reader.batchBytes) return true;
      if (outcomes.length > decided && clock.monotonicMs() > endMs) return true;
      if (this.#mustLeave(job)) return true;
      const isGuessing = this.#misses >= MISSES_BEFORE_GUESSING;
      const guessesMax = Math.max(GUESSES_MAX, 4 * this.reads.rows.size);
      const outcome = this.#run(job, wants, isGuessing ? Math.min(guessesMax, 4 ** this.#misses) : 0);
      if (job.isOversized) return true;
      if (this.#isSlow(job, outcome, wants)) this.#markSlow(job);
      if (this.#mustLeave(job)) return true;
      if (job.postponed !== undefined) return outcomes.length > 0;
      if (outcome === undefined) {
        const { rows, bytes, error } = this.#host.readLimits;
        if (this.reads.rows.size + wants.keys.size > rows || this.reads.bytes > bytes) {
          // Only the first job fails here. A later one is tried again as the first job of another batch.
          if (outcomes.length === 0) this.#add({ job, view: undefined, result: undefined, error });
          wants.keys.clear();
          return true;
        }
        this.#misses++;
        this.#lookAhead(wants);
        return false;
      }
      if (outcomes.length > 0 && !this.#hasRoomFor(outcome)) return true;
      this.#add(outcome);
    }
    return true;
  }

  #mustLeave({ slowness, isOversized }: Job): boolean {
    return isOversized || slowness !== this.#slowness;
  }

  /**
   * Judges the next undecided job after one of its runs. `wants` has only what that run and the decided jobs have asked
   * for.
   */
  #isSlow(job: Job, outcome: Outcome | undefined, wants: Wants): boolean {
    if (job.postponed !== undefined) return true;
    if (outcome !== undefined) {
      const { view } = outcome;
      if (view === undefined || view.changes.isEmpty) return false;
      // A read deletes the expired hash fields that it meets. The other reads of its group must not share the failures
      // of that write.
      if (job.isDivisible) return true;
      return view.changes.bytes > BATCH_BYTES || rowsOf(view) > 2 * BATCH_CHANGES;
    }
    this.#wantedRows += wants.keys.size;
    for (const { keys } of wants.listings) this.#wantedRows += keys.length;
    const hasReadMuch = this.#wantedRows > SLOW_ROWS || this.reads.bytes > this.#host.reader.batchBytes;
    return hasReadMuch || this.#misses >= SLOW_MISSES || wants.counts.size > 0;
  }

  #markSlow(job: Job): void {
    if (job.isDivisible) job.isOversized = true;
    else if (this.#jobs.length > 1) job.slowness ??= 'other';
  }

  /**
   * Implements `View.snapshot`. The changes of other jobs would be missing from the snapshot, so the job has to run
   * alone.
   */
  #snapshotFor(job: Job, wants: Wants): Snapshot {
    const { at, nowMs } = this.reads;
    if (this.#slowness === 'large read' && at !== undefined) return new ClusterBackendSnapshot(this.#host, at, nowMs);
    job.slowness = 'large read';
    wants.hasTime = true;
    throw MISSING;
  }

  #hasRoomFor({ view }: Outcome): boolean {
    if (view === undefined) return true;
    if (view.changes.cleared !== 0) return false;
    if (this.#assembledBytes > this.#host.reader.batchBytes) return false;
    const rows = rowsOf(this) + rowsOf(view);
    return this.changes.bytes + view.changes.bytes <= BATCH_BYTES && rows <= 2 * BATCH_CHANGES;
  }

  #add(outcome: Outcome): void {
    const { job, view } = outcome;
    this.#assembledBytes += view?.assembledBytes ?? 0;
    const isWaiting =
      this.firstWaiting < this.outcomes.length || job.watched !== undefined || view?.changes.isEmpty === false;
    if (!isWaiting) {
      this.firstWaiting++;
    } else if (view !== undefined) {
      this.dependencies.add(view.dependencies);
      this.changes.add(view.changes);
    }
    this.outcomes.push(outcome);
    this.#misses = 0;
    this.#ahead.stalls = 0;
    this.#wantedRows = 0;
  }

  #lookAhead(wants: Wants): void {
    // In the first round no row has been fetched, so each closure stops at its first key and running all of them is
    // cheap.
    const idleMax = this.reads.rows.size === 0 ? Infinity : LOOK_AHEAD_IDLE_MAX;
    const roomForRows = LOOK_AHEAD_ROWS_MAX - this.reads.rows.size;
    const { clock } = this.#host;
    const endMs = clock.monotonicMs() + SLICE_MS;
    let idle = 0;
    for (let i = this.outcomes.length + 1; i < this.#lookAheadEnd && idle < idleMax; i++) {
      const wanted = wants.keys.size;
      const job = this.#jobs[i] as Job;
      const counted = wants.counts.size;
      // In the first round, a run would only miss the declared keys.
      if (job.readsKeys && idleMax === Infinity) wants.add(job.keys);
      else this.#run(job, wants, 0);
      if (wants.keys.size > wanted + SLOW_ROWS || wants.counts.size > counted) this.#markSlow(job);
      if (job.slowness !== undefined || wants.keys.size > Math.max(wanted, roomForRows)) {
        for (const db of [...wants.counts].slice(counted)) wants.counts.delete(db);
        for (const name of [...wants.keys.keys()].slice(wanted)) wants.keys.delete(name);
        this.#lookAheadEnd = i;
        return;
      }
      if (job.postponed !== undefined || job.isOversized || clock.monotonicMs() > endMs) return;
      idle = wants.keys.size > wanted ? 0 : idle + 1;
    }
  }

  /** Runs a job's closure once. Returns undefined if the closure has missed something, or is postponed or oversized. */
  #run(job: Job, wants: Wants, guesses: number): Outcome | undefined {
    if (job.postponed !== undefined || job.isOversized) return undefined;
    const { reads, changes: before } = this;
    if (job.watched !== undefined && hasTouched(before, job.watched)) {
      return { job, view: undefined, result: CHANGED, error: undefined };
    }
    let draws = 0;
    const random = (): number => (job.drawn[draws++] ??= this.#host.random.u32() / 2 ** 32);
    const { cursors, writeLimits } = this.#host;
    const stepsMax = job.move === undefined ? undefined : this.#host.largeRows;
    const snapshot = (): Snapshot => this.#snapshotFor(job, wants);
    const view = new ClusterView({
      reads,
      wants,
      before,
      cursors,
      random,
      snapshot,
      guesses,
      writeLimits,
      stepsMax,
    });
    try {
      const result = this.#runLimited(job, view);
      checkWrite(view.changes, view.dependencies.rows, writeLimits);
      if (!view.hasMissed) return { job, view, result, error: undefined };
    } catch (error) {
      // A failed command changes nothing. Its read set is kept, because the error may depend on what it has read.
      view.changes.discard();
      if (error === OVERSIZED) job.isOversized = true;
      else if (error instanceof Postponed) job.postponed = error;
      else if (error !== MISSING && !view.hasMissed) return { job, view, result: undefined, error };
    } finally {
      if (this.#leavesRegion(job, view)) job.regionId = SEVERAL_REGIONS;
    }
    if (job.isOversized) return undefined;
    reads.absorbDeclared();
    if (guesses > 0) this.#guessed = view;
    view.fetchLater(job.keys);
    return undefined;
  }

  /**
   * A job that computes for long moves to a worker thread. Otherwise a slow pattern stops it, and so does the limit of
   * a shared thread.
   */
  #runLimited(job: Job, view: ClusterView): unknown {
    const { clock, thread } = this.#host;
    const run = (): unknown => job.closure(view);
    if (job.move !== undefined) return withinSlice(clock, SLICE_MS, OVERSIZED, run);
    try {
      return withMatchBudget(new MatchBudget(), () => (thread ? thread.run(run) : run()));
    } catch (error) {
      if (!(error instanceof Overrun)) throw error;
      throw ++job.overruns < OVERRUNS_MAX ? error : error.verdict;
    }
  }

  /**
   * True if a run has touched another region than the job's. The rows of a collection and the keys of a script need not
   * lie in the region of the declared keys.
   */
  #leavesRegion({ regionId }: Job, { wanted, changes, dependencies }: ClusterView): boolean {
    const { calls } = this.#host;
    if (!calls.isSplit || regionId === SEVERAL_REGIONS) return false;
    if (changes.cleared !== 0 || dependencies.keySets !== undefined) return true;
    const isOutside = (key: Uint8Array): boolean => calls.regionOf(rowKeyIn(key)) !== regionId;
    for (const { key } of changes.byName.values()) if (isOutside(key)) return true;
    return wanted.some(isOutside);
  }
}

function rowsOf({ changes, dependencies }: ClusterView | Decision): number {
  return changes.byName.size + dependencies.rows.size;
}

function hasTouched(changes: Changes, watched: ReadonlyMap<string, Stamp>): boolean {
  if (changes.isEmpty) return false;
  for (const name of watched.keys()) {
    if (changes.byName.has(name)) return true;
    if (hasDatabase(changes.cleared, databaseOf(Buffer.from(name, 'latin1')))) return true;
  }
  return false;
}
