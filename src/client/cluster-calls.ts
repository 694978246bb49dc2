/**
 * The calls of a client, whichever regions their rows are in: each goes to the leader of its region; one that touches several is cut, and
 * is of one moment all the same. Locks that are in the way are resolved, and a region that has another range by now is looked for again.
 */
import { compareArrays } from '../base/bytes.js';
import type { Env } from '../base/env.js';
import { ClosedError, ConflictError, hasCode, NokvError, TimeoutError } from '../base/errors.js';
import { wallMsOf } from '../raft/region/timestamp.js';
import type {
  Call,
  FoundValue,
  GetCall,
  ReadMoment,
  Result,
  ScanCall,
  SettleCall,
  TimestampCall,
  WriteCall,
} from '../rpc/calls.js';
import type { CallQueue } from './call-queue.js';
import { lockOf, LockResolver, type MetLock } from './lock-resolver.js';
import type { Nodes } from './nodes.js';
import { WriteName } from './pending-call.js';
import type { Route } from './routes.js';
import { splitWrite, type WritePart } from './split-write.js';
import { Timestamps } from './timestamps.js';
import { commitAcross, type TwoPhaseHost } from './two-phase.js';

type ResultOf<K extends Result['kind']> = Extract<Result, { readonly kind: K }>;

const WAIT_MS_MIN = 2;
const WAIT_MS_MAX = 50;
/** Between two questions to all nodes. */
const REFRESH_MS = 50;

