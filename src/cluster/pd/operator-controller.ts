/**
 * The operator controller of one PD term. It runs the schedulers, sends the resulting operators to the region leaders,
 * and follows each operator until it is done, fails or times out.
 *
 * Nothing here is persisted. Once a region leader has accepted an operator, the region completes the change by itself,
 * even if its leader or PD's leader changes. The next PD leader plans again from the reported state.
 */

import type { Env } from '../../base/env.js';
import { hasCode, NokvError } from '../../base/errors.js';
import type { ActiveSteering } from '../rpc/messages/active-steering.js';
import type { ChangePeerCall, ForgetCall, TransferLeaderCall } from '../rpc/messages/admin.js';
import type { OperatorState, ReportedOperator } from '../rpc/messages/pd.js';
import type { NodeStatus } from '../rpc/messages/status.js';
import { allowanceMsOf } from '../rpc/snapshot-watch.js';
import { snapshotOf } from './cluster-view.js';
import type { Registry } from './registry.js';
import type { KnownRoute, Route } from './routes.js';
import { needsSnapshot, type Operator, placeText, type Refusal } from './schedule/operator.js';
import { schedule } from './schedule/schedule.js';
import type { ScheduleOptions } from './schedule/snapshot.js';

/** Sends admin commands to stores. The node that runs PD provides it, because the node holds the credentials. */
export interface StoreCaller {
  /** @throws (rejects) NokvError */
  send(address: string, call: TransferLeaderCall | ChangePeerCall | ForgetCall, regionId: number): Promise<NodeStatus>;
  /** Creates an uninitialized peer of a region on a store, and returns its id. @throws (rejects) NokvError */
  createPeer(address: string, regionId: number, clusterId: string): Promise<number>;
  /**
   * Resolves when `region` has been merged into `into`. `addresses` are the first stores to contact.
   * @throws (rejects) NokvError
   */
  merge(addresses: readonly string[], region: number, into: number): Promise<void>;
}

export interface OperatorControllerHost {
  readonly env: Pick<Env, 'clock' | 'log'>;
  readonly clusterId: string;
  readonly registry: Registry;
  /** Ids of the stores that are being drained. */
  readonly drained: ReadonlySet<number>;
  readonly options: ScheduleOptions;
  readonly caller: StoreCaller;
  /** Returns the pause and the leader evictions that are in force. */
  steering?(): ActiveSteering | undefined;
  /** Confirms with a quorum that this member still leads PD, and rejects otherwise. */
  confirm(): Promise<void>;
}

interface Running {
  readonly operator: Operator;
  readonly beganMs: number;
  sentMs: number;
  isSending: boolean;
  /** True once the region leader has accepted the operator. */
  isAccepted: boolean;
  /** The peer id of the new replica, or 0 until the target store has chosen it. */
  peerId: number;
  /**
   * The peer id on the store `from` when the operator was planned, or 0. A removal names it, and so spares a later
   * replica there.
   */
  readonly removedPeerId: number;
  problem: string;
}

interface Ended {
  readonly state: OperatorState;
  readonly operator: Operator;
  readonly problem: string;
  readonly tookMs: number;
  readonly endedMs: number;
}

/** The interval at which an operator is sent again, until the region's reports show that the change has begun. */
const RESEND_MS = 2_000;
/** An operator fails if the region leader has not accepted it within this time. */
const ACCEPT_MS = 30_000;
/** The timeout of a leader transfer. */
const LEAD_MS = 5_000;
/**
 * The timeout of all other operators. One with a Raft snapshot gets another second per MiB, and counts from the last
 * advance of that.
 */
const SNAPSHOT_MS = 300_000;
/** After an operator ends, its region gets no other operator for this long. The pause is longer after a failure. */
const COOLDOWN_MS = 5_000;
const FAILED_COOLDOWN_MS = 30_000;
const ENDED_MAX = 100;
/**
 * The minimum interval between two scheduling rounds. It grows with the regions, whose reports need most of the thread.
 */
const ROUND_MS = 20;
const ROUND_MS_PER_REGION = 1 / 2_000;

const WINDOW_REGIONS = 500;
/** The most reasons for refusals that one pass collects. */
const REASONS_MAX = 100;

