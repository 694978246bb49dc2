/**
 * A batch of commands: their bodies run one after another on rows of one moment, until nothing is missing; then one write commits
 * all changes, on condition that nobody has written meanwhile what they depend on. If somebody has, all runs again.
 *
 * A batch runs again only when its write is known to have had no effect. An error with the outcome `unknown` goes to its jobs.
 */
import type { Clock } from '../../../base/env.js';
import { NokvError } from '../../../base/errors.js';
import { resultOf } from '../../../client/routing/cluster-calls.js';
import { CHANGED } from '../../backend.js';
import { isTooMuchToClear } from './clear-steps.js';
import { type CommonMoments, isOtherMoment, NoCommonMoment } from './shared-snapshots.js';
import type { ClusterView } from './cluster-view.js';
import { Decision, type DecisionHost, type Outcome } from './decision.js';
import { type Job, SEVERAL_REGIONS } from './request.js';
import { flushInSteps } from './large-flush.js';
import { Wants } from './snapshot-reads.js';
import { type BatchWrite, bytesOf, writeOf } from './batch-write.js';

/** Then a batch writes what is decided so far: the longer it reads, the more likely is a conflict. */
const ROUNDS_MAX = 32;
/** Between two attempts at most. */
const BACKOFF_MS_MAX = 50;
/** Others may write the same keys all the time. */
const CONFLICTS_MS_MAX = 10_000;

export interface BatchHost extends DecisionHost {
  readonly clock: Clock;
  readonly moments: CommonMoments;
  /** A job is answered; the view has counted its lookups. */
  onAnswered(view: ClusterView): void;
  /** The last write has failed, or not. */
  onWritten(hasFailed: boolean): void;
}

export class Batch {
  readonly #host: BatchHost;
  readonly #onMoment: () => void;
  #jobs: readonly Job[];
  /** Those that did not fit. */
  #left: readonly Job[];
  /** Keys that were wanted before: they are read at once when all runs again. */
  readonly #known: Map<string, Uint8Array>;
  /** Monotonic milliseconds after which it is given up. */
  #endMs: number;
  /** It reads in several regions. */
  #isWide: boolean;
  /** The control plane is away, and these jobs need it. */
  isStranded: boolean;

  /** `onMoment` is called when the moment of its reads is known: what comes later may be written. */
  constructor(host: BatchHost, jobs: readonly Job[], onMoment = (): void => undefined) {
    this.#host = host;
    this.#onMoment = onMoment;
    this.#jobs = jobs;
    this.#left = [];
    this.#known = new Map();
    this.#endMs = host.clock.monotonicMs() + CONFLICTS_MS_MAX;
    this.#isWide = false;
    this.isStranded = false;
  }

