/**
 * Percolator's two-phase commit, for a write that spans several regions. All regions must commit or none, although the
 * coordinator is the client, which may die at any step. The decision is therefore stored in one place, the commit
 * record of a *primary key*, and every lock names that key. One attempt goes through these states:
 *
 *   +-------------+    +----------+    +------------+    +-------------+  commit record   +-----------+
 *   | 1. prewrite |--->| 2. get   |--->| 3. check   |--->| 4. commit   |----------------->| committed |
 *   |             |    | commitTs |    | the reads  |    | the primary |                  +-----------+
 *   +-------------+    +----------+    +------------+    +-------------+  no response     +-----------+
 *          |                |                |                  |    +------------------->| in doubt  |
 *          v                v                v                  v rollback record         +-----------+
 *   rolled back, primary key first; a new attempt may follow with a new startTs
 *
 * 1. All regions with writes check their part and lock its rows, in parallel.
 * 2. The client gets a commitTs from PD that is greater than every version in those regions.
 * 3. The rows that were read but not written must be unchanged at commitTs, and cleared ranges must have no new rows.
 * 4. The client commits the primary key. The commit record that its region writes is the commit point.
 * 5. The client commits the secondary locks in the background.
 *
 * The protocol is correct for these reasons:
 *
 * - The commit record is written only once, by one Raft entry, and holds either commitTs or a rollback. Secondary locks
 *   follow only that record, both here and in lock-resolver.ts, so all regions reach the same decision.
 * - All locks exist before commitTs is issued. A reader at or above commitTs therefore meets either the new row or its
 *   lock, and never sees only a part of the transaction.
 * - Heartbeats keep the locks from expiring. If the client dies, they expire, and any call that meets one resolves it:
 *   it commits the lock if the record says so, and otherwise records a rollback, which makes a late commit fail.
 * - Once a commit request may have reached the primary's region, this client rolls nothing back unless that region
 *   reports a rollback. If it gets no response, the caller gets an error with the outcome `unknown`.
 *
 * If a first attempt has nothing to validate and is not near its deadline, the primary's store gets the commitTs when
 * it receives the commit, which saves a round trip. That store records a rollback if PD does not answer.
 *
 * A new attempt follows after a slow PD or expired locks. After a lock or a reservation, the caller first waits for its
 * grant (contended-writes.ts). An attempt is also rolled back if its TTLs have started too long before step 4
 * (evaluation-time.ts).
 */

import { assert, checksInvariants } from '../../../base/assert.js';
import { compareArrays } from '../../../base/bytes/bytes.js';
import type { Env } from '../../../base/env.js';
import { ConflictError, NokvError, TimeoutError } from '../../../base/errors.js';
import { containsKey } from '../../../base/key-range.js';
import { rowName } from '../../../base/rows/row-name.js';
import type { Result } from '../../../cluster/rpc/messages/calls.js';
import type { RowOperation, Unchanged } from '../../../cluster/rpc/messages/kv.js';
import type { RowKey, TransactionId } from '../../../cluster/rpc/messages/txn.js';
import type { CallContext, ContextEnv } from '../routing/call-context.js';
import { type EvaluationTime, STALE_TIME } from '../routing/evaluation-time.js';
import { type Decision, lockOf, type LockResolver, resolveRegion, type SendTxnStep } from '../routing/lock-resolver.js';
import { contendedKey } from './contended-writes.js';
import type { Write, WritePart } from './split-write.js';

/** Each request gets a step of the call's context, which records whether that request is in doubt. */
export interface TwoPhaseHost {
  readonly env: ContextEnv & Pick<Env, 'failpoints'>;
  readonly locks: LockResolver;
  readonly sendTxnStep: SendTxnStep;
  /**
   * Commits the primary key. @throws (rejects) an error with outcome `unknown` if any attempt may have reached the
   * region
   */
  commitPrimary(transaction: TransactionId, commit: CommitStep, context: CallContext): Promise<Decision>;
  timestamp(above: number, endMs: number): Promise<number>;
  /** Prewrites the part of one region. @throws (rejects) NokvError NOKV_KEY_LOCKED; the errors of `CallQueue.run` */
  prewrite(
    transaction: TransactionId,
    part: WritePart,
    write: Pick<Write, 'startTs' | 'holder'>,
    context: CallContext,
  ): Promise<PrewriteResponse>;
  /** Returns the index of the first read that has changed, or -1. @throws (rejects) the errors of `prewrite` */
  validate(
    part: WritePart,
    reads: readonly Unchanged[],
    startTs: number,
    commitTs: number,
    context: CallContext,
  ): Promise<number>;
}

