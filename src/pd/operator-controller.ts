/**
 * Has the stores do what the schedulers decide, for one leadership of the control plane. A leader of a region is asked once; what it has
 * begun ends by itself, whoever leads the region or the control plane then. So nothing of this is kept: the next leadership plans anew,
 * from what there is.
 */
import type { Env } from '../base/env.js';
import { MIB } from '../base/limits.js';
import { hasCode, NokvError } from '../base/errors.js';
import type {
  ForgetCall,
  JoinCall,
  LeadCall,
  MembersCall,
  NodeStatus,
} from '../rpc/messages/calls.js';
import type { OperatorState, ReportedOperator } from '../rpc/messages/stores-report.js';
import { PastRegions, pictureOf } from './cluster-view.js';
import type { Registry } from './registry.js';
import { coverAll, type Route } from './routes.js';
import { isCopy, type Operator, placeText, type Refusal } from './schedule/operator.js';
import type { ScheduleOptions } from './schedule/snapshot.js';
import { schedule } from './schedule/schedule.js';

/** How stores are asked; who knows the secrets hands it in. */
export interface StoreCaller {
  /** @throws (rejects) NokvError */
  ask(
    address: string,
    call: LeadCall | MembersCall | JoinCall | ForgetCall,
    regionId: number,
  ): Promise<NodeStatus>;
  /** Resolves when one region is part of the other. `addresses`: where to begin. @throws (rejects) NokvError */
  merge(addresses: readonly string[], region: number, into: number): Promise<void>;
}

export interface ConductorHost {
  readonly env: Pick<Env, 'clock' | 'log'>;
  readonly clusterId: string;
  readonly registry: Registry;
  /** Store ids. */
  readonly drained: ReadonlySet<number>;
  readonly options: ScheduleOptions;
  readonly caller: StoreCaller;
  /** Rejects when this leadership is over. */
  confirm(): Promise<void>;
}

interface Running {
  readonly operator: Operator;
  readonly beganMs: number;
  askedMs: number;
  isAsking: boolean;
  /** The leader has taken it. */
  isTaken: boolean;
  /** Of the new replica, once its store has drawn it. */
  peerId: number;
  /** The replica on the store `from` when the operator was planned. A later replica on that store is not meant. */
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

/** Between two questions to the leader of the region, and until it must have taken the operator. */
const ASK_MS = 2_000;
const TAKEN_MS = 30_000;
const LEAD_MS = 5_000;
/** For a copy, and as long as it takes at 1 MiB a second. */
const COPY_MS = 300_000;
/** A region with which something was done is left alone for a while; longer when it failed. */
const REST_MS = 5_000;
const FAILED_REST_MS = 30_000;
const ENDED_MAX = 100;

export class Conductor {
  readonly #host: ConductorHost;
  readonly #past: PastRegions;
  /** By region id. */
  readonly #running: Map<number, Running>;
  /** Until when, monotonic, by region id. */
  readonly #resting: Map<number, number>;
  readonly #counts = { done: 0, failed: 0 };
  #planned: readonly Operator[];
  #refused: readonly Refusal[];
  /** The latest first. */
  #ended: readonly Ended[];

  constructor(host: ConductorHost) {
    this.#host = host;
    this.#past = new PastRegions();
    this.#running = new Map();
    this.#resting = new Map();
    this.#planned = [];
    this.#refused = [];
    this.#ended = [];
  }