  /** Answers the first jobs, at least one unless `isStranded`; returns the others. Never rejects. */
  async run(): Promise<readonly Job[]> {
    const { clock, reader } = this.#host;
    reader.batches++;
    try {
      for (let attempt = 0; this.#jobs.length > 0; attempt++) {
        if (clock.monotonicMs() > this.#endMs) throw tooManyConflicts();
        if (attempt > 1) await this.#backOff(attempt);
        await this.#attempt();
      }
    } catch (error) {
      if (error instanceof NoCommonMoment) {
        this.isStranded = true;
        return [...this.#jobs, ...this.#left];
      }
      for (const job of this.#jobs) job.reject(error);
    } finally {
      reader.batches--;
    }
    return this.#left;
  }

  async #attempt(): Promise<void> {
    try {
      const decision = await this.#decide();
      this.#left = [...this.#jobs.slice(decision.outcomes.length), ...this.#left];
      this.#jobs = this.#jobs.slice(0, decision.outcomes.length);
      await this.#commit(decision);
    } catch (error) {
      if (!isOtherMoment(error)) throw error;
      // The moment was one of a single region, or is given up.
      this.#isWide = true;
    }
  }

  #backOff(attempt: number): Promise<void> {
    const longest = Math.min(BACKOFF_MS_MAX, 2 ** attempt);
    return this.#host.clock.sleep((longest * this.#host.random.u32()) / 2 ** 32);
  }

  /** Runs the bodies until nothing is missing. */
  async #decide(): Promise<Decision> {
    const { reader, calls } = this.#host;
    const reads = reader.begin(this.#onMoment);
    const isWide = calls.isSplit && (this.#isWide || !areTogether(this.#jobs));
    const at = isWide ? await this.#host.moments.next() : undefined;
    const fetch = (wants: Wants, needed: number): Promise<void> => {
      // Who only writes has no moment before that: nobody may come behind it yet.
      if (at !== undefined && reads.at === undefined) reads.begin(at, at.timeMs);
      return reader.fetch(wants, reads, needed);
    };
    if (this.#known.size > 0) {
      const wants = new Wants();
      for (const [name, key] of this.#known) wants.keys.set(name, key);
      await fetch(wants, Infinity);
    }
    let decision = new Decision(this.#host, this.#jobs, reads);
    for (let round = 0; ; round++) {
      const wants = new Wants();
      const isDone = decision.advance(wants);
      for (const [name, key] of wants.keys) this.#known.set(name, key);
      if (!isWide && calls.isSplit && !areTogether(this.#jobs)) return this.#decide();
      if (isDone || (round >= ROUNDS_MAX && decision.outcomes.length > 0)) return decision;
      if (this.#jobs[0]?.postponed !== undefined) return this.#decideAfterPause(this.#jobs[0]);
      const needed = (this.#jobs[0] as Job).keys.length;
      // The time was an estimate so far: all bodies are to see the same one.
      if (reads.at === undefined) decision = new Decision(this.#host, this.#jobs, reads);
      await fetch(wants, Math.max(1, needed));
    }
  }

  async #decideAfterPause(job: Job): Promise<Decision> {
    await job.postponed?.wait();
    job.postponed = undefined;
    const decision = await this.#decide();
    // That took as long as the script runs, and was no conflict.
    this.#endMs = this.#host.clock.monotonicMs() + CONFLICTS_MS_MAX;
    return decision;
  }

  async #commit(decision: Decision): Promise<void> {
    const { outcomes, changes, reads, firstWaiting } = decision;
    // Who has read, before anything was changed, waits for nothing.
    this.#answer(outcomes.slice(0, firstWaiting));
    const waiting = outcomes.slice(firstWaiting);
    this.#jobs = waiting.map(({ job }) => job);
    if (waiting.length === 0) return;
    const watches = waiting.filter(
      ({ job, result }) => job.watched !== undefined && result !== CHANGED,
    );
    if (changes.isEmpty && watches.length === 0) {
      this.#answer(waiting);
      this.#jobs = [];
      return;
    }
    const write = writeOf(
      decision,
      reads,
      watches.map(({ job }) => job),
    );
    const unmet = await this.#write(write, changes.cleared);
    if (unmet < 0) {
      this.#answer(waiting);
      this.#jobs = [];
      return;
    }
    const watcher = write.watchers[unmet];
    if (watcher === undefined) return;
    watcher.resolve(CHANGED);
    this.#jobs = this.#jobs.filter((job) => job !== watcher);
  }

  /** Returns -1 when the write is committed, or the position of the first row that has changed; then the write had no effect. */
  async #write({ call }: BatchWrite, cleared: number): Promise<number> {
    const { calls, onWritten } = this.#host;
    try {
      const unmet = await calls.run('write', call, bytesOf(call)).then(
        (result) => resultOf('write', result).unmet,
        (error: unknown) => {
          if (!isTooMuchToClear(error)) throw error;
          return flushInSteps(this.#host, call, cleared);
        },
      );
      onWritten(false);
      return unmet;
    } catch (error) {
      onWritten(true);
      throw error;
    }
  }

  #answer(outcomes: readonly Outcome[]): void {
    for (const { job, view, result, error } of outcomes) {
      if (view !== undefined) this.#host.onAnswered(view);
      if (error === undefined) job.resolve(result);
      else job.reject(error);
    }
  }
}

/** In one region, as far as they have named their keys. */
function areTogether([first, ...others]: readonly Job[]): boolean {
  const regionId = first?.regionId ?? SEVERAL_REGIONS;
  return regionId !== SEVERAL_REGIONS && others.every((job) => job.regionId === regionId);
}

function tooManyConflicts(): NokvError {
  return new NokvError('NOKV_CONFLICT', 'Cannot write: others write the same keys all the time', {
    retryable: true,
    hint: 'Nothing was written: try again',
  });
}