/** The fields of the `ResolveCall` that commits the primary key. */
export interface CommitStep {
  readonly step: 'commit' | 'commit-above';
  readonly commitTs: number;
}

export type PrewriteResponse = Extract<Result, { readonly kind: 'prewrite' }>;

/** The interval between heartbeats. Without one, a lock expires after 5 s. */
const HEARTBEAT_MS = 2_000;
/**
 * Locks block readers, so they are released if PD gives no commitTs within this time. The next attempt waits for its
 * startTs without holding locks, and then allows twice the time, so that a commit also succeeds when PD is merely slow.
 */
const COMMIT_TS_MS = 1_000;
/** The requests that release an attempt's locks get at least this much time, even after the deadline of the call. */
const CLEANUP_MS = 1_000;

/**
 * The result of one attempt. With `retryAfter`, the attempt will never commit because of that error, but another one
 * may.
 */
export type Attempt = { readonly unmet: number } | { readonly retryAfter: Error };

const STALE_START = new Error('the TTLs would have started too long before the commit');

export interface TwoPhaseOptions {
  /** Present if the write may have relative TTLs. */
  readonly evaluation?: EvaluationTime | undefined;
  /**
   * True if those TTLs are in the puts, and so count from startTs. Otherwise the caller has turned them into expiry
   * times.
   */
  readonly hasTtl?: boolean;
}

/**
 * Commits a write across regions. Returns -1 if it has committed, and otherwise the index of the first condition or
 * read that does not hold. `startTs` is an unused timestamp that no other client has, or 0 to request a new one.
 * @throws (rejects) an error that has a `contendedKey`; ConflictError if a region refuses
 * the snapshot of the reads; STALE_TIME; TimeoutError, whose outcome may be `unknown`
 */
export async function twoPhaseCommit(
  host: TwoPhaseHost,
  write: Write,
  parts: readonly WritePart[],
  context: CallContext,
  startTs: number,
  { evaluation, hasTtl = false }: TwoPhaseOptions = {},
): Promise<number> {
  const { primary, locking } = choosePrimary(parts);
  // The steps that run in the background must not see a timeout that starts again later.
  const commit = context.step('commit');
  let commitsAbove = !needsValidation(write);
  const findStaleness = (): Error | undefined => {
    // A write that could commit now must not run out of time instead.
    if (evaluation?.takeRepeat(context.deadlineMs - CLEANUP_MS) !== true) return undefined;
    return hasTtl ? STALE_START : STALE_TIME;
  };
  return commitWithRetries(host, commit, startTs, (start, commitTsMs, sinceMs) => {
    if (hasTtl) evaluation?.begin(sinceMs);
    const plan = { write, parts, locking, commitTsMs, waitsForGrant: true, commitsAbove, findStaleness };
    // The primary's store may be the only one that cannot reach PD, so a later attempt gets its commitTs through any
    // node.
    commitsAbove = false;
    return new Commit(host, { startTs: start, primary }, plan, () => commit.step());
  });
}

/**
 * Runs the attempts that `begin` creates until one has a result. No attempt starts after the deadline. `sinceMs` is the
 * monotonic time before the attempt's startTs was requested. See `twoPhaseCommit`.
 */
export async function commitWithRetries(
  host: TwoPhaseHost,
  context: CallContext,
  startTs: number,
  begin: (startTs: number, commitTsMs: number, sinceMs: number) => Commit,
): Promise<number> {
  let commitTsMs = COMMIT_TS_MS;
  for (let start = startTs; ; start = 0) {
    const sinceMs = host.env.clock.monotonicMs();
    const attempt = await begin(start || (await host.timestamp(0, context.deadlineMs)), commitTsMs, sinceMs).run();
    if ('unmet' in attempt) return attempt.unmet;
    const { retryAfter } = attempt;
    if (retryAfter === STALE_TIME) throw retryAfter;
    if (retryAfter instanceof TimeoutError) commitTsMs *= 2;
    if (lockOf(retryAfter) === undefined) await context.wait(retryAfter);
    else await host.locks.beforeRetry(retryAfter, context);
  }
}

/** Returns a test for the reads whose rows the write does not lock. */
function isUnlockedIn({ operations }: Write): (read: Unchanged) => boolean {
  const written = new Set(operations.map(({ family, key }) => rowName(family, key)));
  return ({ family, rows }) => !('key' in rows && written.has(rowName(family, rows.key)));
}

function needsValidation(write: Write): boolean {
  const { unchanged = [], clears = [] } = write;
  return clears.length > 0 || (unchanged.length > 0 && unchanged.some(isUnlockedIn(write)));
}

