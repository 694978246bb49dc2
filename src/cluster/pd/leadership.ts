/**
 * The state of the PD leader during one Raft term: the registry, the timestamp and id allocators, the safe points and
 * the operator controller. It is loaded from the rows that earlier leaders wrote. Every write names the term, so the
 * writes of a deposed leader are refused.
 */

import { checksInvariants } from '../../base/assert.js';
import type { Env } from '../../base/env.js';
import { SerialQueue } from '../../base/serial-queue.js';
import { OldestReads } from '../raftstore/txn/oldest-reads.js';
import type { ActiveSteering } from '../rpc/messages/active-steering.js';
import { defaultHistoryMs, historyMsOf } from '../rpc/messages/history-window.js';
import type {
  ReportCall,
  ReportedStore,
  SafePoints,
  StoresCall,
  StoresReport,
  StoreState,
  TimestampCall,
} from '../rpc/messages/pd.js';
import type { ReportedStatus } from '../rpc/messages/status.js';
import { activeSteering } from '../rpc/messages/steering.js';
import type { LocalViews } from '../rpc/node-views.js';
import { MEMBERS_VIEW } from '../rpc/pd-region.js';
import { LOAD_VIEW, LoadHistory } from './dashboard/load-history.js';
import { TrafficHistory } from './dashboard/traffic-history.js';
import { CLUSTER_VIEW, clusterView, clusterViewJson, trafficView } from './dashboard/views.js';
import { OperatorController, type StoreCaller } from './operator-controller.js';
import type { OwnRegion } from './own-region.js';
import { type PdRow, readSafePoints, SAFE_POINTS_ROW, safePointsRow } from './pd-rows.js';
import { Registry } from './registry.js';
import type { KnownRoute } from './routes.js';
import { assertSafePointsAdvance, HISTORY_STEPS, nextSafePoints } from './safe-points.js';
import { DEFAULT_SCHEDULE, type ScheduleOptions, SILENT_MS } from './schedule/snapshot.js';
import { forEachSlice, SLICE_LENGTH } from './slices.js';
import { StoreCommands } from './store-commands.js';
import { type Confirmer, TsoAllocator } from './tso/allocator.js';

/** The minimum interval between two rounds of persisting the registry and the safe points. */
const ROUND_MS = 500;
/**
 * Stores report every few seconds. If no report at all arrives for this long, PD assumes that it was paused or cut off
 * itself.
 */
const AWAY_MS = 10_000;
/** The most writes of registry changes in one round. The remaining changes wait for the next round. */
const ROUND_WRITES_MAX = 100;

/** What PD needs to move replicas and leaders. Without it, PD schedules nothing. */
export interface Scheduling {
  readonly caller: StoreCaller;
  readonly options: ScheduleOptions;
}

export interface PdOptions {
  /** The views that every member answers itself. */
  readonly localViews?: LocalViews | undefined;
  readonly scheduling?: Scheduling | undefined;
  /** PD gives out timestamps and ids without waiting for the reports of stores. */
  readonly servesWithoutReports?: boolean | undefined;
}

interface HealthMetrics {
  readonly stores_by_state: Readonly<Record<StoreState, number>>;
  /** Regions for which no leader has reported recently. */
  readonly regions_without_leader: number;
  /** Regions whose leader cannot reach at least one peer. */
  readonly regions_missing_member: number;
}

/** `arrivedMs` is monotonic. It is the time of the report, however long the report has waited. */
type ApplyReport = (status: ReportedStatus, arrivedMs: number) => Promise<void>;

interface Waiting {
  status: ReportedStatus;
  arrivedMs: number;
  readonly applied: Promise<void>;
}

export class Leadership {
  readonly term: number;
  readonly registry: Registry;
  readonly allocator: TsoAllocator;
  /** The persisted safe points. Stores never learn of a safe point that is not durable. */
  safePoints: SafePoints;
  readonly #env: Env;
  readonly #region: OwnRegion;
  readonly #reads: OldestReads;
  readonly #defaultHistoryMs: number;
  readonly #storeCommands: StoreCommands;
  readonly #traffic: TrafficHistory;
  readonly #load: LoadHistory;
  readonly #controller: OperatorController | undefined;
  readonly #reports = new ReportQueue((status, arrivedMs) => this.#applyReport(status, arrivedMs));
  /** When the latest report from any store was applied. */
  #reportedMs: number;
  #roundMs: number = Number.NEGATIVE_INFINITY;
  #isPersisting = false;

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
    this.allocator = new TsoAllocator({
      env,
      region,
      term,
      registry,
      rows: byName,
      servesWithoutReports,
    });
    this.#defaultHistoryMs = defaultHistoryMs(env.simulation);
    this.#reads = new OldestReads(nowMs, this.#defaultHistoryMs / HISTORY_STEPS);
    const { deadMs } = scheduling?.options ?? DEFAULT_SCHEDULE;
    const write = (some: readonly PdRow[]): Promise<void> => region.write(term, some);
    this.#storeCommands = new StoreCommands(this.registry, rows, deadMs, write);
    this.#controller =
      scheduling &&
      new OperatorController({
        ...scheduling,
        env,
        clusterId: region.clusterId,
        registry: this.registry,
        drained: this.#storeCommands.drained,
        steering: () => this.#steering,
        confirm: () => region.confirm(term),
      });
    this.#traffic = new TrafficHistory(env.clock);
    this.#load = new LoadHistory(env.clock, registry.known);
    registry.watchRoutes((before, after) => this.#load.recordRoute(before, after));
    this.#reportedMs = nowMs;
  }

