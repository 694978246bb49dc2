/**
 * The upper layer of routing and retries: maps each key-value call to the regions that hold its keys. call-queue.ts, the layer
 * below, finds a region's leader and handles failovers.
 *
 * A call within one region goes to that region as it is. A call that spans regions is split:
 *
 *   get    reads the regions in parallel, at one timestamp from PD
 *   scan   reads the regions in key order at one timestamp from PD, until the page is full
 *   write  runs a two-phase commit (txn/two-phase-commit.ts)
 *
 * Three kinds of refusal are handled here, each until the deadline of the call:
 *
 * - A stale epoch means that a region was split or merged. The client refreshes its routes and divides the call again.
 * - A lock belongs to another transaction. The client resolves it (txn/lock-resolver.ts) or waits, and sends the call again.
 * - A region can no longer serve a snapshot. If this layer chose the snapshot, it starts again with a new one.
 *
 * A write keeps its request id through all of these retries, so the client never forgets that an earlier attempt is in doubt.
 */
import { compareArrays } from '../../base/bytes.js';
import type { Env } from '../../base/env.js';
import { ClosedError, ConflictError, hasCode, NokvError, TimeoutError } from '../../base/errors.js';
import { WaitLines } from '../../engine/txn/wait-lines.js';
import { containsKey } from '../../raftstore/region/contains.js';
import { wallMsOf } from '../../raftstore/region/timestamp.js';
import type { BackupCall } from '../../rpc/messages/backup.js';
import type { ContentDigestCall } from '../../rpc/messages/admin.js';
import type { Call, Result } from '../../rpc/messages/calls.js';
import { CLUSTER_VERSION_OF_PROTOCOL_4 } from '../../rpc/messages/cluster-record.js';
import type { ExecuteCall } from '../../rpc/messages/execute.js';
import { type BulkCall, keysOfBulkCall } from '../../rpc/messages/ingest.js';
import type {
  EstimateCall,
  FoundValue,
  GetCall,
  ReadSnapshot,
  ScanCall,
  WriteCall,
} from '../../rpc/messages/kv.js';
import type { TimestampCall } from '../../rpc/messages/pd.js';
import type { ResolveCall, TransactionId } from '../../rpc/messages/txn.js';
import type { CallQueue } from './call-queue.js';
import { commitAtTurn, commitInLine, contendedRow, keysToWaitFor } from '../txn/commit-line.js';
import { largeCommit, type LargeWrite } from '../txn/large-commit.js';
import { LockResolver, type LockInfo } from '../txn/lock-resolver.js';
import {
  failsOnLock,
  type RangeWrite,
  type RangeWriteHost,
  surveyRanges,
  writeRanges,
} from '../txn/range-write.js';
import { type ReserveHost, type ReserveRequest, reserveRows } from '../txn/reserve-rows.js';
import type { Nodes } from './nodes.js';
import { WriteAttempts } from './pending-call.js';
import { RetryPause } from './retry-pause.js';
import { noRoute, type Route } from './routes.js';
import { SnapshotScopes } from '../snapshot-scopes.js';
import { isSingleStep, splitWrite, type Write, type WritePart } from '../txn/split-write.js';
import { Timestamps } from './timestamps.js';
import { WriteOrder } from './write-order.js';
import { twoPhaseCommit, type TwoPhaseHost } from '../txn/two-phase-commit.js';

type ResultOf<K extends Result['kind']> = Extract<Result, { readonly kind: K }>;

/** The longest wait for the nodes' responses when the routes are refreshed. */
const REFRESH_MS = 50;

export class ClusterCalls {
  readonly timestamps: Timestamps;
  readonly scopes: SnapshotScopes;
  readonly order: WriteOrder;
  /** Counts the attempts of reads and writes that have met the lock of a transaction. */
  locksMet = 0;
  readonly #env: Env;
  readonly #queue: CallQueue;
  readonly #nodes: Nodes;
  readonly #locks: LockResolver;
  readonly #twoPhase: TwoPhaseHost;
  readonly #reserveHost: ReserveHost;
  readonly #commitLines: WaitLines;
  /** The running calls, which `close` waits for. Each may consist of several requests. */
  readonly #running: Set<Promise<unknown>>;
  #isClosed: boolean;
  /** The latest wall time that a leader has reported, and the monotonic time at which it arrived. */
  #reportedMs: number;
  #reportedAtMs: number;

