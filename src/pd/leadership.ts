/**
 * What the leader of the control plane knows in one term. It begins with the rows that earlier leaders left, and changes them under its
 * term only: when another one leads, every change is refused.
 */
import type { Env } from '../base/env.js';
import { MIB } from '../base/limits.js';
import type { ReportCall, SafePoints, TimestampCall } from '../rpc/messages/calls.js';
import type { StoresCall, StoresReport } from '../rpc/messages/stores-report.js';
import { Conductor, type StoreCaller } from './operator-controller.js';
import { healthFigures } from './health-metrics.js';
import { Numbers } from './tso/allocator.js';
import { OldestReads } from './oldest-reads.js';
import type { OwnRegion } from './own-region.js';
import { MEMBERS_VIEW } from '../rpc/pd-region.js';
import { type PdRow, readSafePoints, SAFE_POINTS_ROW, safePointsRow } from './pd-rows.js';
import { type Change, Registry } from './registry.js';
import { HISTORY_MS, HISTORY_STEPS, nextSafePoints } from './safe-points.js';
import { DEFAULT_SCHEDULE, type ScheduleOptions } from './schedule/snapshot.js';
import { StoreOrders } from './store-commands.js';
import { TrafficHistory } from './dashboard/traffic-history.js';
import { CLUSTER_VIEW, clusterView, trafficView } from './dashboard/views.js';

/** Between two looks at what has changed, and at how far history may go. */
const LOOK_MS = 500;
/** Each store reports every few seconds. */
const AWAY_MS = 10_000;
/** Of one write; what is left waits for the next look. */
const CHANGED_BYTES_MAX = 4 * MIB;

/** What a control plane needs to move regions; without it they stay where they are. */
export interface Scheduling {
  readonly caller: StoreCaller;
  readonly options: ScheduleOptions;
}

export interface PdOptions {
  readonly scheduling?: Scheduling | undefined;
  /** PD gives out timestamps and ids without waiting for the reports of stores. */
  readonly servesWithoutReports?: boolean | undefined;
}

export class Leadership {
  readonly term: number;
  readonly registry: Registry;
  readonly numbers: Numbers;
  /** As they are durable: nobody hears of others. */
  safePoints: SafePoints;
  readonly #env: Env;
  readonly #region: OwnRegion;
  readonly #reads: OldestReads;
  readonly #historyMs: number;
  readonly #orders: StoreOrders;
  readonly #traffic: TrafficHistory;
  readonly #conductor: Conductor | undefined;
  /** When the last store reported. */
  #heardMs: number;
  #lookedMs: number;
  #isLooking: boolean;

  private constructor(
    env: Env,
    region: OwnRegion,
    term: number,
    rows: readonly PdRow[],
    { scheduling, servesWithoutReports = false }: PdOptions,
  ) {
    const byName = new Map(rows.map((row) => [row.name, row]));
    const nowMs = env.clock.monotonicMs();
    this.term = term;
    this.registry = new Registry(rows, nowMs);
    this.safePoints = readSafePoints(byName.get(SAFE_POINTS_ROW));
    this.#env = env;
    this.#region = region;
    const { registry } = this;
    this.numbers = new Numbers({ env, region, term, registry, rows: byName, servesWithoutReports });
    this.#historyMs = env.simulation?.knob('historyMs', HISTORY_MS) ?? HISTORY_MS;
    this.#reads = new OldestReads(nowMs, this.#historyMs / HISTORY_STEPS);
    const { deadMs } = scheduling?.options ?? DEFAULT_SCHEDULE;
    const write = (some: readonly PdRow[]): Promise<void> => region.write(term, some);
    this.#orders = new StoreOrders(this.registry, rows, deadMs, write);
    this.#conductor =
      scheduling &&
      new Conductor({
        ...scheduling,
        env,
        clusterId: region.clusterId,
        registry: this.registry,
        drained: this.#orders.drained,
        confirm: () => region.confirm(term),
      });
    this.#traffic = new TrafficHistory();
    this.#heardMs = nowMs;
    this.#lookedMs = Number.NEGATIVE_INFINITY;
    this.#isLooking = false;
  }

