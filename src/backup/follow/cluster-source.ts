/**
 * The changes of a whole cluster, for the follow loop of the change log. The source advances in rounds: it takes a timestamp, surveys the
 * stores (surveyor.ts), plans what to read (round-plan.ts), and reads that (round-reader.ts). See docs/internals/cluster-follower.md.
 */
import { unlessAborted } from '../../base/aborted.js';
import { assert } from '../../base/assert.js';
import type { Env } from '../../base/env.js';
import { MIB } from '../../base/limits.js';
import type { AdminSession } from '../../client/admin/admin-session.js';
import { type HistoryHold, holdHistory } from '../../client/history-hold.js';
import type { ClusterCalls } from '../../client/routing/cluster-calls.js';
import {
  BATCH_BYTES,
  type ChangeBatch,
  type ChangeSource,
  type LoggedChange,
  type LoggedTransaction,
  type LogPoint,
  type SourceIdentity,
} from '../../engine/backup/log/change-source.js';
import { wallMsOf } from '../../raftstore/region/timestamp.js';
import type { ChangedRow } from '../../rpc/messages/changes.js';
import { bytesOf, sortedRuns } from './change-sorter.js';
import { checkSameEra, decodeEra, encodeEra, type Era, restoreRunning } from './era.js';
import { HeldPosition } from './held-position.js';
import { catchUpSpan, type Floors, floorsOf, lateWriteLimitOf, planRound } from './round-plan.js';
import { readRound, type RoundReading } from './round-reader.js';
import type { Survey } from './survey-answers.js';
import { Surveyor } from './surveyor.js';

export interface ClusterSourceParts {
  readonly env: Env;
  readonly calls: ClusterCalls;
  /** It must be bound to the same cluster as `calls`. */
  readonly session: AdminSession;
  readonly identity: SourceIdentity;
  /** The source holds the history for a log that is at most this far behind, and reports a gap beyond that. */
  readonly maxLagMs: number;
  /** The memory for sorting the changes of a round. Default: 16 MiB. */
  readonly sortBytes?: number | undefined;
  fullBackup(signal: AbortSignal): Promise<{ readonly timestamp: number }>;
}

/** The state of a source between `begin` or `resume` and the next error. */
interface Cursor {
  readonly era: Era;
  /** The point after the last batch. */
  point: LogPoint;
  floors: Floors;
  /** The number of versions that the last round has read, if it left a backlog. */
  span: number | undefined;
  /** The rest of the current round. */
  batches: AsyncGenerator<ChangeBatch, void, void> | undefined;
}

/** A survey, the version up to which it shows all writes, and the cluster time of that moment. */
interface Goal {
  readonly survey: Survey;
  readonly timestamp: number;
  readonly version: number;
  readonly timeMs: number;
}

const SORT_BYTES = 16 * MIB;
const TIMESTAMP_MS = 5_000;
/** The position in an idle single region is at most this old, so that PD's safe point has not passed it when the region splits. */
const POSITION_AGE_MS_MAX = 60_000;

export class ClusterSource implements ChangeSource {
  readonly identity: SourceIdentity;
  readonly #parts: ClusterSourceParts;
  readonly #surveyor: Surveyor;
  #held: HeldPosition | undefined;
  #cursor: Cursor | undefined;
  /** True once a survey has shown that PD orders the writes. Otherwise the cluster may have one region that assigns its own versions. */
  #usesPd = false;
  /** The latest snapshot that such a region has given out. No write that it begins later commits into that snapshot. */
  #snapshot = 0;
  /**
   * The last point that the target has, and its floors. They outlast an error, because a region's unordered interval may reach back
   * over the whole history window, and every outage of PD would log all those changes again.
   */
  #stored: Pick<Cursor, 'point' | 'floors'> | undefined;

  constructor(parts: ClusterSourceParts) {
    this.identity = parts.identity;
    this.#parts = parts;
    this.#surveyor = new Surveyor(parts.session, parts.calls);
  }

  async begin(signal: AbortSignal): Promise<LogPoint> {
    this.close();
    this.#snapshot = 0;
    this.#stored = undefined;
    const { env, calls } = this.#parts;
    const era = await this.#survey(0, signal);
    const hold = await holdHistory(env, calls);
    const point = pointAt(hold.at.version, era);
    this.#take(hold, point);
    this.#startAt(point, era);
    return point;
  }