  constructor(env: Env, queue: CallQueue, nodes: Nodes) {
    this.#env = env;
    this.#queue = queue;
    this.#nodes = nodes;
    this.timestamps = new Timestamps(env.clock, (call, endMs) =>
      this.#requestTimestamps(call, endMs),
    );
    const sendTxnStep: TwoPhaseHost['sendTxnStep'] = (key, step, endMs) =>
      this.#sendTxnStep(key, step, endMs);
    this.#locks = new LockResolver(sendTxnStep);
    this.#commitLines = new WaitLines(env.clock);
    this.scopes = new SnapshotScopes();
    this.order = new WriteOrder(env.clock, queue.timeoutMs);
    this.#running = new Set();
    this.#isClosed = false;
    this.#reportedMs = 0;
    this.#reportedAtMs = 0;
    this.#reserveHost = {
      clock: env.clock,
      split: (write) => splitWrite(nodes.routes, write),
      isClosed: () => this.#isClosed,
      send: (call, route, endMs) =>
        this.#send('reserve', call, 0, route, Math.min(endMs, this.#nextEndMs())),
      sendOnce: (call, route, endMs) => queue.run('reserve', call, 0, route.regionId, endMs),
    };
    this.#twoPhase = {
      env,
      locks: this.#locks,
      sendTxnStep,
      hasRangeLocks: () => this.hasRangeLocks,
      commitPrimary: (id, commitTs, endMs) => this.#commitPrimary(id, commitTs, endMs),
      timestamp: (above, endMs) => this.timestamps.next(above, endMs),
      prewrite: async (transaction, part, { startTs = 0, holder }, endMs) => {
        const { conditions, unchanged, clears, operations, route } = part;
        const write = {
          conditions,
          unchanged,
          clears,
          operations,
          ...(startTs > 0 ? { startTs } : {}),
          ...(holder === undefined ? {} : { holder }),
        };
        const call = { kind: 'lock', transaction, ...write } as const;
        return resultOf('lock', await queue.run('commit', call, 0, route.regionId, endMs));
      },
      validate: async (part, unchanged, startTs, version, endMs) => {
        const call = { kind: 'validate', unchanged, startTs, commitTs: version } as const;
        const result = await queue.run('commit', call, 0, part.route.regionId, endMs);
        return resultOf('write', result).unmet;
      },
    };
  }

  nowMs(): number {
    return this.#env.clock.monotonicMs();
  }

  /**
   * An estimate of the cluster's wall time in milliseconds: the latest report plus the time since. It is 0 before the first
   * report.
   */
  get clusterMs(): number {
    return this.#reportedMs === 0
      ? 0
      : Math.floor(this.#reportedMs + this.nowMs() - this.#reportedAtMs);
  }

  #recordTime(result: Result): void {
    if (!('nowMs' in result) || result.nowMs <= this.clusterMs) return;
    this.#reportedMs = result.nowMs;
    this.#reportedAtMs = this.nowMs();
  }

  /** The time that one call may take, including its retries. */
  get timeoutMs(): number {
    return this.#queue.timeoutMs;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** The number of banned stores, which grows with every recovery from a lost majority. */
  get bans(): number {
    return this.#nodes.record.bannedStores.length;
  }

  /** The cluster version, as the nodes have last reported it. */
  get clusterVersion(): number {
    return this.#nodes.record.version;
  }

  /** True if the cluster version allows `execute` calls and reservations. */
  get mayExecute(): boolean {
    return this.clusterVersion >= CLUSTER_VERSION_OF_PROTOCOL_4;
  }

  /** True if the stores lock the ranges that a prewrite clears. Range deletes need that. */
  get hasRangeLocks(): boolean {
    return this.clusterVersion >= CLUSTER_VERSION_OF_PROTOCOL_4;
  }

  /** True if the cluster has several regions. A snapshot that is valid in all of them must then come from PD. */
  get isSplit(): boolean {
    return this.#nodes.routes.isSplit;
  }

  /**
   * Returns a snapshot of the present that is valid for all keys. Returns undefined if the cluster has a single region, whose
   * response to the first read then names the snapshot.
   * @throws (rejects) TimeoutError if PD does not respond within `timeoutMs`
   */
  async snapshot(timeoutMs = this.#queue.timeoutMs): Promise<ReadSnapshot | undefined> {
    // There are no routes if the client connected before any region had started.
    if (this.#nodes.routes.list.length === 0) await this.#reloadRoutes();
    if (!this.isSplit) return undefined;
    return snapshotAt(await this.timestamps.next(0, this.nowMs() + timeoutMs));
  }

  /** Returns the id of the region that contains the key according to the cached routes, or 0 if there is none. */
  regionOf(key: Uint8Array): number {
    return this.#nodes.routes.find(key)?.regionId ?? 0;
  }

  /** Returns the bounds of the region that contains the key, according to the cached routes. */
  rangeOf(key: Uint8Array): Pick<Route, 'start' | 'end'> | undefined {
    return this.#nodes.routes.find(key);
  }

  /**
   * Routes and runs a call. `name` is the operation's name in error messages, and `bytes` is the size of its payload. The commit of a
   * managed transaction passes `afterWait`, which may throw to withdraw it after a wait for other commits (txn/commit-line.ts).
   * @throws (rejects) the store's error, TimeoutError, BusyError or ClosedError
   */
  run(name: string, call: Call, bytes: number, afterWait?: () => void): Promise<Result> {
    if (this.#isClosed) return Promise.reject(new ClosedError(name, 'client'));
    return this.#watch(this.#start(name, call, bytes, this.#nextEndMs(), afterWait));
  }

  /**
   * Like `run`, for a plain write of the application, which takes effect after this client's earlier writes of the same keys
   * (write-order.ts). A write that is waiting for those still runs after `close`.
   */
  writeInOrder(name: string, call: WriteCall, bytes: number): Promise<Result> {
    if (this.#isClosed) return Promise.reject(new ClosedError(name, 'client'));
    const isMultiStep = !isSingleStep(this.#nodes.routes, call);
    const send = (endMs: number): Promise<Result> => this.#start(name, call, bytes, endMs);
    return this.#watch(this.order.run(name, call, bytes, isMultiStep, send));
  }

  #start(
    name: string,
    call: Call,
    bytes: number,
    endMs: number,
    afterWait?: () => void,
  ): Promise<Result> {
    const isManaged = afterWait !== undefined;
    const keys =
      call.kind === 'write' ? keysToWaitFor(this.#nodes.routes, call, isManaged) : undefined;
    if (keys === undefined) return this.#run(name, call, bytes, endMs);
    return commitInLine(this.#commitLines, keys, () => {
      afterWait?.();
      return this.#run(name, call, bytes, this.#nextEndMs());
    });
  }

  /** Makes `close` and `untilSettled` wait for a call, and returns its promise. */
  #watch(running: Promise<Result>): Promise<Result> {
    this.#running.add(running);
    const end = (): boolean => this.#running.delete(running);
    running.then(end, (error: unknown) => {
      // The store may have rejected a time in the future, because a realignment has set the cluster's wall time back. The client
      // forgets its estimate and learns the time again from the next read.
      if (hasCode(error, 'NOKV_INVALID')) this.#reportedMs = 0;
      end();
    });
    return running;
  }

  /** Makes `close` and `untilSettled` wait for an operation that consists of several calls. Returns its result. */
  track<T>(running: Promise<T>): Promise<T> {
    this.#running.add(running);
    return running.finally(() => this.#running.delete(running));
  }

  async #run(name: string, call: Call, bytes: number, endMs: number): Promise<Result> {
    if (
      call.kind !== 'get' &&
      call.kind !== 'scan' &&
      call.kind !== 'write' &&
      call.kind !== 'execute' &&
      call.kind !== 'backup' &&
      call.kind !== 'estimate'
    ) {
      return this.#queue.run(name, call, bytes, 0, endMs);
    }
    if (call.kind === 'get' || call.kind === 'scan') this.scopes.mustCover(call);
    const sent = new WriteAttempts();
    try {
      if (call.kind === 'write' && (call as RangeWrite).ranges !== undefined)
        return await writeRanges(this.#rangeHost(name, bytes, endMs, sent), call);
      return await this.#retry(name, call, bytes, endMs, sent);
    } catch (error) {
      throw sent.failure(error);
    }
  }

  #rangeHost(name: string, bytes: number, endMs: number, sent: WriteAttempts): RangeWriteHost {
    return {
      env: this.#env,
      name,
      hasRangeLocks: () => this.hasRangeLocks,
      atSnapshot: async (read) => {
        for (const pause = new RetryPause(this.#env, name, endMs); ;) {
          try {
            return await read(snapshotAt(await this.timestamps.next(0, endMs)));
          } catch (error) {
            if (!isSnapshotUnavailable(error) && !hasCode(error, 'NOKV_CHANGED')) throw error;
            await pause.wait(error as Error);
          }
        }
      },
      read: (call) => this.#retry(name, call, 0, endMs, new WriteAttempts()),
      write: (call) => this.#retry(name, call, bytes, endMs, sent),
      reserve: (call) =>
        this.reserve({ sinceMs: this.nowMs(), written: [], isRenewed: false, ...call }, endMs),
    };
  }

  /** Runs a call, and starts again if a region's range has changed or if a region rejects a snapshot that this call chose itself. */
  async #retry(
    name: string,
    call: GetCall | ScanCall | WriteCall | ExecuteCall | EstimateCall | BackupCall,
    bytes: number,
    endMs: number,
    sent: WriteAttempts,
  ): Promise<Result> {
    let pause: RetryPause | undefined;
    for (;;) {
      try {
        if (call.kind === 'get') return await this.#get(name, call, bytes, endMs);
        if (call.kind === 'scan') return await this.#scan(name, call, endMs);
        if (call.kind === 'write') return await this.#write(name, call, bytes, endMs, sent);
        if (call.kind === 'execute') return await this.#execute(name, call, bytes, endMs, sent);
        return await this.#send(name, call, 0, await this.#routeOf(name, call.start, endMs), endMs);
      } catch (error) {
        const isOwnSnapshot = 'at' in call && call.at === undefined;
        pause ??= new RetryPause(this.#env, name, endMs);
        if (isOwnSnapshot && isSnapshotUnavailable(error)) await pause.wait(error as Error);
        else if (isStaleEpoch(error)) await this.#refresh(name, endMs, error);
        else throw error;
      }
    }
  }

  /**
   * Reloads the routes from the nodes.
   * @throws (rejects) TimeoutError with outcome `none` at the deadline. For a write in doubt, `WriteAttempts.failure` corrects
   * the outcome.
   */
  async #refresh(name: string, endMs: number, cause?: unknown): Promise<void> {
    // The reload starts even if the deadline is near. A client with a short timeout would otherwise keep its stale routes forever.
    await this.#reloadRoutes(Math.min(REFRESH_MS, Math.max(0, endMs - this.nowMs())));
    if (this.nowMs() >= endMs || this.#env.simulation?.buggify('deadline at retry') === true) {
      const message = `Cannot ${name}: no node reports a region that contains the key`;
      throw new TimeoutError(message, {
        outcome: 'none',
        cause,
        hint: 'Check the regions with nokv regions',
      });
    }
  }

  #reloadRoutes(waitMs = REFRESH_MS): Promise<void> {
    return Promise.race([this.#nodes.refresh(), this.#env.clock.sleep(waitMs)]);
  }

  /**
   * Sends a call to the leader of one region, and sends it again after resolving any lock that it meets. Without a route, the
   * store finds the region. A read that takes a new snapshot sends the epoch of its route, so that the range of the snapshot is
   * known. Without a route that range is unknown, so the result is discarded, and the read starts again with new routes.
   */
  async #send(
    name: string,
    call: Call,
    bytes: number,
    route: Route | undefined,
    endMs: number,
    write = new WriteAttempts(),
  ): Promise<Result> {
    const takesSnapshot = 'at' in call && call.at === undefined;
    const [regionId, epoch] = [
      route?.regionId ?? 0,
      takesSnapshot ? (route?.rangeVersion ?? 0) : 0,
    ];
    let pause: RetryPause | undefined;
    for (;;) {
      try {
        const result = await this.#queue.run(name, call, bytes, regionId, endMs, write, epoch);
        this.#recordTime(result);
        if (!takesSnapshot || !('at' in result)) return result;
        if (route === undefined) throw noRoute(name);
        this.scopes.add(result.at, route);
        return result;
      } catch (error) {
        pause ??= new RetryPause(this.#env, name, endMs);
        if (hasCode(error, 'NOKV_KEY_LOCKED')) this.locksMet++;
        if (call.kind === 'write' && failsOnLock(call)) throw error;
        await this.#locks.beforeRetry(error, pause, endMs);
      }
    }
  }

  /**
   * Returns the route of a key, and refreshes the routes until one is found. Returns undefined if the client knows no region yet;
   * the store that receives the call then finds the region.
   */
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
    const sendToOne = (route: Route | undefined): Promise<Result> =>
      this.#send(
        name,
        { ...call, at: this.scopes.bindToRegion(call.at, route) },
        bytes,
        route,
        endMs,
      );
    if (!routes.isSplit) return sendToOne(routes.list[0]);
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
      return sendToOne(regions[0] ?? routes.byId(call.at?.regionId ?? 0) ?? routes.list[0]);
    }
    const at = call.at ?? snapshotAt(await this.timestamps.next(0, endMs));
    // Each list is reversed, so that its next value is the last one.
    const found = new Map<Route | undefined, (FoundValue | undefined)[]>();
    let nowMs = 0;
    const reading = [...groups].map(async ([route, keys]) => {
      const keyBytes = keys.reduce((sum, key) => sum + key.length, 0);
      const response = await this.#send(name, { ...call, keys, at }, keyBytes, route, endMs);
      const result = resultOf('get', response);
      found.set(route, [...result.values].reverse());
      nowMs = Math.max(nowMs, result.nowMs);
    });
    await Promise.all(reading);
    // A region returns only the leading values if they exceed the size limit. The result ends at the first missing value.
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
      if (!isWhole) {
        at ??= snapshotAt(await this.timestamps.next(0, endMs));
        this.scopes.markSpanning(at);
      }
      const limits = {
        rowsMax: call.rowsMax - rows.length,
        bytesMax: call.bytesMax - bytes,
        at: this.scopes.bindToRegion(at, route),
      };
      const response = await this.#send(name, { ...call, ...part, ...limits }, 0, route, endMs);
      const page = resultOf('scan', response);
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

  /**
   * Writes in one phase if all keys are in one region, and with a two-phase commit otherwise. `sent` describes the earlier
   * attempts. A region that has taken over the keys in a split or merge also knows their request id, so it can deduplicate the
   * write.
   */
  async #write(
    name: string,
    call: RangeWrite,
    bytes: number,
    endMs: number,
    sent: WriteAttempts,
  ): Promise<Result> {
    const { routes } = this.#nodes;
    const sendToOne = (route: Route | undefined): Promise<Result> =>
      this.#send(name, call, bytes, route, endMs, sent);
    if (!routes.isSplit) return sendToOne(routes.list[0]);
    let parts = splitWrite(routes, call);
    while (parts === undefined) {
      await this.#refresh(name, endMs);
      parts = splitWrite(routes, call);
    }
    const [first] = parts;
    if (first === undefined) return { kind: 'write', unmet: -1 };
    if (parts.length === 1) return sendToOne(first.route);
    if (sent.isInDoubt) {
      const message = `Cannot ${name}: its region was split while the outcome of the write was unknown`;
      throw new TimeoutError(message, { outcome: 'unknown' });
    }
    if (call.ranges === 'new') {
      const host = this.#rangeHost(name, bytes, endMs, sent);
      return this.#write(name, await surveyRanges(host, call, parts.length), bytes, endMs, sent);
    }
    if (call.operations.length === 0) {
      const cleared = parts.find(({ clears }) => clears.length > 0)?.clears[0];
      if (cleared === undefined) return this.#checkParts(name, parts, endMs);
      // A two-phase commit needs a primary key. Deleting the first key of a cleared range changes nothing about the write.
      const key = cleared.start ?? new Uint8Array(0);
      const operations = [{ type: 'del', family: cleared.family, key } as const];
      return this.#write(name, { ...call, operations }, bytes, endMs, sent);
    }
    // A startTs identifies one commit attempt, so the timestamp of the reads serves only once. TTLs count from startTs, so
    // a write with a TTL needs a current one. 0 requests a new timestamp.
    const hasTtl = call.operations.some((one) => one.type === 'put' && one.ttlMs > 0);
    const start = sent.hasUsedReadTs || hasTtl ? 0 : (call.startTs ?? 0);
    sent.hasUsedReadTs = true;
    // A write with range deletes makes its own reservation (txn/range-write.ts).
    const isContended = (error: unknown): boolean =>
      this.mayExecute && call.ranges === undefined && contendedRow(call, error) !== undefined;
    try {
      const unmet = await twoPhaseCommit(this.#twoPhase, call, parts, endMs, start, isContended);
      return { kind: 'write', unmet };
    } catch (error) {
      // The caller that has made a reservation also makes the next one.
      if (call.holder !== undefined || !isContended(error)) throw error;
      return commitAtTurn(this, this.#env, call, error, endMs, (own, untilMs) =>
        this.#retry(name, own, bytes, untilMs, sent),
      );
    }
  }

  /**
   * Commits a write of any number of rows in several log entries (txn/large-commit.ts). Returns the `unmet` of a write's result. Requires
   * cluster version 2.
   * @throws (rejects) the errors of `run`
   */
  async writeLarge(write: LargeWrite): Promise<number> {
    if (this.#isClosed) throw new ClosedError('write', 'client');
    const running = largeCommit(
      {
        ...this.#twoPhase,
        timestamp: (above, endMs) => this.#anyTimestamp(above, endMs),
        nextEndMs: () => this.#nextEndMs(),
        regionOf: (key) => this.regionOf(key),
        forEachPart: (batch, send) => this.#forEachPart(batch, send),
      },
      write,
    );
    return this.track(running);
  }

  #nextEndMs(): number {
    return this.nowMs() + this.#queue.timeoutMs;
  }

  /** Returns a timestamp from the cluster's only region if that assigns its own versions, and otherwise from PD. */
  async #anyTimestamp(above: number, endMs: number): Promise<number> {
    for (let cause: unknown; !this.isSplit; await this.#refresh('commit', endMs, cause)) {
      const regionId = this.#nodes.routes.list[0]?.regionId ?? 0;
      try {
        const call = { kind: 'region-timestamp' } as const;
        const { first } = resultOf(
          'numbers',
          await this.#queue.run('commit', call, 0, regionId, endMs),
        );
        if (first > 0) return first;
        break;
      } catch (error) {
        if (!isStaleEpoch(error)) throw error;
        cause = error;
      }
    }
    return this.timestamps.next(above, endMs);
  }

  /** See `LargeCommitHost.forEachPart`. */
  async #forEachPart(write: Write, send: (part: WritePart) => Promise<number>): Promise<number> {
    const endMs = this.#nextEndMs();
    for (let cause: unknown; ; await this.#refresh('commit', endMs, cause)) {
      const parts = splitWrite(this.#nodes.routes, write);
      if (parts === undefined) continue;
      try {
        for (const part of parts) {
          const unmet = await send(part);
          if (unmet >= 0) return unmet;
        }
        return -1;
      } catch (error) {
        if (!isStaleEpoch(error)) throw error;
        cause = error;
      }
    }
  }

  /** Sends an attempt to the region that contains the call's key. It is valid only in that region's current epoch. */
  async #execute(
    name: string,
    call: ExecuteCall,
    bytes: number,
    endMs: number,
    sent: WriteAttempts,
  ): Promise<Result> {
    const route = this.#nodes.routes.find(call.key);
    if (route === undefined) throw noRoute(name);
    return this.#queue.run(name, call, bytes, route.regionId, endMs, sent, route.rangeVersion);
  }

  /** See `reserveRows`. Requires `mayExecute`. */
  reserve(request: ReserveRequest, endMs: number): Promise<() => void> {
    return reserveRows(this.#reserveHost, request, endMs);
  }

  /**
   * Checks the conditions and the read set of a write that has no operations. A row that is unchanged now has been unchanged at
   * every time since it was read, so the order in which the regions respond does not matter.
   */
  async #checkParts(name: string, parts: readonly WritePart[], endMs: number): Promise<Result> {
    const checks = parts.map(async ({ conditions, unchanged, route, indexes }) => {
      const call = { kind: 'write', conditions, unchanged, operations: [] } as const;
      const { unmet } = resultOf('write', await this.#send(name, call, 0, route, endMs));
      return unmet < 0 ? -1 : (indexes[unmet] as number);
    });
    return { kind: 'write', unmet: (await Promise.all(checks)).find((place) => place >= 0) ?? -1 };
  }

  /**
   * Commits the primary key. One `WriteAttempts` covers all attempts, whichever region holds the primary key by then, so the
   * client never forgets that the commit is in doubt.
   */
  async #commitPrimary(
    transaction: TransactionId,
    commitTs: number,
    endMs: number,
  ): Promise<ResultOf<'settle'>> {
    const step = { transaction, step: 'commit', commitTs, isExpired: false } as const;
    const sent = new WriteAttempts();
    try {
      return await this.#sendTxnStep(transaction.primary.key, step, endMs, sent);
    } catch (error) {
      throw sent.failure(error);
    } finally {
      if (sent.isInDoubt) this.#env.simulation?.reach('commit in doubt');
    }
  }

  /** Sends a commit, rollback, status check or heartbeat to the region that contains `key`, and follows splits and merges. */
  async #sendTxnStep(
    key: Uint8Array,
    step: Omit<ResolveCall, 'kind' | 'key'>,
    endMs: number,
    sent = new WriteAttempts(),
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

  /**
   * Sends a table, or a step of a large value, to the region that contains its keys. Resolves to undefined if no single region does. An
   * attempt that `sent` holds in doubt may still have written the rows then.
   */
  async writeBulk(call: BulkCall, bytes: number, sent: WriteAttempts): Promise<Result | undefined> {
    const endMs = this.nowMs() + this.#queue.timeoutMs;
    const [first, last] = keysOfBulkCall(call);
    for (;;) {
      const route = await this.#routeOf('ingest', first, endMs);
      if (route !== undefined && !containsKey(route, last)) return undefined;
      try {
        return await this.#send('ingest', call, bytes, route, endMs, sent);
      } catch (error) {
        if (!isStaleEpoch(error)) throw error;
        await this.#refresh('ingest', endMs, error);
      }
    }
  }

  /** Returns one page of a digest from the region that contains the start of its range. */
  async contentDigest(call: ContentDigestCall): Promise<ResultOf<'digest'>> {
    const name = 'compute a digest';
    const endMs = this.nowMs() + this.#queue.timeoutMs;
    for (;;) {
      const route = await this.#routeOf(name, call.start, endMs);
      try {
        return resultOf('digest', await this.#send(name, call, 0, route, endMs));
      } catch (error) {
        if (!isStaleEpoch(error)) throw error;
        await this.#refresh(name, endMs, error);
      }
    }
  }

  /** Returns the end of the region that contains the key, according to the cached routes. Undefined stands for no end. */
  async regionEndOf(key: Uint8Array): Promise<Uint8Array | undefined> {
    return (await this.#routeOf('ingest', key, this.nowMs() + this.#queue.timeoutMs))?.end;
  }

  async #requestTimestamps(call: TimestampCall, endMs: number): Promise<number> {
    return resultOf('numbers', await this.#queue.run('begin', call, 0, 0, endMs)).first;
  }

  /** Resolves a lock whose client may have died. Resolves to false if its transaction is still undecided. */
  resolveLock(lock: LockInfo): Promise<boolean> {
    return this.#locks.resolve(lock, this.nowMs() + this.#queue.timeoutMs);
  }

  /** Like `resolveLock`, for all locks that the transaction holds in the region of this one. */
  resolveAllLocks(lock: LockInfo): Promise<void> {
    return this.#locks.resolveAll(lock, () => this.#nextEndMs());
  }

  /** Resolves when the calls that are running now have settled. */
  async untilSettled(): Promise<void> {
    await Promise.allSettled([...this.#running]);
  }

  /** Rejects new calls, and resolves when the running ones have settled. It may be called repeatedly. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.untilSettled();
    await this.#queue.close();
  }
}

/** True if a region has refused a read because it cannot serve the snapshot, for example because the snapshot is too old. */
export function isSnapshotUnavailable(error: unknown): boolean {
  return error instanceof ConflictError && error.details['reason'] === 'history';
}

/** True only for the refusal itself. `hasCode` would also match a timeout with that cause, whose write may be in doubt. */
const isStaleEpoch = (error: unknown): boolean =>
  error instanceof NokvError && error.code === 'NOKV_EPOCH';

/** Returns the snapshot at a timestamp from PD, which is valid in all regions. */
const snapshotAt = (timestamp: number): ReadSnapshot => {
  return { version: timestamp, timeMs: wallMsOf(timestamp), regionId: 0 };
};

/** Returns the part of a key range that lies within a region. */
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

/** Narrows a result to the expected kind. @throws NokvError NOKV_REFUSED for a result of another kind */
export function resultOf<K extends Result['kind']>(kind: K, result: Result): ResultOf<K> {
  if (result.kind === kind) return result as ResultOf<K>;
  throw new NokvError(
    'NOKV_REFUSED',
    'Cannot understand the node: the response does not match the request',
  );
}
