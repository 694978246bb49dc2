/**
 * The changes of a whole cluster, for the follow loop of the change log. The source advances in rounds: it takes a
 * timestamp, surveys the stores (ts-resolver.ts), plans what to read (round-plan.ts), and reads that (round-reader.ts).
 * See docs/internals/backups.md.
 */

import type { ClusterBackupRecord } from '../../../backup/cluster-backup.js';
import {
  BATCH_BYTES,
  type ChangeBatch,
  type ChangeSource,
  type LoggedChange,
  type LoggedTransaction,
  type LogPoint,
  type SourceIdentity,
} from '../../../backup/log/change-source.js';
import { assert } from '../../../base/assert.js';
import type { Env } from '../../../base/env.js';
import { hasCode, NokvError } from '../../../base/errors.js';
import { MIB } from '../../../base/limits.js';
import { unlessAborted } from '../../../base/time/aborted.js';
import { wallMsOf } from '../../../base/time/timestamp.js';
import { markerId } from '../../../cluster/raftstore/log-backup/log-marker.js';
import type { ChangedRow } from '../../../cluster/rpc/messages/changes.js';
import { newIdentity } from '../../../engine/files/unique-identity.js';
import type { AdminSession } from '../../../library/client/admin/admin-session.js';
import { type HistoryHold, holdHistory, readNothing } from '../../../library/client/history-hold.js';
import type { ReachedCluster } from '../../../library/client/reach-cluster.js';
import { haveReached, StoreWitness } from '../store-witness.js';
import { bytesOf, sortedRuns } from './change-sorter.js';
import {
  checkSameEra,
  decodePosition,
  encodePosition,
  type Era,
  type MarkerState,
  restoreRunning,
  unproven,
} from './era.js';
import { HeldPosition } from './held-position.js';
import { HistoryMarker } from './history-marker.js';
import type { ResolvedRange, ResolvedTs } from './resolved-ts.js';
import {
  catchUpSpan,
  type Floors,
  floorsOf,
  lateWriteLimitOf,
  planRound,
  quietFromOf,
  type RoundPlan,
} from './round-plan.js';
import { type FamilyPage, readRound, type RoundReading } from './round-reader.js';
import { TsResolver } from './ts-resolver.js';

export interface ClusterSourceParts extends ReachedCluster {
  readonly env: Env;
  /** The author of the markers that this source writes (log-marker.ts). */
  readonly author: string;
  /** It must be bound to the same cluster as `calls`. */
  readonly session: AdminSession;
  /** Throws if the target must not get the rows. A cluster may become encrypted while the follower runs. */
  readonly checkTarget: () => void;
  readonly identity: SourceIdentity;
  /** The source holds the history for a log that is at most this far behind. */
  readonly maxLagMs: number;
  /** The time of the last full backup that the cluster had noted when the follower connected. */
  readonly lastBackupMs: number;
  /** The memory for sorting the changes of a round. Default: 16 MiB. */
  readonly sortBytes?: number | undefined;
  /** Returns the wall time of the newest state that the target can restore, if there is one. */
  restorableMs?(): number | undefined;
  fullBackup(signal: AbortSignal): Promise<Pick<ClusterBackupRecord, 'timestamp' | 'users'>>;
}

/** The state of a source between `begin` or `resume` and the next error. */
interface Cursor {
  readonly era: Era;
  readonly marker: HistoryMarker;
  readonly witness: StoreWitness;
  quietFrom: number;
  /** The point after the last batch. */
  point: LogPoint;
  floors: Floors;
  /** The number of versions that the last round has read, if it left a backlog. */
  span: number | undefined;
  /** The rest of the current round. */
  batches: AsyncGenerator<ChangeBatch, void, void> | undefined;
}

/** What a point records beside its version. */
type Proofs = Pick<Cursor, 'era' | 'marker' | 'witness' | 'quietFrom'>;

/** A resolved timestamp, the version up to which it covers all writes, and the cluster time of that version. */
interface Goal {
  readonly resolved: ResolvedTs;
  readonly timestamp: number;
  readonly version: number;
  readonly timeMs: number;
}

const SORT_BYTES = 16 * MIB;
const TIMESTAMP_MS = 5_000;
/**
 * The position in an idle single region is at most this old, so that PD's safe point has not passed it when the region
 * splits.
 */
const POSITION_AGE_MS_MAX = 60_000;

