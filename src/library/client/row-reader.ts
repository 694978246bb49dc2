/**
 * Turns the reads of a `ClusterClient` into calls. It chooses the snapshot of each read, and pages through its keys or
 * rows.
 */

import { checkScanFlags, scanLimitOf } from '../../base/arguments/checks.js';
import { familyOf } from '../../base/arguments/families.js';
import type { Key } from '../../base/arguments/types.js';
import type { Env } from '../../base/env.js';
import { ClosedError, NokvError, rangeError, typeError } from '../../base/errors.js';
import type { Result } from '../../cluster/rpc/messages/calls.js';
import type { FoundValue, ReadSnapshot, ScanCall } from '../../cluster/rpc/messages/kv.js';
import { migrationTimeOf } from '../../cluster/rpc/messages/restore-state.js';
import { keyRangeOf } from '../../engine/key-range.js';
import type { AsOf, ClusterReadOptions, ClusterScanOptions } from '../types/cluster-options.js';
import { type ClusterCalls, resultOf } from './cluster-calls.js';
import { ClusterScan } from './cluster-scan.js';
import { ClusterSnapshot } from './cluster-snapshot.js';
import { checkOptions, type KeyBytes, names } from './options.js';
import { CallContext } from './routing/call-context.js';
import type { SnapshotUse } from './routing/pd-snapshots.js';
import type { ReadValues } from './txn/transaction-snapshot.js';
import { GET_ENTRY } from './updates.js';
import type { Contention } from './write/contention.js';

export const READ_NAMES = names('columnFamily snapshot asOf staleMs');
const GET_NAMES = names('columnFamily snapshot asOf staleMs reuse');
const SCAN_NAMES = names('columnFamily gte gt lte lt prefix reverse limit keysOnly reuse snapshot asOf staleMs');

const STALE_MS_MIN = 100;
const STALE_MS_MAX = 600_000;
/** The limit on the values in one response, in bytes. */
const PAGE_BYTES = 4 * 1024 * 1024;
/** The limit on the keys in one request, in bytes. A larger read is split into several requests at one snapshot. */
const KEYS_BYTES_MAX = 4 * 1024 * 1024;

export class RowReader {
  readonly #env: Env;
  readonly #calls: ClusterCalls;
  readonly #keyBytes: KeyBytes;

  constructor(env: Env, calls: ClusterCalls, keyBytes: KeyBytes) {
    this.#env = env;
    this.#calls = calls;
    this.#keyBytes = keyBytes;
  }