export class ClusterCalls {
  readonly timestamps: Timestamps;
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
    this.#running = new Set();
    this.#isClosed = false;
    this.#heardMs = 0;
    this.#heardAtMs = 0;
    this.#twoPhase = {
      clock: env.clock,
      locks: this.#locks,
      settle,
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
        const { regionId } = part.route;
        for (;;) {
          try {
            return resultOf('write', await queue.run('commit', call, 0, regionId, endMs)).unmet;
          } catch (error) {
            const lock = lockOf(error);
            if (lock === undefined) throw error;
            // Somebody is about to write there: it will not be as it was read.
            if (!(await this.#locks.resolve(lock, endMs))) return 0;
          }
        }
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
    running.then(end, end);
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
    const sent = new WriteName();
    for (;;) {
      try {
        if (call.kind === 'get') return await this.#get(name, call, bytes, endMs);
        if (call.kind === 'scan') return await this.#scan(name, call, endMs);
        if (call.kind === 'estimate') {
          const route = await this.#routeOf(name, call.start, endMs);
          return await this.#ask(name, call, 0, route?.regionId ?? 0, endMs);
        }
        return await this.#write(name, call, bytes, endMs, sent);
      } catch (error) {
        const isFree = 'at' in call && call.at === undefined;
        if (isFree && isGivenUp(error) && this.nowMs() < endMs) {
          // A region has refused the moment: a later one will do.
          await this.#env.clock.sleep(WAIT_MS_MAX);
        } else {
          if (!hasCode(error, 'NOKV_EPOCH')) throw endOf(error, sent);
          await this.#refresh(name, endMs, error).catch((late: unknown) => {
            throw endOf(late, sent);
          });
        }
      }
    }
  }

  /** Another range, or one that nobody has told of. @throws TimeoutError */
  async #refresh(name: string, endMs: number, cause?: unknown): Promise<void> {
    if (this.nowMs() + REFRESH_MS >= endMs) {
      const message = `Cannot ${name}: no node has the region of a key`;
      throw new TimeoutError(message, { outcome: 'none', cause, hint: 'Look with nokv regions' });
    }
    await this.#askNodes();
  }

  #askNodes(): Promise<void> {
    return Promise.race([this.#nodes.refresh(), this.#env.clock.sleep(REFRESH_MS)]);
  }

  /** To the leader of a region, again when a lock was in the way. */
  async #ask(
    name: string,
    call: Call,
    bytes: number,
    regionId: number,
    endMs: number,
    write = new WriteName(),
  ) {
    for (let waitMs = WAIT_MS_MIN; ; waitMs = Math.min(2 * waitMs, WAIT_MS_MAX)) {
      try {
        const result = await this.#queue.run(name, call, bytes, regionId, endMs, write);
        this.#hearTime(result);
        return result;
      } catch (error) {
        const lock = lockOf(error);
        if (lock === undefined) throw error;
        if (!(await this.#locks.resolve(lock, endMs))) await this.#env.clock.sleep(waitMs);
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
    if (!routes.isSplit) {
      const only = routes.list[0]?.regionId ?? 0;
      return this.#ask(name, { ...call, at: pastOf(call.at, only) }, bytes, only, endMs);
    }
    const groups = new Map<number, Uint8Array[]>();
    const regions: number[] = [];
    for (const key of call.keys) {
      const route = routes.find(key) ?? (await this.#routeOf(name, key, endMs));
      const regionId = route?.regionId ?? 0;
      regions.push(regionId);
      const keys = groups.get(regionId);
      if (keys === undefined) groups.set(regionId, [key]);
      else keys.push(key);
    }
    if (groups.size <= 1) {
      const regionId = regions[0] ?? (call.at?.regionId || (routes.list[0]?.regionId ?? 0));
      return this.#ask(name, { ...call, at: pastOf(call.at, regionId) }, bytes, regionId, endMs);
    }
    const at = call.at ?? momentAt(await this.timestamps.next(0, endMs));
    const found = new Map<number, FoundValue[]>();
    let nowMs = 0;
    const asking = [...groups].map(async ([regionId, keys]) => {
      const result = resultOf(
        'get',
        await this.#ask(name, { ...call, keys, at }, bytes, regionId, endMs),
      );
      found.set(regionId, [...result.values] as FoundValue[]);
      nowMs = Math.max(nowMs, result.nowMs);
    });
    await Promise.all(asking);
    // A region whose values were many has told of the first ones only.
    const values: (FoundValue | undefined)[] = [];
    for (const regionId of regions) {
      const next = found.get(regionId) ?? [];
      if (next.length === 0) break;
      values.push(next.shift());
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
      const regionId = route?.regionId ?? 0;
      const limits = {
        rowsMax: call.rowsMax - rows.length,
        bytesMax: call.bytesMax - bytes,
        at: isWhole && rows.length === 0 && at === call.at ? pastOf(at, regionId) : at,
      };
      const asked = await this.#ask(name, { ...call, ...part, ...limits }, 0, regionId, endMs);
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
    const askOne = (regionId = 0): Promise<Result> =>
      this.#ask(name, call, bytes, regionId, endMs, sent);
    if (!routes.isSplit) return askOne(routes.list[0]?.regionId);
    let parts = splitWrite(routes, call);
    while (parts === undefined) {
      await this.#refresh(name, endMs);
      parts = splitWrite(routes, call);
    }
    const [first] = parts;
    if (first === undefined) return { kind: 'write', unmet: -1 };
    if (parts.length === 1) return askOne(first.route.regionId);
    if (sent.isInDoubt) {
      const message = `Cannot ${name}: its region was split before anybody could say what became of it`;
      throw new TimeoutError(message, { outcome: 'unknown' });
    }
    if (call.operations.length === 0) return this.#askParts(name, parts, endMs);
    // Nobody else reads at the timestamp of a transaction.
    const start = sent.isNamed ? 0 : (call.start ?? 0);
    sent.isNamed = true;
    const unmet = await commitAcross(this.#twoPhase, call, parts, endMs, start);
    return { kind: 'write', unmet };
  }

  /**
   * Without a row that is written by name: ranges are cleared region by region. What has not changed up to now was the same at any moment
   * since it was read, whichever region is asked first.
   */
  async #askParts(name: string, parts: readonly WritePart[], endMs: number): Promise<Result> {
    const ask = async (part: WritePart, clears: WritePart['clears']): Promise<number> => {
      const { conditions, unchanged, route, places } = part;
      const call = { kind: 'write', conditions, unchanged, clears, operations: [] } as const;
      const { unmet } = resultOf('write', await this.#ask(name, call, 0, route.regionId, endMs));
      return unmet < 0 ? -1 : (places[unmet] as number);
    };
    const unmet = Math.max(...(await Promise.all(parts.map((part) => ask(part, [])))));
    if (unmet < 0) {
      for (const part of parts) {
        if (part.clears.length > 0)
          await ask({ ...part, conditions: [], unchanged: [] }, part.clears);
      }
    }
    return { kind: 'write', unmet };
  }

  async #settle(key: Uint8Array, step: Omit<SettleCall, 'kind' | 'key'>, endMs: number) {
    for (;;) {
      const regionId = (await this.#routeOf('commit', key, endMs))?.regionId ?? 0;
      try {
        const call = { kind: 'settle', key, ...step } as const;
        return resultOf('settle', await this.#queue.run('commit', call, 0, regionId, endMs));
      } catch (error) {
        if (!hasCode(error, 'NOKV_EPOCH')) throw error;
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

/** Good for all regions. */
const momentAt = (timestamp: number): ReadMoment => {
  return { version: timestamp, timeMs: wallMsOf(timestamp), regionId: 0 };
};

/** A wall time, for what lies in one region: that alone knows what there was. */
function pastOf(at: ReadMoment | undefined, regionId: number): ReadMoment | undefined {
  return at?.version === 0 ? { ...at, regionId } : at;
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

/** What a caller is told when a write fails: somewhere it may have been done. */
function endOf(error: unknown, { isInDoubt }: WriteName): unknown {
  if (!isInDoubt || !(error instanceof NokvError) || error.outcome === 'unknown') return error;
  return new TimeoutError(error.message, { outcome: 'unknown', cause: error });
}