export class ClusterSource implements ChangeSource {
  readonly identity: SourceIdentity;
  readonly reportsNonces = true;
  readonly #parts: ClusterSourceParts;
  readonly #resolver: TsResolver;
  #held: HeldPosition | undefined;
  #cursor: Cursor | undefined;
  /**
   * True once a store has reported that PD orders the writes. Otherwise the cluster may have one region that assigns
   * its own versions.
   */
  #usesPd = false;
  /** The latest snapshot that such a region has given out. No write that it begins later commits into that snapshot. */
  #snapshot = 0;
  /**
   * The last point that the target has, and its floors. They outlast an error, because a region's unordered interval
   * may reach back over the whole history window, and every outage of PD would log all those changes again.
   */
  #stored: Pick<Cursor, 'point' | 'floors'> | undefined;
  /** The marker of the last `begin` or `resume`. It outlasts an error, so that the follower keeps raising one row. */
  #marker: HistoryMarker | undefined;
  /** Undefined from the first round on, because the cluster may be rolled back while the follower runs. */
  #lastBackupMs: number | undefined;
  /**
   * The cluster's wall time minus the monotonic clock, as of the last round. The follower's own wall clock may be
   * wrong.
   */
  #leadMs: number | undefined;
  /** Only an administrator may read the users. Each full backup finds out whether that has changed. */
  readonly #users = { isDenied: false };
  /** The calls of `fetchLatestMs` that wait for a round. */
  readonly #latestWaiters = new Set<(latestMs: number) => void>();

  constructor(parts: ClusterSourceParts) {
    this.identity = parts.identity;
    this.#parts = parts;
    this.#lastBackupMs = parts.lastBackupMs;
    this.#resolver = new TsResolver(parts.session, parts.calls, () => this.#logLagMs());
  }

  #logLagMs(): number | undefined {
    const restorableMs = this.#parts.restorableMs?.();
    if (restorableMs === undefined || this.#leadMs === undefined) return undefined;
    const nowMs = this.#parts.env.clock.monotonicMs() + this.#leadMs;
    return Math.max(0, Math.round(nowMs - restorableMs));
  }

  async begin(signal: AbortSignal): Promise<LogPoint> {
    this.close();
    this.#snapshot = 0;
    this.#stored = undefined;
    const { env, calls } = this.#parts;
    const witness = new StoreWitness();
    const era = await this.#resolveTs({ witness }, 0, signal);
    const hold = await holdHistory(env, calls);
    const { version } = hold.at;
    this.#take(hold, checkpointOf(version, era));
    // The full backup will hold the history before the chain, so the marker must prove that history too.
    const marker = this.#newMarker(undefined, undefined);
    await unlessAborted(marker.raise(), signal);
    const proofs = { era, marker, witness, quietFrom: version };
    const point = pointAt(version, proofs);
    this.#startAt(point, proofs);
    return point;
  }

