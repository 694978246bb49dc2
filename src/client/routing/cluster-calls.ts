/**
 * The calls of a client, whichever regions their rows are in: each goes to the leader of its region; one that touches several is cut, and
 * is of one moment all the same. Locks that are in the way are resolved, and a region that has another range by now is looked for again.
 */
import { compareArrays } from '../../base/bytes.js';
import type { Env } from '../../base/env.js';
import { ClosedError, ConflictError, hasCode, NokvError, TimeoutError } from '../../base/errors.js';
import { wallMsOf } from '../../raftstore/region/timestamp.js';
import type {
  Call,
  FoundValue,
  GetCall,
  ReadMoment,
  Result,
  ScanCall,
  SettleCall,
  TimestampCall,
  TransactionId,
  WriteCall,
} from '../../rpc/messages/calls.js';
import type { EstimateCall } from '../../rpc/messages/kv.js';
import { CLUSTER_VERSION_OF_PROTOCOL_4 } from '../../rpc/messages/cluster-record.js';
import type { CallQueue } from './call-queue.js';
import { LockResolver, type MetLock } from '../txn/lock-resolver.js';
import type { Nodes } from './nodes.js';
import { WriteName } from './pending-call.js';
import { RetryPause } from './retry-pause.js';
import type { Route } from './routes.js';
import { SnapshotScopes } from '../snapshot-scopes.js';
import { splitWrite, type WritePart } from '../txn/split-write.js';
import { Timestamps } from './timestamps.js';
import { commitAcross, type TwoPhaseHost } from '../txn/two-phase-commit.js';

type ResultOf<K extends Result['kind']> = Extract<Result, { readonly kind: K }>;

/** Between two questions to all nodes. */
const REFRESH_MS = 50;

export class ClusterCalls {
  readonly timestamps: Timestamps;
  readonly scopes: SnapshotScopes;
  readonly #env: Env;
  readonly #queue: CallQueue;
  readonly #nodes: Nodes;
  readonly #locks: LockResolver;
  readonly #twoPhase: TwoPhaseHost;
  /** Those that take several steps. */
  readonly #running: Set<Promise<unknown>>;
  #isClosed: boolean;
  /** Wall milliseconds of a leader, and when they came, monotonic. */
  #heardMs: number;
  #heardAtMs: number;

  constructor(env: Env, queue: CallQueue, nodes: Nodes) {
    this.#env = env;
    this.#queue = queue;
    this.#nodes = nodes;
    this.timestamps = new Timestamps(env.clock, (call, endMs) => this.#askTimestamps(call, endMs));
    const settle: TwoPhaseHost['settle'] = (key, step, endMs) => this.#settle(key, step, endMs);
    this.#locks = new LockResolver(settle);
    this.scopes = new SnapshotScopes();
    this.#running = new Set();
    this.#isClosed = false;
    this.#heardMs = 0;
    this.#heardAtMs = 0;
    this.#twoPhase = {
      env,
      locks: this.#locks,
      settle,
      hasRangeLocks: () => nodes.record.version >= CLUSTER_VERSION_OF_PROTOCOL_4,
      commitPrimary: (id, commitTs, endMs) => this.#commitPrimary(id, commitTs, endMs),
      timestamp: (above, endMs) => this.timestamps.next(above, endMs),
      lock: async (transaction, part, start, endMs) => {
        const { conditions, unchanged, clears, operations, route } = part;
        const write = {
          conditions,
          unchanged,
          clears,
          operations,
          ...(start > 0 ? { start } : {}),
        };
        const call = { kind: 'lock', transaction, ...write } as const;
        return resultOf('lock', await queue.run('commit', call, 0, route.regionId, endMs));
      },
      validate: async (part, unchanged, start, version, endMs) => {
        const call = { kind: 'validate', unchanged, start, version } as const;
        const result = await queue.run('commit', call, 0, part.route.regionId, endMs);
        return resultOf('write', result).unmet;
      },
    };
  }

