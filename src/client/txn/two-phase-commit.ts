/**
 * Percolator's two-phase commit, for a write to several regions. The client prewrites all regions in parallel, takes a commitTs,
 * validates the read set, and commits the primary key. The commit record beside the primary key decides the transaction.
 *
 * Secondary locks follow only that record, here and in lock-resolver.ts. Once a commit request may have reached the primary's region,
 * this client rolls nothing back unless the region reports a rollback.
 */
import { assert } from '../../base/assert.js';
import { compareArrays } from '../../base/bytes.js';
import { ConflictError, NokvError, TimeoutError } from '../../base/errors.js';
import { holdsKey } from '../../raftstore/region/contains.js';
import type { Result, RowKey, TransactionId, Unchanged } from '../../rpc/messages/calls.js';
import { type Decision, lockOf, type LockResolver, type Settle } from './lock-resolver.js';
import { type RetryEnv, RetryPause } from '../routing/retry-pause.js';
import type { Write, WritePart } from './split-write.js';

export interface TwoPhaseHost {
  readonly env: RetryEnv;
  readonly locks: LockResolver;
  readonly settle: Settle;
  /** True if every store locks the ranges that a prewrite clears. Without those locks, inserts would starve a validated clear. */
  hasRangeLocks(): boolean;
  /** Commits the primary key. @throws (rejects) with outcome `unknown` if any attempt may have reached the region */
  commitPrimary(transaction: TransactionId, commitTs: number, endMs: number): Promise<Decision>;
  timestamp(above: number, endMs: number): Promise<number>;
  /** Prewrites one region. @throws (rejects) as a call of a client; NokvError NOKV_KEY_LOCKED */
  lock(transaction: TransactionId, part: WritePart, readTs: number, endMs: number): Promise<Locked>;
  /** Returns the position of the first read that has changed, or -1. @throws (rejects) as `lock` */
  validate(
    part: WritePart,
    reads: readonly Unchanged[],
    startTs: number,
    commitTs: number,
    endMs: number,
  ): Promise<number>;
}

type Locked = Extract<Result, { readonly kind: 'lock' }>;

/** The interval of heartbeats; a lock is overdue after 5 s. */
const HEARTBEAT_MS = 2_000;
/**
 * Locks block readers, so they are released if PD gives no commitTs within this time. The next attempt waits for PD without locks, and
 * then allows twice the time, so that a commit also succeeds when PD is only slow.
 */
const COMMIT_TS_MS = 1_000;
/** The locks of a finished attempt are released for at least this long, also after the deadline of the call. */
const CLEANUP_MS = 1_000;

/** The result of one attempt. `retryAfter`: the attempt will never commit because of this error, but another one may. */
type Attempt = { readonly unmet: number } | { readonly retryAfter: Error };

/**
 * Returns the position of the first condition or read that does not hold, or -1 if the write is committed. `startTs`: an unused
 * timestamp that no other client has, or 0 to take a new one.
 * @throws (rejects) ConflictError if a region refuses the snapshot of the reads; TimeoutError, whose outcome may be `unknown`
 */
export async function commitAcross(
  host: TwoPhaseHost,
  write: Write,
  parts: readonly WritePart[],
  endMs: number,
  startTs: number,
): Promise<number> {
  const pause = new RetryPause(host.env, 'commit', endMs);
  const { primary, locking } = choosePrimary(parts);
  let commitTsMs = COMMIT_TS_MS;
  for (let start = startTs; ; start = 0) {
    const id = { start: start || (await host.timestamp(0, endMs)), primary };
    const attempt = await new Commit(host, id, { write, parts, locking, commitTsMs }, endMs).run();
    if ('unmet' in attempt) return attempt.unmet;
    const { retryAfter } = attempt;
    if (retryAfter instanceof TimeoutError) commitTsMs *= 2;
    if (lockOf(retryAfter) === undefined) await pause.wait(retryAfter);
    else await host.locks.beforeRetry(retryAfter, pause, endMs);
  }
}

const SHORT_KEY_BYTES = 64;

/** Returns the parts that are prewritten, beginning with that of the primary key. */
function choosePrimary(parts: readonly WritePart[]): { primary: RowKey; locking: WritePart[] } {
  const operations = parts.flatMap((part) => part.operations);
  // During an upgrade a region may refuse to store a record under the empty key, and could then decide nothing.
  const candidates = operations.filter(({ key }) => key.length > 0);
  // Every lock repeats the primary key, so a long one could make the prewrite too large for a log entry.
  const shortest = candidates.reduce((least, { key }) => Math.min(least, key.length), Infinity);
  const lengthMax = Math.max(shortest, SHORT_KEY_BYTES);
  const first = candidates.find(({ key }) => key.length <= lengthMax) ?? operations[0];
  const home = parts.find((part) => first !== undefined && part.operations.includes(first));
  assert(first !== undefined && home !== undefined, 'two-phase: something is written');
  const others = parts.filter((part) => part !== home && isLocking(part));
  return { primary: { family: first.family, key: first.key }, locking: [home, ...others] };
}