  async resume(point: LogPoint, signal: AbortSignal): Promise<void> {
    const { era, quietFrom, marker: proof } = decodePosition(point.position);
    const witness = new StoreWitness(point.stores);
    if (proof.counter === 0) throw unproven();
    const marker = this.#newMarker(this.#marker?.ownId, proof);
    if (this.#held === undefined) this.#take(await this.#holdFrom(point, signal), point.checkpointMs);
    this.#startAt(point, { era, marker, witness, quietFrom });
  }

  /** Without `ownId` the marker gets a new row. Without `proof` it starts a chain. */
  #newMarker(ownId: string | undefined, proof: MarkerState | undefined): HistoryMarker {
    const { env, author } = this.#parts;
    const id = ownId ?? markerId(newIdentity(env.random), author);
    return new HistoryMarker(this.#parts, id, proof ?? { id, counter: 0 });
  }

  mayHaveLost(createdMs: number): boolean {
    return createdMs !== this.#lastBackupMs;
  }

  /**
   * The follower's own clock may be behind the cluster's, so the first round that begins after this call gives the
   * time. That time is also above the last checkpoint, because a write that the log has missed so far gets the first
   * millisecond after it.
   */
  fetchLatestMs(signal: AbortSignal): Promise<number> {
    return new Promise((resolve) => {
      this.#latestWaiters.add(resolve);
      signal.addEventListener('abort', () => this.#latestWaiters.delete(resolve));
    });
  }

  async next(signal: AbortSignal): Promise<ChangeBatch> {
    const cursor = this.#cursor;
    assert(cursor !== undefined, 'cluster-source: begin or resume comes first');
    this.#parts.checkTarget();
    this.#lastBackupMs = undefined;
    for (;;) {
      cursor.batches ??= this.#round(cursor, signal);
      const { done, value } = await unlessAborted(cursor.batches.next(), signal);
      if (done === true) {
        cursor.batches = undefined;
      } else {
        cursor.point = value.point ?? cursor.point;
        return value;
      }
    }
  }

  stored(point: LogPoint): void {
    const { sequence, checkpointMs } = point;
    if (this.#cursor?.point.sequence === sequence) this.#stored = { point, floors: this.#cursor.floors };
    this.#held?.advance(this.#usesPd ? lateWriteLimitOf(sequence) : sequence, checkpointMs);
  }

  async fullBackup(signal: AbortSignal): Promise<void> {
    const { timestamp, users } = await this.#parts.fullBackup(signal);
    this.#users.isDenied = users === 'not-readable';
    // A backup becomes the base of the log when the position has passed it, which no write may bring about in an idle
    // region.
    this.#snapshot = Math.max(this.#snapshot, timestamp);
  }

  /** Releases the history. The caller closes the connections. */
  close(): void {
    this.#held?.release();
    this.#held = undefined;
    this.#cursor = undefined;
  }

  #take(hold: HistoryHold, checkpointMs: number): void {
    const { env, maxLagMs } = this.#parts;
    this.#held = new HeldPosition(env.clock, hold, checkpointMs, maxLagMs);
  }

  #startAt(point: LogPoint, proofs: Proofs): void {
    // The first request needs no timestamp. It reveals a recovery, after which PD may refuse to issue one above the
    // position.
    this.#usesPd = false;
    this.#marker = proofs.marker;
    const stored = this.#stored;
    const floors =
      stored !== undefined && stored.point.sequence <= point.sequence ? stored.floors : new Map<string, number>();
    this.#cursor = { ...proofs, point, floors, span: undefined, batches: undefined };
  }

  /**
   * The hold is not checked. Only a region that has changed needs the history, and the plan of the first round checks
   * that.
   */
  #holdFrom({ sequence }: LogPoint, signal: AbortSignal): Promise<HistoryHold> {
    const { env, calls } = this.#parts;
    const timestamp = calls.isSplit ? lateWriteLimitOf(sequence) : sequence;
    return unlessAborted(holdHistory(env, calls, { timestamp, isChecked: false }), signal);
  }