  async resume(point: LogPoint, signal: AbortSignal): Promise<void> {
    const era = decodeEra(point.position);
    this.#held?.check();
    if (this.#held === undefined) this.#take(await this.#holdFrom(point, signal), point);
    this.#startAt(point, era);
  }

  async next(signal: AbortSignal): Promise<ChangeBatch> {
    const cursor = this.#cursor;
    assert(cursor !== undefined, 'cluster-source: begin or resume comes first');
    for (;;) {
      this.#held?.check();
      cursor.batches ??= this.#round(cursor, signal);
      const { done, value } = await unlessAborted(cursor.batches.next(), signal);
      if (done === true) cursor.batches = undefined;
      else {
        cursor.point = value.point ?? cursor.point;
        return value;
      }
    }
  }

  stored(point: LogPoint): void {
    const { sequence, checkpointMs } = point;
    if (this.#cursor?.point.sequence === sequence)
      this.#stored = { point, floors: this.#cursor.floors };
    this.#held?.advance(this.#usesPd ? lateWriteLimitOf(sequence) : sequence, checkpointMs);
  }

  async fullBackup(signal: AbortSignal): Promise<void> {
    const { timestamp } = await this.#parts.fullBackup(signal);
    // A backup becomes the base of the log when the position has passed it, which no write may bring about in an idle region.
    this.#snapshot = Math.max(this.#snapshot, timestamp);
  }

  /** Releases the history. The caller closes the connections. */
  close(): void {
    this.#held?.release();
    this.#held = undefined;
    this.#cursor = undefined;
  }

  #take(hold: HistoryHold, { checkpointMs }: LogPoint): void {
    const { env, maxLagMs } = this.#parts;
    this.#held = new HeldPosition(env.clock, hold, checkpointMs, maxLagMs);
  }

  #startAt(point: LogPoint, era: Era): void {
    // The first survey needs no timestamp. It reveals a recovery, after which PD may refuse to issue one above the position.
    this.#usesPd = false;
    const stored = this.#stored;
    const floors =
      stored !== undefined && stored.point.sequence <= point.sequence
        ? stored.floors
        : new Map<string, number>();
    this.#cursor = { era, point, floors, span: undefined, batches: undefined };
  }

