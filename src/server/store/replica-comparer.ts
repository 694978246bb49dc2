/**
 * Compares the replicas of a store with those on other stores, to find divergence that no checksum shows.
 *
 * Each voter compares itself with one other voter, page by page. After a difference it reads that page from all voters,
 * twice, each time at a new snapshot. It replaces itself only if a majority of all voters agrees against it both times.
 * A store never judges another store's replica, so no verdict can be delayed or reach the wrong peer. Digests bypass
 * Raft, and leave hibernating regions asleep.
 */

import type { Env } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { FIRST_KEY, type RowRange } from '../../base/key-range.js';
import { KIB } from '../../base/limits.js';
import { readableKey } from '../../base/text/escaped-text.js';
import type { Peer } from '../../cluster/raftstore/peer.js';
import type { SweepLimits } from '../../cluster/raftstore/scrub/sweep-limits.js';
import { Sweep } from '../../cluster/raftstore/scrub/sweep.js';
import type { Store } from '../../cluster/raftstore/store.js';
import type { DigestCall, DigestResult } from '../../cluster/rpc/messages/admin.js';
import type { RpcResponse } from '../../cluster/rpc/messages/calls.js';
import { digestText, type RowTotals, sumOfPages } from '../../engine/digest/row-digest.js';
import { ROW_FAMILIES } from '../../engine/key.js';
import type { AdminSession } from '../../library/client/admin/admin-session.js';

/** A region with the alarm is compared again after this time, until the alarm can be cleared. */
const RECHECK_MS = 10_000;

/**
 * A replica refuses a digest while it is behind or holds locks from before the snapshot. Both normally end within
 * milliseconds.
 */
const ATTEMPTS = 10;
const RETRY_MS = 100;
const TIMEOUT_MS = 3_000;
/** The least that a page counts against the rate. A page without live rows may have skipped many deleted ones. */
const PAGE_COST_MIN = 64 * KIB;
const ROW_COST = 64;

export interface ComparerHost {
  readonly env: Pick<Env, 'clock' | 'log' | 'simulation'>;
  readonly store: Store;
  openSession(): AdminSession;
  /** Has the local replica of a region fetched again from a healthy one. */
  replace(regionId: number, reason: string): void;
}

/**
 * `sound`: a majority has the rows of the local replica. `outvoted`: a majority agrees on other rows. `undecided`:
 * there is no majority.
 */
type Verdict = 'sound' | 'outvoted' | 'undecided';

interface Comparison {
  readonly peer: Peer;
  readonly rangeVersion: number;
  readonly session: AdminSession;
  /** The stores of the other voters. The first one is compared. */
  readonly others: number[];
}

export class ReplicaComparer {
  readonly #host: ComparerHost;
  readonly #sweep: Sweep;
  readonly #sessions = new Set<AdminSession>();
  readonly #counters = { regions: 0, skipped: 0, mismatches: 0 };