const SHORT_KEY_BYTES = 64;

/** Chooses the primary key. Also returns the parts that need a prewrite, starting with the part of the primary key. */
function choosePrimary(parts: readonly WritePart[]): { primary: RowKey; locking: WritePart[] } {
  const first = primaryOf(parts.flatMap((part) => part.operations));
  const home = parts.find((part) => first !== undefined && part.operations.includes(first));
  assert(first !== undefined && home !== undefined, 'two-phase: something is written');
  const others = parts.filter((part) => part !== home && isLocking(part));
  return { primary: { family: first.family, key: first.key }, locking: [home, ...others] };
}

/** Returns the first operation whose key is fit to be the primary key. */
export function primaryOf(operations: readonly RowOperation[]): RowOperation | undefined {
  // Every lock repeats the primary key, so a long one could make the prewrite too large for a log entry.
  const shortest = operations.reduce((least, { key }) => Math.min(least, key.length), Infinity);
  const lengthMax = Math.max(shortest, SHORT_KEY_BYTES);
  return operations.find(({ key }) => key.length <= lengthMax);
}

export interface CommitPlan {
  readonly write: Write;
  readonly parts: readonly WritePart[];
  /** The parts that need a prewrite, starting with the part of the primary key. The other parts contain only reads. */
  readonly locking: readonly WritePart[];
  /** How long the attempt waits for its commitTs. */
  readonly commitTsMs: number;
  /**
   * If true, a lock ends the commit, as a reservation always does, and the caller waits for its grant. Otherwise it
   * backs off.
   */
  readonly waitsForGrant?: boolean;
  /** If true, the primary's store gets the commitTs. */
  readonly commitsAbove?: boolean;
  /** Called just before the commit point. If it returns an error, the attempt is rolled back for that reason. */
  readonly findStaleness?: () => Error | undefined;
}

/** One attempt to commit, with its own startTs. large-commit.ts overrides the protected steps. */
export class Commit {
  readonly #host: TwoPhaseHost;
  readonly #id: TransactionId;
  readonly #plan: CommitPlan;
  /** Returns the context of the next request. */
  readonly #nextStep: () => CallContext;
  /** The parts that may hold locks. Only a refusal of every request that was sent proves that a part holds none. */
  readonly #locked = new Set<WritePart>();
  /** The context of the primary key's commit, from its start until the client has learned the decision. */
  #undecided: CallContext | undefined = undefined;
  #isOver = false;

  constructor(host: TwoPhaseHost, id: TransactionId, plan: CommitPlan, nextStep: () => CallContext) {
    this.#host = host;
    this.#id = id;
    this.#plan = plan;
    this.#nextStep = nextStep;
  }

