/**
 * A hold keeps one snapshot of a whole cluster readable for any length of time, such as that of a backup. The client
 * renews it every ten seconds, and the stores forget it about two minutes after the last renewal, so a client that dies
 * keeps no history for long.
 *
 * A cluster with several regions takes its safe point from PD, so a renewal is a request for a timestamp that names the
 * snapshot as its oldest read. It wakes no region. A single region sets its own safe point, so a renewal is a read of
 * no keys at the snapshot, which the leader remembers (raftstore/txn/held-history.ts) and also reports to PD, in case
 * the region splits.
 *
 * A hold can lapse if its renewals do not arrive. That is safe: a region refuses every read below its safe point, and
 * the error satisfies `isHistoryGone`.
 */

import type { Env, Timer } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { lastTimestampOf, wallMsOf } from '../../base/time/timestamp.js';
import { defaultHistoryMs, HISTORY_MS } from '../../cluster/rpc/messages/history-window.js';
import type { GetResult, ReadSnapshot } from '../../cluster/rpc/messages/kv.js';
import { checkNotBeforeMigration } from '../../cluster/rpc/messages/restore-state.js';
import { FAMILY_DEFAULT } from '../../engine/key.js';
import { type ClusterCalls, isSnapshotUnavailable, resultOf } from './cluster-calls.js';
import { CallContext } from './routing/call-context.js';
import { ALL_KEYS } from './routing/pd-snapshots.js';

/**
 * The snapshot to hold. Without either field it is the present, and contains every write that has been acknowledged.
 */
export interface HoldOptions {
  /** A past wall time in milliseconds. */
  readonly asOf?: number | undefined;
  /** A timestamp that the cluster has given out earlier. */
  readonly timestamp?: number | undefined;
  /**
   * With false, the hold is also taken if the first region refuses the snapshot, or is one of several and does not
   * answer. That suits a holder that reads only the changes after the snapshot, or only other regions, or one region at
   * a time.
   */
  readonly isChecked?: boolean | undefined;
}

type HoldEnv = Pick<Env, 'clock' | 'simulation'>;

const RENEW_MS = 10_000;
/** The simulator shortens the history, and the interval of renewals with it, down to this one. */
const RENEW_MS_MIN = 100;
/** The call as errors name it. */
const NAME = 'take a snapshot';

/** True if a region has refused a read because it cannot serve the snapshot. Repeating the read does not help. */
export function isHistoryGone(error: unknown): boolean {
  if (isSnapshotUnavailable(error)) return true;
  return error instanceof NokvError && ['NOKV_CHANGED', 'NOKV_HISTORY_GONE'].includes(error.code);
}

/**
 * Takes a snapshot that is valid for all keys, and holds it until `release` is called or the client is closed.
 * @throws (rejects) an error that satisfies `isHistoryGone` for a time that is too old; NokvError NOKV_INVALID for a
 * time in the future; TimeoutError if PD or the first region does not answer; ClosedError
 */
export async function holdHistory(env: HoldEnv, calls: ClusterCalls, options: HoldOptions = {}): Promise<HistoryHold> {
  const { asOf = 0, isChecked } = options;
  const { bans } = calls;
  // The first region would convert a wall time, but it may be down, or refuse a time that the holder's regions serve.
  const isOwnTime = asOf > 0 && isChecked === false && calls.isSplit;
  const given = isOwnTime ? undefined : await snapshotOf(env, calls, options);
  // Only the node's clock is needed, so the request asks for no regions.
  const near = { keys: [], count: 0 };
  const { status } = resultOf('status', await calls.run(NAME, { kind: 'status', near }, 0));
  const offsetMs = status.clock?.offsetMs ?? 0;
  // A region checks only the wall times that it converts itself.
  if (asOf > 0) checkNotBeforeMigration(calls.restore, asOf + offsetMs);
  const at = given ?? snapshotAt(lastTimestampOf(asOf + offsetMs));
  if (calls.isSplit) await renewAtPd(calls, at);
  // This read checks that the snapshot is still readable. A single region also closes it, so that no write commits into
  // it.
  if (options.isChecked !== false || !calls.isSplit) {
    await readNothing(calls, at).catch((error: unknown) => {
      if (options.isChecked !== false || !isHistoryGone(error)) throw error;
    });
  }
  return new HistoryHold(env, calls, at, offsetMs, bans);
}