interface CommitPlan {
  readonly write: Write;
  readonly parts: readonly WritePart[];
  /** The parts that are prewritten, beginning with that of the primary key. The others hold only reads. */
  readonly locking: readonly WritePart[];
  /** How long the attempt waits for its commitTs. */
  readonly commitTsMs: number;
}

/** One attempt, with one startTs. */
class Commit {
  readonly #host: TwoPhaseHost;
  readonly #id: TransactionId;
  readonly #plan: CommitPlan;
  readonly #endMs: number;
  #isOver: boolean;

  constructor(host: TwoPhaseHost, id: TransactionId, plan: CommitPlan, endMs: number) {
    this.#host = host;
    this.#id = id;
    this.#plan = plan;
    this.#endMs = endMs;
    this.#isOver = false;
  }

  async run(): Promise<Attempt> {
    this.#scheduleHeartbeat();
    try {
      const prepared = await this.#prepare();
      if (typeof prepared === 'number') return await this.#commit(prepared);
      return await this.#abort(prepared);
    } catch (error) {
      if (error instanceof NokvError && error.outcome === 'unknown') throw error;
      if (this.#canRetryAfter(error)) return await this.#abort({ retryAfter: error });
      void this.#rollBack();
      throw error;
    } finally {
      this.#isOver = true;
    }
  }

  /** A region that refuses startTs accepts a later one. A write that depends on reads has to read again, which only its caller can do. */
  #canRetryAfter(error: unknown): error is Error {
    const { start, unchanged = [] } = this.#plan.write;
    const isBlind = start === undefined && unchanged.length === 0;
    return lockOf(error) !== undefined || (error instanceof ConflictError && isBlind);
  }