  get #endMs(): number {
    return this.#nextStep().deadlineMs;
  }

  async run(): Promise<Attempt> {
    this.#scheduleHeartbeat();
    try {
      const prepared = await this.#prepare();
      if (!('step' in prepared)) return await this.#abort(prepared);
      const retryAfter = this.#plan.findStaleness?.();
      return await (retryAfter === undefined ? this.#commit(prepared) : this.#abort({ retryAfter }));
    } catch (error) {
      if (error instanceof NokvError && error.outcome === 'unknown') throw error;
      if (this.#canRetryAfter(error)) return await this.#abort({ retryAfter: error });
      void this.#rollBack();
      throw error;
    } finally {
      this.#isOver = true;
    }
  }

  /**
   * True if a new attempt may succeed. After a region has rejected startTs as too old, a blind write can retry with a
   * new startTs. A write that depends on reads must read again, which only its caller can do.
   */
  #canRetryAfter(error: unknown): error is Error {
    const { startTs, unchanged = [] } = this.#plan.write;
    const isBlind = startTs === undefined && unchanged.length === 0;
    if (lockOf(error) !== undefined) return this.#plan.waitsForGrant !== true;
    return error instanceof ConflictError && isBlind && contendedKey(error) === undefined;
  }

  /** Runs all steps before the commit point. Returns the step that commits, or the reason why the attempt ends here. */
  async #prepare(): Promise<CommitStep | Attempt> {
    const { failpoints } = this.#host.env;
    failpoints?.hit('before-prewrite', this.#id.primary.key);
    const versions = await this.prewriteAll();
    if ('unmet' in versions) return versions;
    failpoints?.hit('after-prewrite', this.#id.primary.key);
    const highest = versions.reduce((a, b) => Math.max(a, b), 0);
    const patienceMs = this.#host.env.clock.monotonicMs() + this.#plan.commitTsMs;
    // If the deadline could pass while the store waits for PD, an outage of PD would make the outcome unknown.
    if (this.#plan.commitsAbove === true && patienceMs <= this.#endMs) {
      return { step: 'commit-above', commitTs: highest };
    }
    let commitTs: number;
    try {
      commitTs = await this.#host.timestamp(highest, Math.min(this.#endMs, patienceMs));
    } catch (error) {
      if (error instanceof TimeoutError) return { retryAfter: error };
      throw error;
    }
    if (checksInvariants(this.#host.env)) {
      assert(commitTs > highest, 'two-phase: commitTs is above the versions of all prewrites');
    }
    const unmet = await this.validateAll(commitTs);
    if (unmet >= 0) return { unmet };
    if (await this.#areClearsComplete(versions, commitTs)) return { step: 'commit', commitTs };
    return { retryAfter: new Error('another write inserted a row into a range that is cleared') };
  }

  /**
   * Locks all written rows. Returns the version of each prewrite, or the index of a condition or read that does not
   * hold.
   */
  protected async prewriteAll(): Promise<number[] | { readonly unmet: number }> {
    const { locking } = this.#plan;
    // All prewrites must finish before a failure is handled, because a rollback must not overtake a prewrite.
    const ends = await Promise.allSettled(locking.map((part) => this.prewrite(part)));
    const versions: number[] = [];
    for (const [i, end] of ends.entries()) {
      if (end.status === 'rejected') throw end.reason;
      const { unmet, version } = end.value;
      if (unmet >= 0) return { unmet: (locking[i] as WritePart).indexes[unmet] as number };
      versions.push(version);
    }
    return versions;
  }

  /**
   * A clear has locked the rows that its range had at the version of the prewrite. This checks that none was added up
   * to commitTs.
   */
  async #areClearsComplete(versions: readonly number[], commitTs: number): Promise<boolean> {
    const { write, locking } = this.#plan;
    if ((write.clears ?? []).length === 0) return true;
    const checks = locking.map(async (part, i) => {
      const since = versions[i] as number;
      const reads = part.clears.map(({ family, ...rows }) => ({
        family,
        rows,
        since,
        expiresAt: 0,
      }));
      return reads.length === 0 || (await this.changed(part, reads, commitTs)) === undefined;
    });
    return (await Promise.all(checks)).every(Boolean);
  }

  /**
   * Prewrites one region. With `waitsForGrant`, it waits for no lock, because its caller queues instead. Otherwise it
   * waits only for the locks of younger transactions, which prevents deadlocks.
   * @throws (rejects) NokvError NOKV_KEY_LOCKED for a lock for which it does not wait
   */
  protected async prewrite(part: WritePart): Promise<PrewriteResponse> {
    const [host, context] = [this.#host, this.#nextStep()];
    // A leader locks a cleared range before the prewrite is replicated, so that lock can outlast a refusal.
    if (part.clears.length > 0) this.#locked.add(part);
    for (let isFirst = true; ; isFirst = false) {
      try {
        const response = await host.prewrite(this.#id, part, this.#plan.write, context);
        if (response.unmet < 0 || context.isInDoubt) this.#locked.add(part);
        return response;
      } catch (error) {
        if (context.isInDoubt) this.#locked.add(part);
        const lock = lockOf(error);
        if (lock === undefined) throw error;
        if (this.#plan.waitsForGrant === true) await host.locks.resolveOrThrow(error, isFirst, context);
        else if (await host.locks.resolve(lock, context)) context.mustHaveTime(error as Error);
        else if (lock.transaction.startTs < this.#id.startTs) throw error;
        else await context.wait(error as Error);
      }
    }
  }

  /**
   * Checks that the rows that were read but not locked are unchanged at commitTs. Returns the index of a changed read,
   * or -1.
   */
  protected async validateAll(commitTs: number): Promise<number> {
    const isUnlocked = isUnlockedIn(this.#plan.write);
    const checks = this.#plan.parts.map(async (part) => {
      const reads = part.unchanged.filter(isUnlocked);
      const changed = reads.length === 0 ? undefined : await this.changed(part, reads, commitTs);
      if (changed === undefined) return -1;
      return part.indexes[part.conditions.length + part.unchanged.indexOf(changed)] as number;
    });
    return (await Promise.all(checks)).find((place) => place >= 0) ?? -1;
  }

  /**
   * Returns a read of this part that has changed, or undefined. A row that another open transaction has locked counts
   * as changed, because waiting for that transaction could deadlock.
   */
  protected async changed(
    part: WritePart,
    reads: readonly Unchanged[],
    commitTs: number,
  ): Promise<Unchanged | undefined> {
    const [host, context] = [this.#host, this.#nextStep()];
    for (;;) {
      try {
        return reads[await host.validate(part, reads, this.#id.startTs, commitTs, context)];
      } catch (error) {
        const lock = lockOf(error);
        if (lock === undefined) throw error;
        if (!(await host.locks.resolve(lock, context))) {
          return reads.find((read) => covers(read, lock)) ?? reads[0];
        }
        context.mustHaveTime(error as Error);
      }
    }
  }

  async #commit(commit: CommitStep): Promise<Attempt> {
    const { failpoints } = this.#host.env;
    failpoints?.hit('before-commit', this.#id.primary.key);
    this.#undecided = this.#nextStep();
    const decision = await this.#host.commitPrimary(this.#id, commit, this.#undecided);
    this.#undecided = undefined;
    failpoints?.hit('after-commit', this.#id.primary.key);
    await this.resolveLocks(decision);
    if (decision.state === 'committed') return { unmet: -1 };
    return {
      retryAfter: new Error('the transaction was rolled back, because its locks had expired or PD did not answer'),
    };
  }

  /**
   * Rolls the attempt back. Only a retry waits for the rollback, because it would otherwise meet this attempt's locks.
   * It does not wait if the rollback could outlast the deadline.
   */
  async #abort(attempt: Attempt): Promise<Attempt> {
    const rollingBack = this.#rollBack();
    const hasTime = this.#endMs >= this.#host.env.clock.monotonicMs() + CLEANUP_MS;
    if ('retryAfter' in attempt && hasTime) await rollingBack;
    return attempt;
  }

  /**
   * Records the rollback at the primary key, and then releases the other locks. It never rejects, because readers
   * resolve any locks that are left.
   */
  async #rollBack(): Promise<void> {
    if (checksInvariants(this.#host.env)) {
      assert(this.#undecided?.isInDoubt !== true, 'two-phase: no rollback of a commit in doubt');
    }
    if (this.#locked.size === 0) return;
    const step = {
      transaction: this.#id,
      step: 'roll-back',
      commitTs: 0,
      isExpired: false,
    } as const;
    const settling = this.#host.sendTxnStep(this.#id.primary.key, step, this.#cleanupStep());
    const decision = await settling.catch(() => undefined);
    if (decision !== undefined) await this.resolveLocks(decision);
  }

  /**
   * Applies the decision that the primary's region has recorded to the remaining locks. It waits only for those in that
   * region, and never rejects.
   */
  protected async resolveLocks(decision: Decision): Promise<void> {
    for (const part of this.#plan.locking.slice(1)) {
      if (this.#locked.has(part)) void this.resolveRegion(keyIn(part), decision);
    }
    if (decision.hasMore === true) await this.resolveRegion(this.#id.primary.key, decision);
  }

  /**
   * Resolves the locks in the region of a key. It ignores failures, because readers and the lock janitor resolve what
   * is left.
   */
  protected resolveRegion(key: Uint8Array, decision: Decision): Promise<void> {
    const { sendTxnStep } = this.#host;
    const resolving = resolveRegion(sendTxnStep, this.#id, decision, key, () => this.#cleanupStep());
    return resolving.catch(() => undefined);
  }

  #cleanupStep(): CallContext {
    const context = this.#nextStep();
    if (context.leftMs < CLEANUP_MS) context.restartTimeout(CLEANUP_MS);
    return context;
  }

  #scheduleHeartbeat(): void {
    this.#host.env.clock.setTimer(HEARTBEAT_MS, () => {
      if (this.#isOver) return;
      const call = {
        transaction: this.#id,
        step: 'extend',
        commitTs: 0,
        isExpired: false,
      } as const;
      this.#host.sendTxnStep(this.#id.primary.key, call, this.#nextStep()).catch(() => undefined);
      this.#scheduleHeartbeat();
    });
  }
}

const isLocking = ({ operations, conditions, clears }: WritePart): boolean =>
  operations.length + conditions.length + clears.length > 0;

function covers({ rows }: Unchanged, { key }: { readonly key: Uint8Array }): boolean {
  return 'key' in rows ? compareArrays(rows.key, key) === 0 : containsKey(rows, key);
}

/** Returns any key in the region of a part, by which a request is routed to that region. */
const keyIn = ({ operations, conditions, route }: WritePart): Uint8Array =>
  operations[0]?.key ?? conditions[0]?.key ?? route.start ?? Uint8Array.of(0);