  /** About once a second, when stores have reported. Monotonic milliseconds. */
  tick(nowMs: number): void {
    const { registry, options, drained } = this.#host;
    const { routes } = registry;
    this.#past.look(routes, nowMs);
    const byId = new Map(routes.map(({ route }) => [route.regionId, route]));
    for (const running of [...this.#running.values()]) {
      this.#follow(running, byId.get(running.operator.regionId), nowMs);
    }
    for (const [regionId, untilMs] of this.#resting) {
      if (untilMs <= nowMs) this.#resting.delete(regionId);
    }
    const plan = schedule(
      pictureOf(registry, drained, this.#past, nowMs),
      // Who has not heard of all regions takes full stores for empty ones.
      { ...options, isBalancing: options.isBalancing && coverAll(routes) },
      [...this.#running.values()].map(({ operator }) => operator),
      new Set(this.#resting.keys()),
    );
    this.#planned = plan.later;
    this.#refused = plan.refused;
    for (const operator of plan.operators) {
      this.#begin(operator, byId.get(operator.regionId) as Route, nowMs);
    }
  }

  #begin(operator: Operator, route: Route, nowMs: number): void {
    const running = {
      operator,
      beganMs: nowMs,
      askedMs: nowMs,
      isAsking: false,
      isTaken: false,
      peerId: 0,
      removedPeerId: route.members.find(({ storeId }) => storeId === operator.from)?.peerId ?? 0,
      problem: '',
    };
    this.#running.set(operator.regionId, running);
    void this.#ask(running, route);
  }

  #follow(running: Running, route: Route | undefined, nowMs: number): void {
    const { operator, beganMs, askedMs, isAsking, isTaken } = running;
    if (route === undefined) {
      const isMerged = operator.kind === 'merge';
      this.#end(running, isMerged ? 'done' : 'failed', isMerged ? '' : 'it is no more', nowMs);
      return;
    }
    if (isDone(operator, route)) {
      this.#end(running, 'done', '', nowMs);
      return;
    }
    const tookMs = nowMs - beganMs;
    const { problem } = running;
    if (!isTaken && tookMs > TAKEN_MS) {
      this.#fail(running, route, problem || 'the leader has not taken it', nowMs);
    } else if (tookMs > this.#patienceMs(operator)) {
      this.#fail(running, route, problem || 'it took too long', nowMs);
    } else if (!isAsking && !isBegun(operator, route) && nowMs - askedMs >= ASK_MS) {
      running.askedMs = nowMs;
      void this.#ask(running, route);
    }
  }

  #patienceMs(operator: Operator): number {
    if (!isCopy(operator)) return operator.kind === 'lead' ? LEAD_MS : COPY_MS;
    const { regions } = this.#host.registry;
    const bytes = regions.find(({ regionId }) => regionId === operator.regionId)?.bytes ?? 0;
    return COPY_MS + (bytes / MIB) * 1000;
  }

  /** Also again: a change that comes while another one is under way is passed over. */
  async #ask(running: Running, route: Route): Promise<void> {
    running.isAsking = true;
    try {
      await this.#host.confirm();
      if (running.operator.kind === 'merge') {
        // Once ordered the stores bring it to an end by themselves.
        const addresses = [this.#addressOf(route.leaderStore)];
        await this.#host.caller.merge(addresses, route.regionId, running.operator.to);
        running.isTaken = true;
        running.isAsking = false;
        return;
      }
      const call = await this.#callOf(running);
      await this.#host.caller.ask(this.#addressOf(route.leaderStore), call, route.regionId);
      running.isTaken = true;
      running.problem = '';
    } catch (error) {
      running.problem = error instanceof Error ? error.message : String(error);
      // The leader may cancel a move that it has taken, and then refuses the repeated order as unsafe.
      const isRefused = !running.isTaken || hasCode(error, 'NOKV_REFUSED');
      const isFinal = isRefused && !(error instanceof NokvError && error.retryable);
      if (isFinal && this.#running.get(route.regionId) === running) {
        this.#fail(running, route, running.problem, this.#host.env.clock.monotonicMs());
      }
    }
    running.isAsking = false;
  }

  async #callOf(running: Running): Promise<LeadCall | MembersCall> {
    const { kind, from, to, regionId } = running.operator;
    if (kind === 'lead') return { kind: 'lead', storeId: to };
    if (kind === 'remove') return removalOf(from, running.removedPeerId);
    const { caller, clusterId } = this.#host;
    const address = this.#addressOf(to);
    // The new store draws the id of its replica, which waits from then on.
    const { regions } = await caller.ask(address, { kind: 'join', clusterId }, regionId);
    const found = regions.find((region) => region.regionId === regionId);
    running.peerId = found?.peerId ?? 0;
    const { peerId } = running;
    const added = { kind: 'members', isAdded: true, storeId: to, peerId, address } as const;
    return kind === 'move' ? { ...added, replaces: from } : added;
  }