  /** @throws (rejects) as OwnRegion.confirm; FormatError, CorruptionError */
  static async begin(
    env: Env,
    region: OwnRegion,
    term: number,
    options: PdOptions,
  ): Promise<Leadership> {
    // What was committed before is applied here then.
    await region.confirm(term);
    return new Leadership(env, region, term, region.rows(), options);
  }

  /** The first one. @throws (rejects) as Numbers.timestamps */
  timestamps({ count, above, oldest }: TimestampCall): Promise<number> {
    this.#reads.note(this.#env.clock.monotonicMs(), oldest);
    return this.numbers.timestamps({ count, above });
  }

  /** A store says how it is doing, and hears how far history may go. */
  report({ status, oldest }: ReportCall): SafePoints {
    const nowMs = this.#env.clock.monotonicMs();
    this.#reads.note(nowMs, oldest);
    // This process stood still, or all stores were away: that says nothing of any of them.
    if (nowMs - this.#heardMs > AWAY_MS) this.registry.pardon(nowMs);
    this.#heardMs = nowMs;
    this.registry.hear(status, nowMs);
    this.#traffic.look(this.registry.routes, nowMs, this.#env.clock.nowMs());
    this.numbers.hear(status);
    if (nowMs - this.#lookedMs >= LOOK_MS && !this.#isLooking) {
      this.#conductor?.tick(nowMs);
      void this.#look(nowMs);
    }
    return this.safePoints;
  }

  /** For metrics. */
  get figures(): object {
    const nowMs = this.#env.clock.monotonicMs();
    return {
      ...this.#conductor?.figures,
      ...healthFigures(this.#orders.report(nowMs), this.registry.routes, nowMs),
    };
  }

  /** @throws (rejects) NokvError, as StoreOrders.take */
  async stores(call: StoresCall): Promise<StoresReport> {
    const nowMs = this.#env.clock.monotonicMs();
    await this.#orders.take(call, nowMs);
    return {
      stores: this.#orders.report(nowMs),
      operators: this.#conductor?.report(nowMs) ?? [],
    };
  }

  /** As JSON. @throws NokvError NOKV_NOT_FOUND for a name that is none */
  view(name: string): string {
    if (name === MEMBERS_VIEW) return JSON.stringify(this.#region.members());
    const { clock } = this.#env;
    const nowMs = clock.monotonicMs();
    if (name === CLUSTER_VIEW) {
      const stores = this.#orders.report(nowMs);
      const operators = this.#conductor?.report(nowMs) ?? [];
      return JSON.stringify(
        clusterView(this.#region.clusterId, this.registry, { stores, operators }, nowMs),
      );
    }
    return JSON.stringify(trafficView(this.#traffic, name));
  }

  /** Makes durable what has changed. What fails is done by the next look. */
  async #look(nowMs: number): Promise<void> {
    this.#isLooking = true;
    this.#lookedMs = nowMs;
    this.numbers.refresh();
    this.registry.forgetOld(nowMs);
    const changes = firstOf(this.registry.changes());
    const safePoints = this.#nextSafePoints(nowMs);
    const rows = changes.map(({ row }) => row);
    if (safePoints !== this.safePoints) rows.push(safePointsRow(safePoints));
    try {
      if (rows.length > 0) await this.#region.write(this.term, rows);
      this.registry.wrote(changes);
      this.safePoints = safePoints;
    } catch (error) {
      this.#env.log.write('warn', 'control plane cannot write', { message: String(error) });
    }
    this.#isLooking = false;
  }

  #nextSafePoints(nowMs: number): SafePoints {
    const oldestRead = this.#reads.at(nowMs);
    const timeMs = this.numbers.nowMs;
    if (oldestRead === undefined || timeMs === undefined) return this.safePoints;
    const facts = { nowMs: timeMs, oldestRead, routes: this.registry.routes };
    const next = nextSafePoints(this.safePoints, { ...facts, historyMs: this.#historyMs });
    const { safePoint, released } = this.safePoints;
    return next.safePoint === safePoint && next.released === released ? this.safePoints : next;
  }
}

/** As many as go into one write. */
function firstOf(changes: readonly Change[]): readonly Change[] {
  let bytes = 0;
  const end = changes.findIndex(({ row }) => {
    bytes += row.name.length + (row.value?.length ?? 0);
    return bytes > CHANGED_BYTES_MAX;
  });
  return end < 0 ? changes : changes.slice(0, end);
}