  /** Implements `get`, `getEntry` and `getMany`. `name` says which. */
  async read(
    name: string,
    given: readonly Key[],
    options: ClusterReadOptions,
  ): Promise<readonly (FoundValue | undefined)[]> {
    checkOptions(options, name === 'get' ? GET_NAMES : READ_NAMES);
    const family = familyOf(options);
    const keys = given.map((key) => this.#keyBytes(family, key));
    const held = this.#heldBy(options);
    if (keys.length === 0) return [];
    if (held !== undefined) {
      return (await held.awaitRead(this.readAt(name, family, keys, held.at))).values;
    }
    const at = this.#snapshotOf(options);
    const isPaged = keysWithin(keys, 0).length < keys.length;
    try {
      if (at !== undefined) {
        const past = isPaged ? this.#readPastPages(name, family, keys, at) : this.readAt(name, family, keys, at);
        return (await past).values;
      }
    } catch (error) {
      if (!isRegionBehind(options, error)) throw error;
    }
    const reading = isPaged ? this.readFirst(name, family, keys) : this.readAt(name, family, keys, undefined);
    return (await reading).values;
  }

  /** Returns the snapshot that the options name, if any. @throws TypeError, RangeError, ClosedError */
  #heldBy({ snapshot, asOf, staleMs }: AsOf): ClusterSnapshot | undefined {
    if (snapshot === undefined) return undefined;
    if (asOf === undefined && staleMs === undefined) {
      return ClusterSnapshot.check(snapshot, this.#calls);
    }
    throw typeError('Cannot read: give only one of snapshot, asOf and staleMs');
  }

  /**
   * Returns the past snapshot that the options request, or undefined for the latest state. Its version is 0, which asks
   * the region to resolve the wall time.
   * @throws RangeError, TypeError
   */
  #snapshotOf({ asOf, staleMs }: AsOf): ReadSnapshot | undefined {
    if (staleMs !== undefined) {
      if (asOf !== undefined) throw typeError('Cannot read: give asOf or staleMs, not both');
      if (!Number.isInteger(staleMs) || staleMs < STALE_MS_MIN || staleMs > STALE_MS_MAX) {
        const range = `${STALE_MS_MIN} to ${STALE_MS_MAX}`;
        throw rangeError(`Cannot read: staleMs must be an integer from ${range}`);
      }
      const nowMs = this.#calls.clusterMs;
      // The client learns the cluster time from read responses. Until it has one, it reads the latest state.
      if (nowMs === 0) return undefined;
      const timeMs = nowMs - staleMs;
      // A cluster has no state from before its migration. The caller has named no time, so a newer state will do.
      if (timeMs < migrationTimeOf(this.#calls.restore)) return undefined;
      return { version: 0, timeMs, regionId: 0 };
    }
    if (asOf === undefined) return undefined;
    if (Number.isSafeInteger(asOf) && asOf > 0) return { version: 0, timeMs: asOf, regionId: 0 };
    throw rangeError('Cannot read: asOf must be wall time in milliseconds');
  }

  /**
   * Takes a snapshot of the present that is valid for all keys, and reads `keys` at it. If the cluster has a single
   * region, that region names the snapshot, which saves a request to PD. The read starts again if the region turns out
   * to have been split. `onTimestamp` receives a snapshot from PD at once, so that other reads need not wait for this
   * one.
   */
  async readFirst(
    name: string,
    family: number,
    keys: readonly Uint8Array[],
    contention?: Contention,
    onTimestamp?: (at: ReadSnapshot) => void,
    use?: SnapshotUse,
  ): Promise<ReadValues> {
    for (;;) {
      const given = await this.#calls.snapshot(undefined, use);
      if (given !== undefined) {
        onTimestamp?.(given);
        return this.readAt(name, family, keys, given, contention);
      }
      const first = await this.readAt(name, family, keysWithin(keys, 0), undefined, contention);
      if (!this.#calls.scopes.isWhole(first.at)) continue;
      const rest = await this.readAt(name, family, keys.slice(first.values.length), first.at, contention);
      return { values: first.values.concat(rest.values), at: first.at, nowMs: first.nowMs };
    }
  }

  /**
   * Reads keys that need several requests at a wall time. Each request may lie in one region although the read spans
   * several. If that turns out only during the read, because the cached routes were old, the read starts again.
   */
  async #readPastPages(
    name: string,
    family: number,
    keys: readonly Uint8Array[],
    at: ReadSnapshot,
  ): Promise<ReadValues> {
    const isInOneRegion = (): boolean => new Set(keys.map((key) => this.#calls.regionOf(key))).size === 1;
    if (isInOneRegion()) {
      const read = await this.readAt(name, family, keys, at);
      if (isInOneRegion()) return read;
    }
    this.#calls.scopes.markSpanning(at);
    return this.readAt(name, family, keys, at);
  }

  /**
   * Reads all keys at one snapshot, in as many requests as needed. If `given` is undefined, the first response names
   * the snapshot.
   */
  async readAt(
    name: string,
    family: number,
    keys: readonly Uint8Array[],
    given: ReadSnapshot | undefined,
    contention?: Contention,
  ): Promise<ReadValues> {
    const values: (FoundValue | undefined)[] = [];
    let at = given;
    let nowMs = 0;
    while (at === undefined || values.length < keys.length) {
      const page = keysWithin(keys, values.length);
      const bytes = page.reduce((sum, key) => sum + key.length, 0);
      const get = { kind: 'get', family, keys: page, bytesMax: PAGE_BYTES, at } as const;
      const call = name === GET_ENTRY ? { withVersions: true, ...get } : get;
      const result = resultOf('get', await this.#calls.run(name, call, bytes, contention));
      for (const value of result.values) values.push(value);
      at ??= result.at;
      nowMs = result.nowMs;
    }
    return { values, at, nowMs };
  }

  /** Implements `ClusterClient.scan`. */
  scan(options: ClusterScanOptions): ClusterScan {
    checkOptions(options, SCAN_NAMES);
    const family = familyOf(options);
    checkScanFlags(options);
    const limit = scanLimitOf(options);
    if (this.#calls.isClosed) throw new ClosedError('scan', 'client');
    const { reverse: isReverse = false, keysOnly: isKeysOnly = false } = options;
    const plan = { ...keyRangeOf(options), family, isReverse, isKeysOnly, limit };
    const held = this.#heldBy(options);
    if (held !== undefined) {
      const read = (call: ScanCall): Promise<Result> => held.awaitRead(this.#calls.run('scan', call, 0));
      return new ClusterScan(read, plan, held.at, this.#env.simulation);
    }
    let pages = 0;
    const run = (call: ScanCall): Promise<Result> => this.#scanPage(call, options, pages++ === 0);
    return new ClusterScan(run, plan, this.#snapshotOf(options), this.#env.simulation);
  }

  /**
   * Fetches one page of a scan. If a region lags behind the time of a `staleMs` scan, the first page falls back to the
   * latest state. A later page must stay at the snapshot of the earlier ones, so it waits until the region has reached
   * that time.
   */
  async #scanPage(call: ScanCall, options: AsOf, isFirst: boolean): Promise<Result> {
    const endMs = this.#calls.nowMs() + this.#calls.timeoutMs;
    let context: CallContext | undefined;
    for (;;) {
      try {
        return await this.#calls.run('scan', call, 0);
      } catch (error) {
        if (!isRegionBehind(options, error)) throw error;
        if (isFirst) return this.#calls.run('scan', { ...call, at: undefined }, 0);
        context ??= new CallContext(this.#env, 'scan', endMs);
        await context.wait(error as Error);
      }
    }
  }
}

/**
 * True if a `staleMs` read has failed because a region's time lags behind. The client computes the time of such a read
 * from the latest cluster time that it has received. The region rejects that as a time in the future, although the
 * caller has named no time, so the error must not reach the caller.
 */
function isRegionBehind({ staleMs }: AsOf, error: unknown): boolean {
  return staleMs !== undefined && error instanceof NokvError && error.code === 'NOKV_INVALID';
}

/** Returns as many keys from index `first` on as fit into one request. */
function keysWithin(keys: readonly Uint8Array[], first: number): readonly Uint8Array[] {
  let [end, bytes] = [first, 0];
  while (end < keys.length && bytes < KEYS_BYTES_MAX) bytes += (keys[end++] as Uint8Array).length + 8;
  return first === 0 && end === keys.length ? keys : keys.slice(first, end);
}