  /** The hold is not checked. Only a region that has changed needs the history, and the plan of the first round checks that. */
  #holdFrom({ sequence }: LogPoint, signal: AbortSignal): Promise<HistoryHold> {
    const { env, calls } = this.#parts;
    const timestamp = calls.isSplit ? lateWriteLimitOf(sequence) : sequence;
    return unlessAborted(holdHistory(env, calls, { timestamp, isChecked: false }), signal);
  }

  /** @throws (rejects) NokvError NOKV_REFUSED during a restore; the errors of the survey */
  async #survey(timestamp: number, signal: AbortSignal): Promise<Survey> {
    const survey = await this.#surveyor.survey(timestamp, signal);
    this.#usesPd ||= survey.ranges.some(({ ownTimeMs }) => ownTimeMs === 0);
    if (survey.isRestoring) throw restoreRunning();
    return survey;
  }

  async #nextGoal({ era, point }: Cursor, signal: AbortSignal): Promise<Goal> {
    const { env, calls } = this.#parts;
    if (!this.#usesPd) {
      const timestamp = this.#snapshot;
      const survey = await this.#survey(timestamp, signal);
      checkSameEra(era, survey);
      const { maxVersion = 0, ownTimeMs = 0 } = survey.ranges[0] ?? {};
      const version = Math.max(point.sequence, timestamp, maxVersion);
      if (ownTimeMs - wallMsOf(version) > POSITION_AGE_MS_MAX) {
        const present = await holdHistory(env, calls);
        present.release();
        this.#snapshot = Math.max(this.#snapshot, present.at.version);
      }
      if (!this.#usesPd) return { survey, timestamp, version, timeMs: ownTimeMs };
    }
    const endMs = env.clock.monotonicMs() + TIMESTAMP_MS;
    const timestamp = await calls.timestamps.next(point.sequence, endMs);
    const survey = await this.#survey(timestamp, signal);
    checkSameEra(era, survey);
    return { survey, timestamp, version: timestamp, timeMs: wallMsOf(timestamp) };
  }

  /** Yields at least one batch, and the last one has a point. */
  async *#round(cursor: Cursor, signal: AbortSignal): AsyncGenerator<ChangeBatch, void, void> {
    const { era, point, floors } = cursor;
    const goal = await this.#nextGoal(cursor, signal);
    this.#held?.setTime(goal.timeMs - era.offsetMs);
    this.#held?.check();
    const plan = planRound(goal.survey.ranges, point.sequence, goal.version, floors);
    if (plan === undefined) {
      yield { transactions: [], point, hasMore: true };
      return;
    }
    const backlog = plan.upTo - point.sequence;
    const isDivisible = plan.isOrdered && plan.ranges.length > 0;
    const span = isDivisible ? catchUpSpan(backlog, cursor.span) : backlog;
    const upTo = point.sequence + span;
    const reading = {
      ...{ session: this.#parts.session, ranges: plan.ranges, surveyed: goal.timestamp, upTo },
      surveyAgain: async () => {
        const survey = await this.#survey(goal.timestamp, signal);
        checkSameEra(era, survey);
        return survey.ranges;
      },
    };
    yield* plan.isOrdered ? this.#ordered(era, reading) : unordered(cursor, reading);
    cursor.span = span < backlog ? span : undefined;
    cursor.floors = floorsOf(goal.survey.ranges);
    const end = pointAt(upTo, era);
    const hasMore = upTo < goal.version;
    // A single region is idle since its last version, so its checkpoint is the time of the survey.
    const checkpointMs = Math.max(end.checkpointMs, hasMore ? 0 : goal.timeMs - 1 - era.offsetMs);
    yield { transactions: [], point: { ...end, checkpointMs }, hasMore };
  }

  /** Yields the changes with the times of their versions. A transaction may lie in several runs, so no batch has a point. */
  async *#ordered(era: Era, reading: RoundReading): AsyncGenerator<ChangeBatch, void, void> {
    const { sortBytes = SORT_BYTES } = this.#parts;
    const rest = { point: undefined, hasMore: true, isInterleaved: true };
    for await (const run of sortedRuns(readRound(reading), sortBytes)) {
      let transactions: (LoggedTransaction & { readonly changes: LoggedChange[] })[] = [];
      let bytes = 0;
      for (const change of run) {
        const { version: sequence } = change;
        if (bytes >= BATCH_BYTES) {
          yield { transactions, ...rest };
          [transactions, bytes] = [[], 0];
        }
        if (transactions.at(-1)?.sequence !== sequence)
          transactions.push({ timeMs: wallMsOf(sequence) - era.offsetMs, sequence, changes: [] });
        transactions.at(-1)?.changes.push(loggedChangeOf(change.family, change, era));
        bytes += bytesOf(change);
      }
      yield { transactions, ...rest };
    }
  }
}

/** Streams all planned changes as the parts of one transaction at the end of the stretch. */
async function* unordered(
  { era, point }: Cursor,
  reading: RoundReading,
): AsyncGenerator<ChangeBatch, void, void> {
  const { upTo } = reading;
  const timeMs = wallMsOf(upTo) - era.offsetMs;
  const unknown = { afterMs: point.checkpointMs, beforeMs: timeMs };
  for await (const { family, rows } of readRound(reading)) {
    const changes = rows.map((row) => loggedChangeOf(family, row, era));
    const transactions = [{ timeMs, sequence: upTo, changes }];
    yield { transactions, point: undefined, hasMore: true, unknown };
  }
}

/** The point after a version. Its checkpoint is the last millisecond whose versions all lie before the point. */
function pointAt(sequence: number, era: Era): LogPoint {
  const checkpointMs = wallMsOf(sequence + 1) - 1 - era.offsetMs;
  return { checkpointMs, sequence, position: encodeEra(era) };
}

function loggedChangeOf(family: number, row: ChangedRow, { offsetMs }: Era): LoggedChange {
  const { key, value } = row;
  if (value === undefined) return { type: 'del', family, key };
  const expiresAt = row.expiresAt === 0 ? 0 : Math.max(1, row.expiresAt - offsetMs);
  return { type: 'put', family, key, value, expiresAt };
}