  /** @throws (rejects) as OwnRegion.confirm; FormatError, CorruptionError */
  static async begin(env: Env, region: OwnRegion, term: number, options: PdOptions): Promise<Leadership> {
    // After the confirmation, this member has applied everything that earlier leaders committed.
    await region.confirm(term);
    return new Leadership(env, region, term, region.rows(), options);
  }

  /** Allocates timestamps and returns the first one. @throws (rejects) as TsoAllocator.timestamps */
  timestamps({ count, above, oldest }: TimestampCall, confirmer: Confirmer): Promise<number> {
    this.#reads.record(this.#env.clock.monotonicMs(), oldest);
    return this.allocator.timestamps({ count, above }, confirmer);
  }

  /** Processes the periodic report of a store, and resolves to the current safe points. */
  async report({ status, oldest }: ReportCall): Promise<SafePoints> {
    const nowMs = this.#env.clock.monotonicMs();
    this.#reads.record(nowMs, oldest);
    this.allocator.recordClock(status);
    await this.#reports.add(status, nowMs);
    return this.safePoints;
  }

  /** The schedulers and the safe points advance only between two reports, so they never act on a part of one. */
  async #applyReport(status: ReportedStatus, arrivedMs: number): Promise<void> {
    const { clock } = this.#env;
    const peerIds: number[] = [];
    await forEachSlice(clock, status.regions, (regions) => {
      for (const { peerId } of regions) peerIds.push(peerId);
      this.registry.applyRegions(status, regions, arrivedMs);
      this.allocator.applyRegions(regions);
    });
    this.registry.applyStore(status, peerIds, arrivedMs);
    this.registry.ban(this.#region.record.bannedStores);
    this.allocator.applyStore(status);
    this.#load.recordReport(status);
    // The event loop gets a turn after a large report, and between two reports of any size.
    if (status.regions.length > SLICE_LENGTH || !this.#reports.isEmpty) await clock.nextTurn();
    const nowMs = clock.monotonicMs();
    // Either this process was paused or all stores were unreachable. Neither is evidence that a particular store has
    // died.
    if (nowMs - this.#reportedMs > AWAY_MS) this.registry.resetSilence(nowMs);
    this.#reportedMs = nowMs;
    void this.#traffic.sample(this.registry.routes, nowMs, clock.nowMs());
    this.#controller?.tick(nowMs);
    if (nowMs - this.#roundMs < ROUND_MS || this.#isPersisting) return;
    if (checksInvariants(this.#env)) {
      this.registry.checkInvariants();
      this.allocator.checkInvariants();
    }
    void this.#persist(nowMs);
  }

  /** The metrics of the PD leader. */
  get metrics(): object {
    const nowMs = this.#env.clock.monotonicMs();
    return {
      ...this.#controller?.metrics,
      ...healthMetrics(this.#storeCommands.report(nowMs), this.registry.routes, nowMs),
    };
  }

  /**
   * Runs a command on a store (drain, undrain, remove or list) and returns all stores and operators.
   * @throws (rejects) NokvError, as StoreCommands.run
   */
  async stores(call: StoresCall): Promise<StoresReport> {
    const nowMs = this.#env.clock.monotonicMs();
    this.registry.ban(this.#region.record.bannedStores);
    await this.#storeCommands.run(call, nowMs);
    return this.#storesReport(nowMs);
  }

  #storesReport(nowMs: number): StoresReport {
    return {
      stores: this.#storeCommands.report(nowMs),
      operators: this.#controller?.report(nowMs) ?? [],
      snapshots: this.registry.snapshots.list(nowMs),
      steering: this.#steering,
    };
  }

  /** The pause and the leader evictions that are in force. They are in the cluster record, which every member has. */
  get #steering(): ActiveSteering | undefined {
    const { record, clocks } = this.#region;
    return record.steering && activeSteering(record.steering, clocks.confirmedWallMs);
  }

  /** Returns the named dashboard view as JSON. @throws (rejects) NokvError NOKV_NOT_FOUND for an unknown name */
  async view(name: string): Promise<string> {
    if (name === MEMBERS_VIEW) return JSON.stringify(this.#region.members());
    if (name === LOAD_VIEW) return this.#load.json();
    const { clock } = this.#env;
    const nowMs = clock.monotonicMs();
    if (name === CLUSTER_VIEW) {
      const report = this.#storesReport(nowMs);
      const head = clusterView(this.#region.clusterId, this.registry, report, nowMs, []);
      return clusterViewJson(clock, head, this.registry.routes, nowMs);
    }
    return JSON.stringify(trafficView(this.#traffic, name));
  }

  /** Persists the changes of the registry and the next safe points. If the write fails, the next round retries it. */
  async #persist(nowMs: number): Promise<void> {
    this.#isPersisting = true;
    this.#roundMs = nowMs;
    this.allocator.refresh();
    this.registry.forgetOld(nowMs);
    const safePoints = this.#nextSafePoints(nowMs);
    const write = (rows: readonly PdRow[]): Promise<void> => this.#region.write(this.term, rows);
    try {
      if (safePoints !== this.safePoints) await write([safePointsRow(safePoints)]);
      this.safePoints = safePoints;
      for (let i = 0; i < ROUND_WRITES_MAX; i++) if (!(await this.registry.persistNext(write))) break;
    } catch (error) {
      this.#env.log.write('warn', 'control plane cannot write', { message: String(error) });
    }
    this.#isPersisting = false;
  }

  #nextSafePoints(nowMs: number): SafePoints {
    const oldestRead = this.#reads.at(nowMs);
    const timeMs = this.allocator.nowMs;
    if (oldestRead === undefined || timeMs === undefined) return this.safePoints;
    const { routes, isComplete } = this.registry;
    const facts = { nowMs: timeMs, oldestRead, routes, isComplete };
    // A new leader that has missed a change of the window learns it from the stores while `#reads` still has no answer.
    const historyMs = historyMsOf(this.#region.record, this.#defaultHistoryMs);
    const stepMs = this.#defaultHistoryMs / HISTORY_STEPS;
    const next = nextSafePoints(this.safePoints, { ...facts, historyMs, stepMs });
    if (checksInvariants(this.#env)) assertSafePointsAdvance(this.safePoints, next, oldestRead);
    const { safePoint, released } = this.safePoints;
    return next.safePoint === safePoint && next.released === released ? this.safePoints : next;
  }
}

/**
 * Computes PD's health metrics: the number of stores in each state, and the number of degraded regions.
 * `nowMs` is monotonic.
 */
function healthMetrics(stores: readonly ReportedStore[], routes: readonly KnownRoute[], nowMs: number): HealthMetrics {
  const states = { up: 0, silent: 0, dead: 0, draining: 0, drained: 0 };
  for (const { state } of stores) states[state]++;
  let [led, short] = [0, 0];
  for (const { status, heardMs, isMissingPeer } of routes) {
    if (status === undefined || nowMs - heardMs > SILENT_MS) continue;
    led++;
    if (isMissingPeer) short++;
  }
  return {
    stores_by_state: states,
    regions_without_leader: routes.length - led,
    regions_missing_member: short,
  };
}

/**
 * The reports of stores that the PD leader has received and not yet applied. They are applied one after the other, and
 * a large one in slices (slices.ts), so that timestamps do not wait for it. The decoded objects of a slice die young,
 * which keeps garbage collections short.
 *
 * A store that gets no response sends a new report. That report takes the place of a waiting one, so the queue holds at
 * most one report per store, and every store gets its turn.
 */
class ReportQueue {
  readonly #apply: ApplyReport;
  /** The reports whose turn has not come, by store id. */
  readonly #waiting = new Map<number, Waiting>();
  readonly #applies = new SerialQueue();

  constructor(apply: ApplyReport) {
    this.#apply = apply;
  }

  /** True if no report waits for its turn. */
  get isEmpty(): boolean {
    return this.#waiting.size === 0;
  }

  /** Resolves when this report, or a later one of the same store, has been applied. @throws (rejects) as `apply` */
  add(status: ReportedStatus, arrivedMs: number): Promise<void> {
    const earlier = this.#waiting.get(status.storeId);
    if (earlier !== undefined) return Object.assign(earlier, { status, arrivedMs }).applied;
    const applied = this.#applies.run(() => {
      this.#waiting.delete(waiting.status.storeId);
      return this.#apply(waiting.status, waiting.arrivedMs);
    });
    const waiting: Waiting = { status, arrivedMs, applied };
    this.#waiting.set(status.storeId, waiting);
    return applied;
  }
}