  /** Everything before the commit point. Returns the commitTs, or why the attempt ends here. */
  async #prepare(): Promise<number | Attempt> {
    const { locking } = this.#plan;
    // A rollback must not overtake a prewrite, so all of them end first.
    const ends = await Promise.allSettled(locking.map((part) => this.#prewrite(part)));
    const versions: number[] = [];
    for (const [i, end] of ends.entries()) {
      if (end.status === 'rejected') throw end.reason;
      const { unmet, version } = end.value;
      if (unmet >= 0) return { unmet: (locking[i] as WritePart).places[unmet] as number };
      versions.push(version);
    }
    const highest = versions.reduce((a, b) => Math.max(a, b), 0);
    const patienceMs = this.#host.env.clock.monotonicMs() + this.#plan.commitTsMs;
    let commitTs: number;
    try {
      commitTs = await this.#host.timestamp(highest, Math.min(this.#endMs, patienceMs));
    } catch (error) {
      if (error instanceof TimeoutError) return { retryAfter: error };
      throw error;
    }
    const unmet = await this.#validate(commitTs);
    if (unmet >= 0) return { unmet };
    if (await this.#areClearsComplete(versions, commitTs)) return commitTs;
    return { retryAfter: new Error('another write inserted a row into a range that is cleared') };
  }

  /** A clear has locked the rows that its range had at the version of the prewrite. No row may have been added up to commitTs. */
  async #areClearsComplete(versions: readonly number[], commitTs: number): Promise<boolean> {
    const { write, locking } = this.#plan;
    if ((write.clears ?? []).length === 0 || !this.#host.hasRangeLocks()) return true;
    const checks = locking.map(async (part, i) => {
      const since = versions[i] as number;
      const reads = part.clears.map(({ family, ...rows }) => ({
        family,
        rows,
        since,
        expiresAt: 0,
      }));
      return reads.length === 0 || (await this.#changed(part, reads, commitTs)) === undefined;
    });
    return (await Promise.all(checks)).every(Boolean);
  }

  /** Waits only for younger transactions, so that no two wait for each other. @throws NokvError NOKV_KEY_LOCKED for an older one */
  async #prewrite(part: WritePart): Promise<Locked> {
    const [host, endMs] = [this.#host, this.#endMs];
    const pause = new RetryPause(host.env, 'commit', endMs);
    for (;;) {
      try {
        return await host.lock(this.#id, part, this.#plan.write.start ?? 0, endMs);
      } catch (error) {
        const lock = lockOf(error);
        if (lock === undefined) throw error;
        if (await host.locks.resolve(lock, endMs)) pause.mustHaveTime(error as Error);
        else if (lock.transaction.start < this.#id.start) throw error;
        else await pause.wait(error as Error);
      }
    }
  }

  /** Rows that were read and are not locked must be unchanged at commitTs. Returns the position of one that has changed, or -1. */
  async #validate(commitTs: number): Promise<number> {
    const written = new Set(this.#plan.write.operations.map(nameOf));
    const isWritten = ({ family, rows }: Unchanged): boolean =>
      'key' in rows && written.has(nameOf({ family, key: rows.key }));
    const checks = this.#plan.parts.map(async (part) => {
      const reads = part.unchanged.filter((read) => !isWritten(read));
      const changed = reads.length === 0 ? undefined : await this.#changed(part, reads, commitTs);
      if (changed === undefined) return -1;
      return part.places[part.conditions.length + part.unchanged.indexOf(changed)] as number;
    });
    return (await Promise.all(checks)).find((place) => place >= 0) ?? -1;
  }

  /** A read that another open transaction has locked counts as changed: waiting for that transaction could deadlock. */
  async #changed(
    part: WritePart,
    reads: readonly Unchanged[],
    commitTs: number,
  ): Promise<Unchanged | undefined> {
    const [host, endMs] = [this.#host, this.#endMs];
    const pause = new RetryPause(host.env, 'commit', endMs);
    for (;;) {
      try {
        return reads[await host.validate(part, reads, this.#id.start, commitTs, endMs)];
      } catch (error) {
        const lock = lockOf(error);
        if (lock === undefined) throw error;
        if (!(await host.locks.resolve(lock, endMs))) {
          return reads.find((read) => covers(read, lock)) ?? reads[0];
        }
        pause.mustHaveTime(error as Error);
      }
    }
  }

  async #commit(commitTs: number): Promise<Attempt> {
    const decision = await this.#host.commitPrimary(this.#id, commitTs, this.#endMs);
    this.#resolveSecondaries(decision);
    if (decision.state === 'committed') return { unmet: -1 };
    return { retryAfter: new Error('another client rolled the transaction back as overdue') };
  }

  /** Only a retry waits for the rollback, because it would meet the locks of this attempt. It does not wait beyond the deadline. */
  async #abort(attempt: Attempt): Promise<Attempt> {
    const rollingBack = this.#rollBack();
    const hasTime = this.#cleanupEndMs === this.#endMs;
    if ('retryAfter' in attempt && hasTime) await rollingBack;
    return attempt;
  }

  /** Records the rollback at the primary key, and then releases the other locks. Never rejects: readers resolve the locks that are left. */
  async #rollBack(): Promise<void> {
    const step = {
      transaction: this.#id,
      step: 'roll-back',
      version: 0,
      isOverdue: false,
    } as const;
    const settling = this.#host.settle(this.#id.primary.key, step, this.#cleanupEndMs);
    const decision = await settling.catch(() => undefined);
    if (decision !== undefined) this.#resolveSecondaries(decision);
  }

  /** Passes on the decision that the primary's region has recorded. The caller does not wait. */
  #resolveSecondaries({ state, version }: Decision): void {
    assert(state !== 'open', 'two-phase: secondaries follow a recorded decision');
    const step = state === 'committed' ? 'commit' : 'roll-back';
    const call = { transaction: this.#id, step, version, isOverdue: false } as const;
    for (const part of this.#plan.locking.slice(1)) {
      this.#host.settle(keyIn(part), call, this.#cleanupEndMs).catch(() => undefined);
    }
  }

  get #cleanupEndMs(): number {
    return Math.max(this.#endMs, this.#host.env.clock.monotonicMs() + CLEANUP_MS);
  }

  #scheduleHeartbeat(): void {
    this.#host.env.clock.setTimer(HEARTBEAT_MS, () => {
      if (this.#isOver) return;
      const call = { transaction: this.#id, step: 'extend', version: 0, isOverdue: false } as const;
      this.#host.settle(this.#id.primary.key, call, this.#endMs).catch(() => undefined);
      this.#scheduleHeartbeat();
    });
  }
}

const isLocking = ({ operations, conditions, clears }: WritePart): boolean =>
  operations.length + conditions.length + clears.length > 0;

const nameOf = ({ family, key }: RowKey): string =>
  `${family} ${Buffer.from(key).toString('latin1')}`;

function covers({ rows }: Unchanged, { key }: { readonly key: Uint8Array }): boolean {
  return 'key' in rows ? compareArrays(rows.key, key) === 0 : holdsKey(rows, key);
}

/** Some key in the region of a part. */
const keyIn = ({ operations, conditions, route }: WritePart): Uint8Array =>
  operations[0]?.key ?? conditions[0]?.key ?? route.start ?? Uint8Array.of(0);