  constructor(host: ComparerHost, limits: SweepLimits) {
    this.#host = host;
    this.#sweep = new Sweep(host.env.clock, limits);
    const { regions, options } = host.store;
    void this.#sweep.run(async (isDue) => {
      // The store id staggers the voters of a region.
      for (const regionId of [...regions.peers.keys()].filter((id) => isDue(id + options.storeId))) {
        if (regions.alarms.has('replica-mismatch', regionId)) continue;
        const verdict = await this.#check(regionId);
        if (verdict === 'outvoted' || verdict === 'undecided') {
          void this.#follow(regionId, Math.min(RECHECK_MS, limits.intervalMs));
        }
      }
    });
  }

  get metrics(): object {
    return { ...this.#sweep.metrics, ...this.#counters };
  }

  close(): void {
    this.#sweep.close();
    for (const session of this.#sessions) session.close();
  }

  /** Clears the alarm of a region as soon as its replica is sound again or has left the store. */
  async #follow(regionId: number, pauseMs: number): Promise<void> {
    const { peers, alarms } = this.#host.store.regions;
    this.#counters.mismatches++;
    try {
      do await this.#sweep.sleep(pauseMs);
      while (peers.has(regionId) && (await this.#check(regionId)) !== 'sound');
      alarms.clear('replica-mismatch', regionId);
    } catch (error) {
      if (!this.#sweep.isClosed) throw error;
    }
  }

  /** Compares one region. Returns undefined if that is not possible now. @throws (rejects) only after `close` */
  async #check(regionId: number): Promise<Verdict | undefined> {
    const { env, store } = this.#host;
    const peer = store.regions.peers.get(regionId);
    if (peer?.region.state !== 'live' || store.regions.isFrozen(peer)) return undefined;
    const { confState, peerId, epochVersion: rangeVersion } = peer.region;
    if (!confState.voters.includes(peerId) || this.#sweep.isClosed) return undefined;
    const ring = confState.voters.map((id) => peer.storeOf(id)).sort((a, b) => a - b);
    const own = ring.indexOf(store.options.storeId);
    const others = [...ring.slice(own + 1), ...ring.slice(0, own)];
    if (others.length === 0) return 'sound';
    const session = this.#host.openSession();
    this.#sessions.add(session);
    try {
      const verdict = await this.#compare({ peer, rangeVersion, session, others });
      this.#counters.regions++;
      env.simulation?.reach('replicas are compared');
      return verdict;
    } catch (error) {
      if (this.#sweep.isClosed) throw error;
      this.#counters.skipped++;
      env.log.write(error instanceof NokvError ? 'debug' : 'error', 'replicas not compared', {
        region: regionId,
        message: String(error),
      });
      return undefined;
    } finally {
      this.#sessions.delete(session);
      session.close();
    }
  }

  async #compare(comparison: Comparison): Promise<Verdict> {
    const { peer, others } = comparison;
    for (const family of ROW_FAMILIES) {
      // A digest without a start key would include the empty Redis key, whose row may belong to another region.
      let start: Uint8Array | undefined = peer.region.start ?? FIRST_KEY;
      while (start !== undefined) {
        const digests = this.#digestsOf(comparison);
        const own = await digests.page(this.#host.store.options.storeId, {
          family,
          start,
          end: undefined,
        });
        const span: RowRange = { family, start, end: own.next };
        const theirs = digestText(await firstDigest(digests, others, span));
        const verdict = theirs === digestText(own.totals) ? 'sound' : await this.#resolve(comparison, span);
        if (verdict !== 'sound') return verdict;
        start = own.next;
      }
    }
    return 'sound';
  }

  /** Takes a new snapshot. @throws NokvError NOKV_EPOCH if the replica has changed its range, or was replaced */
  #digestsOf(comparison: Comparison): ReplicaDigests {
    this.#checkUnchanged(comparison);
    return new ReplicaDigests(this.#host.store, comparison.session, this.#sweep, comparison.peer);
  }

  #checkUnchanged({ peer, rangeVersion }: Comparison): void {
    if (this.#host.store.regions.isCurrent(peer) && peer.region.epochVersion === rangeVersion) return;
    throw new NokvError('NOKV_EPOCH', 'Cannot compare: the replica has changed');
  }

  /** Decides who is wrong about a span, and acts on it. @throws NokvError NOKV_CHANGED if the two votes differ */
  async #resolve(comparison: Comparison, span: RowRange): Promise<Verdict> {
    const { env, store } = this.#host;
    const { peer, others } = comparison;
    const place = `the rows from "${readableKey(span.start ?? FIRST_KEY)}" on differ from those of store ${others[0]}`;
    env.log.write('warn', 'replica digests differ', {
      region: peer.regionId,
      family: span.family,
      message: place,
    });
    const verdict = await this.#vote(comparison, span);
    if (verdict !== (await this.#vote(comparison, span))) {
      throw new NokvError('NOKV_CHANGED', 'Cannot compare: the votes differ');
    }
    this.#checkUnchanged(comparison);
    if (verdict === 'sound') {
      // The other replica finds its own fault. The rest of the region is compared with the next voter.
      others.push(others.shift() as number);
      return verdict;
    }
    const votes = verdict === 'outvoted' ? 'a majority agrees against this replica' : 'no majority agrees';
    // The alarm names no key, because /health shows it to every caller.
    const reason = `some rows differ from those of store ${others[0]}, and ${votes}`;
    store.regions.alarms.raise('replica-mismatch', reason, peer.regionId);
    if (verdict === 'outvoted') this.#host.replace(peer.regionId, reason);
    return verdict;
  }

  /** A voter that gives no digest counts for no side. @throws NokvError if too few answer to show any difference */
  async #vote(comparison: Comparison, span: RowRange): Promise<Verdict> {
    const digests = this.#digestsOf(comparison);
    const own = digestText(await digests.range(this.#host.store.options.storeId, span));
    const all = [own];
    for (const storeId of comparison.others) {
      const digest = await digests.range(storeId, span).catch(ignoreRefusal);
      if (digest !== undefined) all.push(digestText(digest));
    }
    const majority = all.find((one) => 2 * all.filter((other) => other === one).length > comparison.others.length + 1);
    if (majority !== undefined) return majority === own ? 'sound' : 'outvoted';
    if (all.some((one) => one !== own)) return 'undecided';
    throw new NokvError('NOKV_BUSY', 'Cannot compare: too few replicas answer');
  }
}

/** Returns the digest of the first store that gives one, and moves the stores before it to the end of the list. */
async function firstDigest(digests: ReplicaDigests, stores: number[], span: RowRange): Promise<RowTotals> {
  for (let left = stores.length; left > 1; left--) {
    const digest = await digests.range(stores[0] as number, span).catch(ignoreRefusal);
    if (digest !== undefined) return digest;
    stores.push(stores.shift() as number);
  }
  return digests.range(stores[0] as number, span);
}

function ignoreRefusal(error: unknown): undefined {
  if (error instanceof NokvError && error.code !== 'NOKV_CLOSED') return undefined;
  throw error;
}

/** Reads the digests of one region's replicas at a snapshot of the local replica. */
class ReplicaDigests {
  readonly #store: Store;
  readonly #session: AdminSession;
  readonly #sweep: Sweep;
  readonly #region: { readonly regionId: number; readonly rangeVersion: number };
  readonly #snapshot: Pick<DigestCall, 'applied' | 'at'>;

  /**
   * The snapshot is the applied state of `peer`. Later entries write only higher versions, except for the commits of
   * transactions that hold locks now, and a replica answers only after those locks are gone. All replicas judge expiry
   * by the one time in the request.
   */
  constructor(store: Store, session: AdminSession, sweep: Sweep, { region, clock }: Peer) {
    this.#store = store;
    this.#session = session;
    this.#sweep = sweep;
    const { regionId, epochVersion: rangeVersion, applied, maxVersion, nowMs } = region;
    this.#region = { regionId, rangeVersion };
    const timeMs = Math.floor(Math.max(nowMs, clock.nowMs()));
    this.#snapshot = { applied, at: { version: Math.max(1, maxVersion), timeMs, regionId: 0 } };
  }

  /**
   * Returns the digest of the first rows of a span on one store. An open end is the end of the region.
   * @throws (rejects) NokvError if the replica gives none
   */
  async page(storeId: number, span: RowRange): Promise<DigestResult> {
    const call = {
      kind: 'digest',
      ...span,
      rowsMax: Number.MAX_SAFE_INTEGER,
      ...this.#snapshot,
    } as const;
    for (let attempt = 1; ; attempt++) {
      const { result, failure } = await this.#send(storeId, call);
      if (result?.kind === 'digest') {
        const { bytes, rows } = result.totals;
        await this.#sweep.pace(bytes, Math.max(PAGE_COST_MIN, bytes + ROW_COST * rows));
        return result;
      }
      if (failure?.code !== 'NOKV_BUSY' || attempt === ATTEMPTS) {
        throw new NokvError(failure?.code ?? 'NOKV_REFUSED', `store ${storeId}: ${failure?.message ?? 'no digest'}`);
      }
      await this.#sweep.sleep(RETRY_MS);
    }
  }

  /** Returns the digest of a whole span on one store. @throws as `page` */
  range(storeId: number, span: RowRange): Promise<RowTotals> {
    return sumOfPages(span.start, (start) => this.page(storeId, { ...span, start }));
  }

  #send(storeId: number, call: DigestCall): Promise<RpcResponse> {
    const store = this.#store;
    if (storeId === store.options.storeId) {
      return store.handle({ ...this.#region, leftMs: TIMEOUT_MS, term: 0, requestId: undefined, call }, () => false);
    }
    const options = {
      ...this.#region,
      expected: { clusterId: store.clusterId, storeId },
      timeoutMs: TIMEOUT_MS,
    };
    return this.#session.send(store.addressBook.addressOf(storeId), call, options);
  }
}