  nowMs(): number {
    return this.#env.clock.monotonicMs();
  }

  /** The time of the cluster, as it was heard last and what has passed since, wall milliseconds; 0: it was not heard yet. */
  get clusterMs(): number {
    return this.#heardMs === 0 ? 0 : Math.floor(this.#heardMs + this.nowMs() - this.#heardAtMs);
  }

  #hearTime(result: Result): void {
    if (!('nowMs' in result) || result.nowMs <= this.clusterMs) return;
    this.#heardMs = result.nowMs;
    this.#heardAtMs = this.nowMs();
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Are there several regions? Then a moment that all of them know has to come from the control plane. */
  get isSplit(): boolean {
    return this.#nodes.routes.isSplit;
  }

  /**
   * The present, for reads of whatever rows; undefined: the first read will name it, because one region has them all.
   * @throws (rejects) TimeoutError when the control plane does not answer within `patienceMs`
   */
  async moment(patienceMs = this.#queue.timeoutMs): Promise<ReadMoment | undefined> {
    // The client has connected before a region had started.
    if (this.#nodes.routes.list.length === 0) await this.#askNodes();
    if (!this.isSplit) return undefined;
    return momentAt(await this.timestamps.next(0, this.nowMs() + patienceMs));
  }

  /** The region of a key, as far as it is known; else 0. */
  regionOf(key: Uint8Array): number {
    return this.#nodes.routes.find(key)?.regionId ?? 0;
  }

  /** `bytes`: of what is sent. @throws (rejects) as the calls of ClusterClient */
  run(name: string, call: Call, bytes: number): Promise<Result> {
    if (this.#isClosed) return Promise.reject(new ClosedError(name, 'client'));
    const endMs = this.nowMs() + this.#queue.timeoutMs;
    const running = this.#run(name, call, bytes, endMs);
    this.#running.add(running);
    const end = (): boolean => this.#running.delete(running);
    running.then(end, (error: unknown) => {
      // The refusal may be for a time in the future: a realignment has set the cluster's wall time back. The next read learns it again.
      if (hasCode(error, 'NOKV_INVALID')) this.#heardMs = 0;
      end();
    });
    return running;
  }

  async #run(name: string, call: Call, bytes: number, endMs: number): Promise<Result> {
    if (
      call.kind !== 'get' &&
      call.kind !== 'scan' &&
      call.kind !== 'write' &&
      call.kind !== 'estimate'
    ) {
      return this.#queue.run(name, call, bytes, 0, endMs);
    }
    if (call.kind === 'get' || call.kind === 'scan') this.scopes.mustCover(call);
    const sent = new WriteName();
    try {
      return await this.#retry(name, call, bytes, endMs, sent);
    } catch (error) {
      throw sent.failure(error);
    }
  }

  /** Starts again when a region has another range, or refuses a snapshot that this call has chosen itself. */
  async #retry(
    name: string,
    call: GetCall | ScanCall | WriteCall | EstimateCall,
    bytes: number,
    endMs: number,
    sent: WriteName,
  ): Promise<Result> {
    let pause: RetryPause | undefined;
    for (;;) {
      try {
        if (call.kind === 'get') return await this.#get(name, call, bytes, endMs);
        if (call.kind === 'scan') return await this.#scan(name, call, endMs);
        if (call.kind === 'write') return await this.#write(name, call, bytes, endMs, sent);
        return await this.#ask(name, call, 0, await this.#routeOf(name, call.start, endMs), endMs);
      } catch (error) {
        const isFree = 'at' in call && call.at === undefined;
        pause ??= new RetryPause(this.#env, name, endMs);
        if (isFree && isGivenUp(error)) await pause.wait(error as Error);
        else if (isStaleEpoch(error)) await this.#refresh(name, endMs, error);
        else throw error;
      }
    }
  }

  /** Asks the nodes for their regions again. @throws TimeoutError with outcome `none`; a caller that has sent a write adds its doubt */
  async #refresh(name: string, endMs: number, cause?: unknown): Promise<void> {
    const isOver = this.nowMs() + REFRESH_MS >= endMs;
    if (isOver || this.#env.simulation?.buggify('deadline at retry') === true) {
      const message = `Cannot ${name}: no node has the region of a key`;
      throw new TimeoutError(message, { outcome: 'none', cause, hint: 'Look with nokv regions' });
    }
    await this.#askNodes();
  }