  /**
   * @throws (rejects) NokvError NOKV_REFUSED during a restore; the errors of `TsResolver.resolveTs` and `checkSameEra`
   */
  async #resolveTs(
    { witness, era }: Pick<Cursor, 'witness'> & { readonly era?: Era },
    timestamp: number,
    signal: AbortSignal,
    read?: readonly ResolvedRange[],
  ): Promise<ResolvedTs> {
    const resolved = await this.#resolver.resolveTs(timestamp, witness, signal, read);
    this.#usesPd ||= resolved.ranges.some(({ ownTimeMs }) => ownTimeMs === 0);
    if (resolved.isRestoring) throw restoreRunning();
    if (era !== undefined) checkSameEra(era, resolved);
    return resolved;
  }

  async #nextGoal(cursor: Cursor, signal: AbortSignal): Promise<Goal> {
    const { point } = cursor;
    const { env, calls } = this.#parts;
    if (!this.#usesPd) {
      const timestamp = this.#snapshot;
      const startMs = env.clock.monotonicMs();
      const resolved = await this.#resolveTs(cursor, timestamp, signal);
      const { maxVersion = 0, ownTimeMs = 0 } = resolved.ranges[0] ?? {};
      // The other replicas may have reported their terms earlier, so they prove the leadership only for the start of
      // the survey.
      const timeMs = ownTimeMs - Math.floor(env.clock.monotonicMs() - startMs);
      const version = Math.max(point.sequence, timestamp, maxVersion);
      if (ownTimeMs - wallMsOf(version) > POSITION_AGE_MS_MAX) {
        const present = await holdHistory(env, calls);
        present.release();
        this.#snapshot = Math.max(this.#snapshot, present.at.version);
      }
      if (!this.#usesPd) return { resolved, timestamp, version, timeMs };
    }
    const endMs = env.clock.monotonicMs() + TIMESTAMP_MS;
    const timestamp = await calls.timestamps.next(point.sequence, endMs);
    const resolved = await this.#resolveTs(cursor, timestamp, signal);
    return { resolved, timestamp, version: timestamp, timeMs: wallMsOf(timestamp) };
  }

  /** Raises the marker if the leaders report writes that it does not prove yet, and returns the goal to read. */
  async #markedGoal(cursor: Cursor, signal: AbortSignal): Promise<Goal> {
    const { era, marker, point, quietFrom } = cursor;
    const earlierWaiters = [...this.#latestWaiters];
    // A survey without a timestamp does not wait for the apply of acknowledged writes.
    if (earlierWaiters.length > 0 && !this.#usesPd) {
      await unlessAborted(readNothing(this.#parts.calls, undefined), signal);
    }
    const goal = await this.#nextGoal(cursor, signal);
    this.#held?.setTime(goal.timeMs - era.offsetMs);
    this.#leadMs = goal.timeMs - era.offsetMs - this.#parts.env.clock.monotonicMs();
    for (const resolve of earlierWaiters) {
      this.#latestWaiters.delete(resolve);
      resolve(Math.max(lastWriteMsOf(goal) - era.offsetMs, point.checkpointMs + 1));
    }
    const isProven = goal.resolved.ranges.every(
      (range) => marker.isLastWriteOf(range) || (range.maxVersion <= quietFrom && range.unordered.to <= point.sequence),
    );
    if (isProven) return goal;
    await marker.raise();
    // The write may have waited through a rollback, to a state in which the ranges are not resolved.
    const resolved = await this.#resolveTs(cursor, goal.timestamp, signal);
    return { ...goal, resolved };
  }

  /** @throws NokvError NOKV_HISTORY_GONE */
  #plan({ point, floors, quietFrom }: Cursor, goal: Goal): RoundPlan | undefined {
    try {
      return planRound(goal.resolved.ranges, point.sequence, goal.version, floors, quietFrom);
    } catch (error) {
      throw this.#held?.explain(error) ?? error;
    }
  }

  /** Yields at least one batch, and the last one has a point. */
  async *#round(cursor: Cursor, signal: AbortSignal): AsyncGenerator<ChangeBatch, void, void> {
    const { era, marker, witness, point } = cursor;
    const goal = await this.#markedGoal(cursor, signal);
    const plan = this.#plan(cursor, goal);
    if (plan === undefined) {
      yield { transactions: [], point, hasMore: true };
      return;
    }
    const backlog = plan.upTo - point.sequence;
    const isDivisible = plan.isOrdered && plan.ranges.length > 0;
    const span = isDivisible ? catchUpSpan(backlog, cursor.span) : backlog;
    const upTo = point.sequence + span;
    const reading: RoundReading = {
      ...{ session: this.#parts.session, ranges: plan.ranges, resolvedTs: goal.timestamp, upTo },
      witness,
      nonces: [],
      users: this.#users,
      resolveAgain: async () => (await this.#resolveTs(cursor, goal.timestamp, signal)).ranges,
    };
    yield* plan.isOrdered ? this.#ordered(cursor, reading) : unordered(cursor, reading);
    const nonces = await this.#markStores(cursor, goal, reading, signal);
    await marker.check(goal.resolved.ranges, plan.ranges.length > 0);
    cursor.span = span < backlog ? span : undefined;
    cursor.floors = floorsOf(goal.resolved.ranges);
    cursor.quietFrom = quietFromOf(goal.resolved.ranges, upTo);
    const end = pointAt(upTo, cursor);
    const hasMore = upTo < goal.version;
    // A single region is idle since its last version, so its checkpoint is the time of the request.
    const idleUntilMs = hasMore ? 0 : goal.timeMs - 1 - era.offsetMs;
    const checkpointMs = Math.max(point.checkpointMs, end.checkpointMs, idleUntilMs);
    yield {
      transactions: [],
      point: { ...end, checkpointMs },
      hasMore,
      nonces,
    };
  }

  /**
   * Moves the marks of a quorum of each region past the changes that a round has read. Every later quorum then includes
   * a store that either has those changes or is behind its mark. Returns the nonces of the backups whose history the
   * stores still have.
   */
  async #markStores(
    cursor: Cursor,
    { timestamp, resolved }: Goal,
    { ranges, nonces }: RoundReading,
    signal: AbortSignal,
  ): Promise<string[]> {
    const needsMarks = ranges.length > 0 && cursor.witness.text !== '';
    const { reports } = needsMarks
      ? await this.#resolveTs(cursor, timestamp, signal, resolved.ranges)
      : { reports: [] };
    const proven = nonces.filter(({ marks }) => haveReached(reports, marks));
    return [...new Set(proven.map(({ nonce }) => nonce))];
  }

  /**
   * Yields the changes with the times of their versions. A transaction may lie in several runs, so no batch has a
   * point.
   */
  async *#ordered({ era, point }: Cursor, reading: RoundReading): AsyncGenerator<ChangeBatch, void, void> {
    const { sortBytes = SORT_BYTES } = this.#parts;
    const rest = { point: undefined, hasMore: true, isInterleaved: true };
    for await (const run of sortedRuns(readOrdered(reading, point.sequence), sortBytes)) {
      let transactions: (LoggedTransaction & { readonly changes: LoggedChange[] })[] = [];
      let bytes = 0;
      for (const change of run) {
        const { version: sequence } = change;
        if (bytes >= BATCH_BYTES) {
          yield { transactions, ...rest };
          [transactions, bytes] = [[], 0];
        }
        if (transactions.at(-1)?.sequence !== sequence) {
          transactions.push({ timeMs: wallMsOf(sequence) - era.offsetMs, sequence, changes: [] });
        }
        transactions.at(-1)?.changes.push(loggedChangeOf(change.family, change, era));
        bytes += bytesOf(change);
      }
      yield { transactions, ...rest };
    }
  }
}