export class OperatorController {
  readonly #host: OperatorControllerHost;
  readonly #patrol = new Patrol();
  #roundMs = Number.NEGATIVE_INFINITY;
  /** The running operators, by region id. */
  readonly #running = new Map<number, Running>();
  /** The end of each region's cooldown in monotonic milliseconds, by region id. */
  readonly #cooldowns = new Map<number, number>();
  readonly #counts = { done: 0, failed: 0 };
  /**
   * Operators of the last plan that must wait, because their stores are at a limit. They are kept only for reports and
   * metrics.
   */
  #planned: readonly Operator[] = [];
  /** Finished operators, newest first. */
  #ended: readonly Ended[] = [];

  constructor(host: OperatorControllerHost) {
    this.#host = host;
  }

  /** Advances the running operators and starts new ones. Every report of a store triggers it. `nowMs` is monotonic. */
  tick(nowMs: number): void {
    const { registry, options, drained } = this.#host;
    if (nowMs - this.#roundMs < Math.max(ROUND_MS, ROUND_MS_PER_REGION * registry.routes.length)) return;
    this.#roundMs = nowMs;
    for (const running of [...this.#running.values()]) {
      this.#advance(running, registry.routeOf(running.operator.regionId)?.route, nowMs);
    }
    for (const [regionId, untilMs] of this.#cooldowns) {
      if (untilMs <= nowMs) this.#cooldowns.delete(regionId);
    }
    const steering = this.#host.steering?.();
    const isPaused = (steering?.pauseLeftMs ?? 0) > 0;
    const plan = schedule(
      snapshotOf(registry, drained, nowMs, this.#routesOfRound(), steering),
      // Balancing waits until all regions have reported. Before that, a full store could look empty.
      { ...options, isBalancing: options.isBalancing && registry.isComplete, isPaused },
      [...this.#running.values()].map(({ operator }) => operator),
      new Set(this.#cooldowns.keys()),
    );
    this.#planned = plan.later;
    this.#patrol.record(plan.refused);
    for (const operator of plan.operators) {
      this.#begin(operator, registry.routeOf(operator.regionId)?.route as Route, nowMs);
    }
  }

  /**
   * The next window of the patrol, followed by the other regions with running operators, whose effects the plan has to
   * count.
   */
  #routesOfRound(): readonly KnownRoute[] {
    const { registry } = this.#host;
    const routes = new Set(this.#patrol.nextWindow(registry.routes));
    for (const regionId of this.#running.keys()) {
      const known = registry.routeOf(regionId);
      if (known !== undefined) routes.add(known);
    }
    return [...routes];
  }

  #begin(operator: Operator, route: Route, nowMs: number): void {
    const running = {
      operator,
      beganMs: nowMs,
      sentMs: nowMs,
      isSending: false,
      isAccepted: false,
      peerId: 0,
      removedPeerId: route.members.find(({ storeId }) => storeId === operator.from)?.peerId ?? 0,
      problem: '',
    };
    this.#running.set(operator.regionId, running);
    void this.#send(running, route);
  }

  #advance(running: Running, route: Route | undefined, nowMs: number): void {
    const { operator, beganMs, sentMs, isSending, isAccepted } = running;
    if (route === undefined) {
      const isMerged = operator.kind === 'merge';
      this.#end(running, isMerged ? 'done' : 'failed', isMerged ? '' : 'the region no longer exists', nowMs);
      return;
    }
    if (isDone(operator, route)) {
      this.#end(running, 'done', '', nowMs);
      return;
    }
    const tookMs = nowMs - beganMs;
    const { problem } = running;
    if (!isAccepted && tookMs > ACCEPT_MS) {
      this.#fail(running, route, problem || 'the leader did not accept the operator', nowMs);
    } else if (nowMs > this.#deadlineMs(running)) {
      this.#fail(running, route, problem || 'the operator timed out', nowMs);
    } else if (!isSending && !isBegun(running, route) && nowMs - sentMs >= RESEND_MS) {
      running.sentMs = nowMs;
      void this.#send(running, route);
    }
  }

  #deadlineMs({ operator, beganMs }: Running): number {
    const { kind, regionId, to } = operator;
    if (!needsSnapshot(operator)) return beganMs + (kind === 'lead' ? LEAD_MS : SNAPSHOT_MS);
    const { registry } = this.#host;
    const bytes = registry.routeOf(regionId)?.status?.bytes ?? 0;
    const advancedMs = Math.max(beganMs, registry.snapshots.advancedMs(regionId, to));
    return advancedMs + SNAPSHOT_MS + allowanceMsOf(bytes);
  }

  /**
   * Sends the operator to the region leader. The request is repeated, because a leader ignores a change while another
   * one is pending.
   */
  async #send(running: Running, route: Route): Promise<void> {
    running.isSending = true;
    try {
      await this.#host.confirm();
      if (running.operator.kind === 'merge') {
        // Once the merge has been ordered, the stores complete it without PD.
        const addresses = [this.#addressOf(route.leaderStore)];
        await this.#host.caller.merge(addresses, route.regionId, running.operator.to);
        running.isAccepted = true;
        running.isSending = false;
        return;
      }
      const call = await this.#callOf(running);
      await this.#host.caller.send(this.#addressOf(route.leaderStore), call, route.regionId);
      running.isAccepted = true;
      running.problem = '';
    } catch (error) {
      running.problem = error instanceof Error ? error.message : String(error);
      // The leader may cancel a move that it has taken, and then refuses the repeated order as unsafe.
      const isRefused = !running.isAccepted || hasCode(error, 'NOKV_REFUSED');
      const isFinal = isRefused && !(error instanceof NokvError && error.retryable);
      if (isFinal && this.#running.get(route.regionId) === running) {
        this.#fail(running, route, running.problem, this.#host.env.clock.monotonicMs());
      }
    }
    running.isSending = false;
  }

  async #callOf(running: Running): Promise<TransferLeaderCall | ChangePeerCall> {
    const { kind, from, to, regionId } = running.operator;
    if (kind === 'lead') return { kind: 'lead', storeId: to };
    if (kind === 'remove') return removalOf(from, running.removedPeerId);
    const { caller, clusterId } = this.#host;
    const address = this.#addressOf(to);
    // The target store creates an uninitialized peer and chooses its id. The peer then waits for a snapshot.
    running.peerId = await caller.createPeer(address, regionId, clusterId);
    const { peerId } = running;
    const added = { kind: 'members', isAdded: true, storeId: to, peerId, address } as const;
    return kind === 'move' ? { ...added, replaces: from } : added;
  }

  #addressOf(storeId: number): string {
    return this.#host.registry.known.get(storeId)?.address ?? '';
  }