  #askNodes(): Promise<void> {
    return Promise.race([this.#nodes.refresh(), this.#env.clock.sleep(REFRESH_MS)]);
  }

  /**
   * Sends a call to the leader of a region, and again after it has met a lock. Without a route the store finds the region. A read that
   * takes a snapshot names the epoch of the route, so that the range of the snapshot is known.
   */
  async #ask(
    name: string,
    call: Call,
    bytes: number,
    route: Route | undefined,
    endMs: number,
    write = new WriteName(),
  ): Promise<Result> {
    const takesSnapshot = route !== undefined && 'at' in call && call.at === undefined;
    const [regionId, epoch] = [route?.regionId ?? 0, takesSnapshot ? route.rangeVersion : 0];
    let pause: RetryPause | undefined;
    for (;;) {
      try {
        const result = await this.#queue.run(name, call, bytes, regionId, endMs, write, epoch);
        this.#hearTime(result);
        if (takesSnapshot && 'at' in result) this.scopes.add(result.at, route);
        return result;
      } catch (error) {
        pause ??= new RetryPause(this.#env, name, endMs);
        await this.#locks.beforeRetry(error, pause, endMs);
      }
    }
  }

  /** Of a key; undefined: nothing is known of any region yet, and whoever is asked finds it. */
  async #routeOf(name: string, key: Uint8Array | undefined, endMs: number) {
    const { routes } = this.#nodes;
    if (routes.list.length === 0) return undefined;
    for (;;) {
      const route = routes.find(key);
      if (route !== undefined) return route;
      await this.#refresh(name, endMs);
    }
  }

  async #get(name: string, call: GetCall, bytes: number, endMs: number): Promise<Result> {
    const { routes } = this.#nodes;
    const askOne = (route: Route | undefined): Promise<Result> =>
      this.#ask(name, { ...call, at: pastOf(call.at, route) }, bytes, route, endMs);
    if (!routes.isSplit) return askOne(routes.list[0]);
    const groups = new Map<Route | undefined, Uint8Array[]>();
    const regions: (Route | undefined)[] = [];
    for (const key of call.keys) {
      const route = routes.find(key) ?? (await this.#routeOf(name, key, endMs));
      regions.push(route);
      const keys = groups.get(route);
      if (keys === undefined) groups.set(route, [key]);
      else keys.push(key);
    }
    if (groups.size <= 1) {
      return askOne(regions[0] ?? routes.byId(call.at?.regionId ?? 0) ?? routes.list[0]);
    }
    const at = call.at ?? momentAt(await this.timestamps.next(0, endMs));
    // Each list is reversed, so that its next value is the last one.
    const found = new Map<Route | undefined, (FoundValue | undefined)[]>();
    let nowMs = 0;
    const asking = [...groups].map(async ([route, keys]) => {
      const asked = await this.#ask(name, { ...call, keys, at }, bytes, route, endMs);
      const result = resultOf('get', asked);
      found.set(route, [...result.values].reverse());
      nowMs = Math.max(nowMs, result.nowMs);
    });
    await Promise.all(asking);
    // A region whose values were many has told of the first ones only.
    const values: (FoundValue | undefined)[] = [];
    for (const route of regions) {
      const next = found.get(route) ?? [];
      if (next.length === 0) break;
      values.push(next.pop());
    }
    return { kind: 'get', values, at, nowMs };
  }