/** Reads an ordered round, in which no change may lie at or below the position. @throws (rejects) as `readRound` */
async function* readOrdered(reading: RoundReading, position: number): AsyncGenerator<FamilyPage, void, void> {
  let isHidden = false;
  try {
    for await (const page of readRound(reading)) {
      isHidden = page.rows.some(({ version }) => version <= position);
      if (isHidden) break;
      yield page;
    }
  } catch (cause) {
    // The read may begin below the position, where the safe point is free to pass it. The next plan decides whether
    // there is a gap.
    if (!hasCode(cause, 'NOKV_HISTORY_GONE')) throw cause;
    const message = 'Cannot read the latest changes: the safe point has advanced';
    throw new NokvError('NOKV_BUSY', message, { retryable: true, cause });
  }
  if (!isHidden) return;
  const message = 'The cluster has written below the end of the log, as after a rebuild of PD with earlier clocks';
  throw new NokvError('NOKV_HISTORY_GONE', message);
}

/** Streams all planned changes as the parts of one transaction at the end of the stretch. */
async function* unordered({ era, point }: Cursor, reading: RoundReading): AsyncGenerator<ChangeBatch, void, void> {
  const { upTo } = reading;
  const timeMs = wallMsOf(upTo) - era.offsetMs;
  const unknown = { afterMs: point.checkpointMs, beforeMs: timeMs };
  for await (const { family, rows } of readRound(reading)) {
    const changes = rows.map((row) => loggedChangeOf(family, row, era));
    const transactions = [{ timeMs, sequence: upTo, changes }];
    yield { transactions, point: undefined, hasMore: true, unknown };
  }
}

/** The cluster time of the last write up to a goal. */
const lastWriteMsOf = ({ resolved, version }: Goal): number => wallMsOf(quietFromOf(resolved.ranges, version));

/** The last millisecond whose versions are all at most `sequence`. */
const checkpointOf = (sequence: number, era: Era): number => wallMsOf(sequence + 1) - 1 - era.offsetMs;

/** The point after a version. */
function pointAt(sequence: number, { era, quietFrom, marker, witness }: Proofs): LogPoint {
  const position = encodePosition({ era, quietFrom, marker: marker.state });
  return { checkpointMs: checkpointOf(sequence, era), sequence, position, stores: witness.text };
}

function loggedChangeOf(family: number, row: ChangedRow, { offsetMs }: Era): LoggedChange {
  const { key, value } = row;
  if (value === undefined) return { type: 'del', family, key };
  const expiresAt = row.expiresAt === 0 ? 0 : Math.max(1, row.expiresAt - offsetMs);
  return { type: 'put', family, key, value, expiresAt };
}