async function snapshotOf(env: HoldEnv, calls: ClusterCalls, { asOf, timestamp }: HoldOptions): Promise<ReadSnapshot> {
  if (timestamp !== undefined) return snapshotAt(timestamp);
  if (asOf !== undefined) return snapshotAsOf(calls, asOf);
  const context = new CallContext(env, NAME, calls.nowMs() + calls.timeoutMs);
  for (;;) {
    const fromPd = await calls.snapshot(calls.timeoutMs, { range: ALL_KEYS });
    if (fromPd !== undefined) return fromPd;
    // The newest version of an idle region may be far below PD's safe point, so the snapshot is that of the leader's
    // time instead.
    const newest = await readNothing(calls, undefined);
    if (!calls.scopes.isWhole(newest.at)) continue;
    try {
      const at = await snapshotAsOf(calls, newest.nowMs);
      // The versions of a migrated database may be above the timestamps.
      return { ...at, version: Math.max(at.version, newest.at.version) };
    } catch (error) {
      // For a new leader with a slower clock, that time is in the future.
      if (!(error instanceof NokvError) || error.code !== 'NOKV_INVALID') throw error;
      await context.wait(error);
    }
  }
}

async function snapshotAsOf(calls: ClusterCalls, timeMs: number): Promise<ReadSnapshot> {
  return (await readNothing(calls, { version: 0, timeMs, regionId: 0 })).at;
}

const snapshotAt = (version: number): ReadSnapshot => {
  return { version, timeMs: wallMsOf(version), regionId: 0 };
};

/** Without `at`, the leader responds only after it has applied all acknowledged writes. */
export async function readNothing(calls: ClusterCalls, at: ReadSnapshot | undefined): Promise<GetResult> {
  const call = { kind: 'get', family: FAMILY_DEFAULT, keys: [], bytesMax: 0, at } as const;
  return resultOf('get', await calls.run(NAME, call, 0));
}

function renewAtPd(calls: ClusterCalls, { version: oldest }: ReadSnapshot): Promise<unknown> {
  return calls.run(NAME, { kind: 'timestamp', count: 1, above: 0, oldest }, 0);
}

export class HistoryHold {
  /** The cluster's time minus wall time when the hold was taken (docs/internals/placement-driver.md). */
  readonly offsetMs: number;
  readonly #env: HoldEnv;
  readonly #calls: ClusterCalls;
  readonly #bans: number;
  #at: ReadSnapshot;
  /** Undefined after `release`. */
  #timer: Timer | undefined;

  /** Callers use `holdHistory` instead of this constructor. */
  constructor(env: HoldEnv, calls: ClusterCalls, at: ReadSnapshot, offsetMs: number, bans: number) {
    this.#bans = bans;
    this.offsetMs = offsetMs;
    this.#env = env;
    this.#calls = calls;
    this.#at = at;
    this.#schedule();
  }

  /** The snapshot to name in reads. It is valid in all regions, also after splits and merges. */
  get at(): ReadSnapshot {
    return this.#at;
  }

  /** The wall time of the snapshot, in milliseconds. */
  get wallMs(): number {
    return this.#at.timeMs - this.offsetMs;
  }

  /**
   * Checks that no recovery has taken back writes since the hold was taken. A reader calls this after its reads,
   * because a recovered region that keeps the history of a migration still serves the snapshot. @throws NokvError
   * NOKV_HISTORY_GONE
   */
  checkNotRecovered(): void {
    if (this.#calls.bans === this.#bans) return;
    const message = 'Cannot read the snapshot: the cluster has been recovered from lost stores since';
    throw new NokvError('NOKV_HISTORY_GONE', message, { hint: 'Run the command again' });
  }

  /**
   * Moves the hold forward to a timestamp, and so gives up the history before it. An earlier timestamp has no effect.
   */
  advance(timestamp: number): void {
    if (timestamp > this.#at.version) this.#at = snapshotAt(timestamp);
  }

  /** Continues the renewals after `release`. The history may have been dropped meanwhile. Idempotent. */
  resume(): void {
    if (this.#timer === undefined) this.#schedule();
  }

  /** Stops the renewals. Idempotent. */
  release(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  #schedule(): void {
    const { clock, simulation } = this.#env;
    this.#timer?.cancel();
    const scale = defaultHistoryMs(simulation) / HISTORY_MS;
    this.#timer = clock.setTimer(Math.max(RENEW_MS_MIN, RENEW_MS * scale), () => {
      void this.#renew();
    });
  }

  async #renew(): Promise<void> {
    const calls = this.#calls;
    try {
      await (calls.isSplit ? renewAtPd(calls, this.#at) : readNothing(calls, this.#at));
    } catch {
      // The next renewal tries again. If the hold has lapsed, the holder's next read reports that.
    }
    if (this.#timer !== undefined && !calls.isClosed) this.#schedule();
  }
}