  #fail(running: Running, route: Route, problem: string, nowMs: number): void {
    this.#end(running, 'failed', problem, nowMs);
    void this.#cleanUp(running, route);
  }

  #end(running: Running, state: 'done' | 'failed', problem: string, nowMs: number): void {
    const { operator, beganMs } = running;
    const { regionId, kind, reason } = operator;
    this.#running.delete(regionId);
    this.#counts[state]++;
    this.#cooldowns.set(regionId, nowMs + (state === 'done' ? COOLDOWN_MS : FAILED_COOLDOWN_MS));
    const ended = { state, operator, problem, tookMs: nowMs - beganMs, endedMs: nowMs };
    this.#ended = [ended, ...this.#ended].slice(0, ENDED_MAX);
    const level = state === 'done' ? 'info' : 'warn';
    const message = `${kind} ${placeText(operator)}: ${reason}`;
    this.#host.env.log.write(level, `operator ${state}`, { message, problem });
  }

  /**
   * Removes the learner or uninitialized peer that a failed operator left on the target store. This is best effort:
   * such a peer does not vote.
   */
  async #cleanUp({ operator, peerId }: Running, route: Route): Promise<void> {
    const { to, regionId } = operator;
    if (!needsSnapshot(operator) || peerId === 0) return;
    const { caller } = this.#host;
    const member = route.members.find(({ storeId }) => storeId === to);
    if (member?.role === 'voter') return;
    const asking =
      member === undefined
        ? caller.send(this.#addressOf(to), { kind: 'forget', peerId }, regionId)
        : caller.send(this.#addressOf(route.leaderStore), removalOf(to, peerId), regionId);
    await asking.catch(() => undefined);
  }

  /** The operator counts of this PD term, for metrics. */
  get metrics(): object {
    return {
      operators_running: this.#running.size,
      operators_planned: this.#planned.length,
      operators_refused: this.#patrol.refused.length,
      operators_done: this.#counts.done,
      operators_failed: this.#counts.failed,
    };
  }

  /** Lists the running, planned, refused and finished operators. Finished ones come newest first. */
  report(nowMs: number): readonly ReportedOperator[] {
    const running = [...this.#running.values()].map(({ operator, beganMs, problem }) =>
      reported('running', operator, { problem, agoMs: nowMs - beganMs, tookMs: nowMs - beganMs }),
    );
    const planned = this.#planned.map((operator) => reported('planned', operator));
    const refused = this.#patrol.refused.map((refusal) => reported('refused', refusal));
    const ended = this.#ended.map(({ state, operator, problem, tookMs, endedMs }) =>
      reported(state, operator, { problem, tookMs, agoMs: nowMs - endedMs }),
    );
    return [...running, ...planned, ...refused, ...ended];
  }
}