  #addressOf(storeId: number): string {
    return this.#host.registry.known.get(storeId)?.address ?? '';
  }

  #fail(running: Running, route: Route, problem: string, nowMs: number): void {
    this.#end(running, 'failed', problem, nowMs);
    void this.#takeBack(running, route);
  }

  #end(running: Running, state: 'done' | 'failed', problem: string, nowMs: number): void {
    const { operator, beganMs } = running;
    const { regionId, kind, reason } = operator;
    this.#running.delete(regionId);
    this.#counts[state]++;
    this.#resting.set(regionId, nowMs + (state === 'done' ? REST_MS : FAILED_REST_MS));
    const ended = { state, operator, problem, tookMs: nowMs - beganMs, endedMs: nowMs };
    this.#ended = [ended, ...this.#ended].slice(0, ENDED_MAX);
    const level = state === 'done' ? 'info' : 'warn';
    const message = `${kind} ${placeText(operator)}: ${reason}`;
    this.#host.env.log.write(level, `operator ${state}`, { message, problem });
  }

  /** A replica that waits for a copy, or gets one that never ends, is given up. What is not heard of this harms nobody. */
  async #takeBack({ operator, peerId }: Running, route: Route): Promise<void> {
    const { to, regionId } = operator;
    if (!isCopy(operator) || peerId === 0) return;
    const { caller } = this.#host;
    const member = route.members.find(({ storeId }) => storeId === to);
    if (member?.role === 'voter') return;
    const asking =
      member === undefined
        ? caller.ask(this.#addressOf(to), { kind: 'forget', peerId }, regionId)
        : caller.ask(this.#addressOf(route.leaderStore), removalOf(to, peerId), regionId);
    await asking.catch(() => undefined);
  }

  /** For metrics: of this leadership. */
  get figures(): object {
    return {
      operators_running: this.#running.size,
      operators_planned: this.#planned.length,
      operators_refused: this.#refused.length,
      operators_done: this.#counts.done,
      operators_failed: this.#counts.failed,
    };
  }

  /** What is planned or under way, what cannot be, and what has ended, the latest first. */
  report(nowMs: number): readonly ReportedOperator[] {
    const running = [...this.#running.values()].map(({ operator, beganMs, problem }) =>
      reported('running', operator, { problem, agoMs: nowMs - beganMs, tookMs: nowMs - beganMs }),
    );
    const planned = this.#planned.map((operator) => reported('planned', operator));
    const refused = this.#refused.map((refusal) => reported('refused', refusal));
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

/** An order that names the replica tells the leader that no operator asked for the removal. */
const removalOf = (storeId: number, peerId: number): MembersCall => {
  return { kind: 'members', isAdded: false, storeId, peerId, address: '' };
};

const roleOn = ({ members }: Route, storeId: number): string | undefined =>
  members.find((member) => member.storeId === storeId)?.role;

function isDone({ kind, from, to }: Operator, route: Route): boolean {
  if (kind === 'merge') return false;
  if (kind === 'lead') return route.leaderStore === to;
  const isGone = from === 0 || roleOn(route, from) === undefined;
  return isGone && (to === 0 || roleOn(route, to) === 'voter');
}

/** Does the region do it by itself from now on? */
function isBegun({ kind, from, to }: Operator, route: Route): boolean {
  if (kind === 'lead') return false;
  if (kind === 'merge') return true;
  return kind === 'remove' ? roleOn(route, from) === 'learner' : roleOn(route, to) !== undefined;
}