  async #scan(name: string, call: ScanCall, endMs: number): Promise<Result> {
    const rows: ResultOf<'scan'>['rows'][number][] = [];
    let { start, end, at } = call;
    let bytes = 0;
    for (;;) {
      const route = await this.#routeOfScan(name, { ...call, start, end }, endMs);
      const part = partIn(route, start, end);
      const isWhole = part.start === start && part.end === end;
      if (at === undefined && !isWhole) at = momentAt(await this.timestamps.next(0, endMs));
      const limits = {
        rowsMax: call.rowsMax - rows.length,
        bytesMax: call.bytesMax - bytes,
        at: isWhole && rows.length === 0 && at === call.at ? pastOf(at, route) : at,
      };
      const asked = await this.#ask(name, { ...call, ...part, ...limits }, 0, route, endMs);
      const page = resultOf('scan', asked);
      for (const row of page.rows) {
        rows.push(row);
        bytes += row.key.length + row.value.length;
      }
      const isEnd = page.isEnd && isWhole;
      const isFull = rows.length >= call.rowsMax || bytes >= call.bytesMax;
      if (!page.isEnd || isEnd || isFull) return { ...page, rows, isEnd, at: at ?? page.at };
      if (call.isReverse) end = part.start;
      else start = part.end;
    }
  }

  async #routeOfScan(name: string, { start, end, isReverse }: ScanCall, endMs: number) {
    if (!isReverse) return this.#routeOf(name, start, endMs);
    const { routes } = this.#nodes;
    if (routes.list.length === 0) return undefined;
    for (;;) {
      const route = routes.findBelow(end);
      if (route !== undefined) return route;
      await this.#refresh(name, endMs);
    }
  }

  /** `sent`: of attempts so far. Whichever region has the rows now knows them, too. */
  async #write(
    name: string,
    call: WriteCall,
    bytes: number,
    endMs: number,
    sent: WriteName,
  ): Promise<Result> {
    const { routes } = this.#nodes;
    const askOne = (route: Route | undefined): Promise<Result> =>
      this.#ask(name, call, bytes, route, endMs, sent);
    if (!routes.isSplit) return askOne(routes.list[0]);
    let parts = splitWrite(routes, call);
    while (parts === undefined) {
      await this.#refresh(name, endMs);
      parts = splitWrite(routes, call);
    }
    const [first] = parts;
    if (first === undefined) return { kind: 'write', unmet: -1 };
    if (parts.length === 1) return askOne(first.route);
    if (sent.isInDoubt) {
      const message = `Cannot ${name}: its region was split before anybody could say what became of it`;
      throw new TimeoutError(message, { outcome: 'unknown' });
    }
    if (call.operations.length === 0) {
      const cleared = parts.find(({ clears }) => clears.length > 0)?.clears[0];
      if (cleared === undefined) return this.#checkParts(name, parts, endMs);
      // A two-phase commit needs a primary key. Deleting the first key of a cleared range changes nothing about the write.
      const key = cleared.start ?? new Uint8Array(0);
      const operations = [{ type: 'del', family: cleared.family, key } as const];
      return this.#write(name, { ...call, operations }, bytes, endMs, sent);
    }
    // Nobody else reads at the timestamp of a transaction.
    const start = sent.isNamed ? 0 : (call.start ?? 0);
    sent.isNamed = true;
    const unmet = await commitAcross(this.#twoPhase, call, parts, endMs, start);
    return { kind: 'write', unmet };
  }

  /**
   * Checks the conditions and reads of a write that changes nothing. Rows that are unchanged up to now were the same at any time since
   * they were read, so the order in which the regions answer does not matter.
   */
  async #checkParts(name: string, parts: readonly WritePart[], endMs: number): Promise<Result> {
    const checks = parts.map(async ({ conditions, unchanged, route, places }) => {
      const call = { kind: 'write', conditions, unchanged, operations: [] } as const;
      const { unmet } = resultOf('write', await this.#ask(name, call, 0, route, endMs));
      return unmet < 0 ? -1 : (places[unmet] as number);
    });
    return { kind: 'write', unmet: (await Promise.all(checks)).find((place) => place >= 0) ?? -1 };
  }

  /** One `WriteName` covers all attempts, in whichever region the primary key is by then, so that doubt is never forgotten. */
  async #commitPrimary(
    transaction: TransactionId,
    version: number,
    endMs: number,
  ): Promise<ResultOf<'settle'>> {
    const step = { transaction, step: 'commit', version, isOverdue: false } as const;
    const sent = new WriteName();
    this.#env.simulation?.beforeCommit(transaction.primary.key);
    try {
      return await this.#settle(transaction.primary.key, step, endMs, sent);
    } catch (error) {
      throw sent.failure(error);
    } finally {
      if (sent.isInDoubt) this.#env.simulation?.reach('commit in doubt');
    }
  }

  async #settle(
    key: Uint8Array,
    step: Omit<SettleCall, 'kind' | 'key'>,
    endMs: number,
    sent = new WriteName(),
  ): Promise<ResultOf<'settle'>> {
    const call = { kind: 'settle', key, ...step } as const;
    for (;;) {
      const regionId = (await this.#routeOf('commit', key, endMs))?.regionId ?? 0;
      try {
        return resultOf('settle', await this.#queue.run('commit', call, 0, regionId, endMs, sent));
      } catch (error) {
        if (!isStaleEpoch(error)) throw error;
        if (sent.isInDoubt && step.step === 'commit') {
          this.#env.simulation?.reach('commit in doubt meets a new epoch');
        }
        await this.#refresh('commit', endMs, error);
      }
    }
  }

  async #askTimestamps(call: TimestampCall, endMs: number): Promise<number> {
    return resultOf('numbers', await this.#queue.run('begin', call, 0, 0, endMs)).first;
  }

  /** Of a client that may have died. False: that is not known yet. @throws (rejects) as a call of a client */
  settleLock(lock: MetLock): Promise<boolean> {
    return this.#locks.resolve(lock, this.nowMs() + this.#queue.timeoutMs);
  }

  /** Takes no more calls; resolves when those that there are have ended. Idempotent. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.allSettled([...this.#running]);
    await this.#queue.close();
  }
}

/** No region shows that moment any more, or one cannot. */
export function isGivenUp(error: unknown): boolean {
  return error instanceof ConflictError && error.details['reason'] === 'history';
}

/** True for the refusal itself. `hasCode` also matches a timeout that it has caused, whose write may be in doubt. */
const isStaleEpoch = (error: unknown): boolean =>
  error instanceof NokvError && error.code === 'NOKV_EPOCH';

/** Good for all regions. */
const momentAt = (timestamp: number): ReadMoment => {
  return { version: timestamp, timeMs: wallMsOf(timestamp), regionId: 0 };
};

/** A wall time, for what lies in one region: that alone knows what there was. */
function pastOf(at: ReadMoment | undefined, route: Route | undefined): ReadMoment | undefined {
  return at?.version === 0 ? { ...at, regionId: route?.regionId ?? 0 } : at;
}

/** What a region has of a range. */
function partIn(
  route: Route | undefined,
  start: Uint8Array | undefined,
  end: Uint8Array | undefined,
) {
  if (route === undefined) return { start, end };
  const isBefore =
    route.start !== undefined && (start === undefined || compareArrays(start, route.start) < 0);
  const isBehind =
    route.end !== undefined && (end === undefined || compareArrays(end, route.end) > 0);
  return { start: isBefore ? route.start : start, end: isBehind ? route.end : end };
}

/** @throws NokvError NOKV_REFUSED for a result of another kind */
export function resultOf<K extends Result['kind']>(kind: K, result: Result): ResultOf<K> {
  if (result.kind === kind) return result as ResultOf<K>;
  throw new NokvError('NOKV_REFUSED', 'Cannot understand the node: it has answered something else');
}