function reported(
  state: OperatorState,
  operator: Operator | Refusal,
  times: Partial<ReportedOperator> = {},
): ReportedOperator {
  return { regions: 1, ...operator, state, problem: '', agoMs: 0, tookMs: 0, ...times };
}

/**
 * Builds a removal that names the peer id. The id tells the region leader that PD, and not a person, requested the
 * removal.
 */
const removalOf = (storeId: number, peerId: number): ChangePeerCall => {
  return { kind: 'members', isAdded: false, storeId, peerId, address: '' };
};

const roleOn = ({ members }: Route, storeId: number): string | undefined =>
  members.find((member) => member.storeId === storeId)?.role;

/**
 * True if the reported route shows the result of the operator. `from` and `to` are store ids, or 0 where the kind has
 * none. A merge is done when the route of its source region disappears, which `#advance` detects.
 */
function isDone({ kind, from, to }: Operator, route: Route): boolean {
  if (kind === 'merge') return false;
  if (kind === 'lead') return route.leaderStore === to;
  const isGone = from === 0 || roleOn(route, from) === undefined;
  return isGone && (to === 0 || roleOn(route, to) === 'voter');
}

/**
 * True if the operator must not be sent again, because the region has started the change and completes it by itself. A
 * merge is accepted only when it has been committed, so one that the stores have rolled back is sent again.
 */
function isBegun({ operator, isAccepted }: Running, route: Route): boolean {
  const { kind, from, to } = operator;
  if (kind === 'lead') return false;
  if (kind === 'merge') return isAccepted;
  return kind === 'remove' ? roleOn(route, from) === 'learner' : roleOn(route, to) !== undefined;
}

/**
 * Walks through the regions in key order, one window per scheduling round. The schedulers see the totals of all stores,
 * but only the regions of the window, so the cost of a round does not grow with the cluster. A small cluster fits into
 * one window.
 */
class Patrol {
  /** The operators that the last complete pass found necessary but impossible. */
  refused: readonly Refusal[] = [];
  /** The refusals of the current pass, by reason. */
  #collected = new Map<string, Refusal>();
  /**
   * The index of the first region of the next window. Splits and merges shift it a little, and the next pass makes up
   * for that.
   */
  #next = 0;
  #passes = 0;

  /** Returns the next window. The caller then passes the refusals of its plan to `record`. */
  nextWindow(routes: readonly KnownRoute[]): readonly KnownRoute[] {
    // Every other pass has different borders, so that the merge scheduler sees each pair of neighbours together.
    const isShifted = this.#next === 0 && routes.length > WINDOW_REGIONS && this.#passes++ % 2 === 1;
    const [from, to] = [this.#next, this.#next + WINDOW_REGIONS - Number(isShifted)];
    this.#next = to < routes.length ? to : 0;
    return routes.slice(from, to);
  }

  record(refusals: readonly Refusal[]): void {
    for (const refusal of refusals) {
      const known = this.#collected.get(refusal.reason);
      if (known === undefined && this.#collected.size >= REASONS_MAX) continue;
      const regions = (known?.regions ?? 0) + refusal.regions;
      this.#collected.set(refusal.reason, { ...(known ?? refusal), regions });
    }
    if (this.#next !== 0) return;
    this.refused = [...this.#collected.values()];
    this.#collected = new Map();
  }
}
