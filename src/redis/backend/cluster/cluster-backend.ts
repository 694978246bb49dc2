/**
 * The gateway's store on a cluster. It keeps nothing that a restart would lose, and several serve the same data: what commands promise
 * comes from the cluster alone.
 *
 *   commands of a turn -> a batch: reads of one moment, bodies, one write    one batch of a region at a time; the next one fills meanwhile
 *   commands over all keys, WATCH -> alone, behind the batches before; those that follow wait only until their moment is known
 *
 * Page: docs/internals/redis-storage.md.
 */
import type { Env } from '../../../base/env.js';
import type { ReachedCluster } from '../../../client/routing/reach-cluster.js';
import { keyAfter } from '../../../engine/key-range.js';
import {
  ALL_KEYS,
  type Backend,
  type CHANGED,
  type KeyCounts,
  type KeyspaceView,
  type Lookups,
  NO_EXPIRY,
  type RowPage,
  type Stamp,
  type View,
  watchName,
} from '../../backend.js';
import { type BoundedSpan, spansOf } from '../../keyspace/row-keys.js';
import { ScanCursors } from '../../scan-cursors.js';
import { AboutCounts } from './approximate-counts.js';
import { Batch, type BatchHost } from './batch.js';
import { stampOf } from './batch-write.js';
import { clearRows } from './clear-steps.js';
import { ClusterReader } from './cluster-reader.js';
import type { ClusterView } from './cluster-view.js';
import { CommonMoments, isOtherMoment, NoCommonMoment } from './shared-snapshots.js';
import { Caller, Job, SEVERAL_REGIONS, type Wish } from './request.js';
import { Lines, regionOf } from './region-queues.js';
import { type MomentReads, Wants } from './snapshot-reads.js';
import { ClusterRelay } from '../relay/cluster-relay.js';
import type { ReadMoment } from '../../../rpc/messages/calls.js';

/** Between two attempts to read all keys as of one moment, and for how long these go on. */
const ANEW_MS = 50;
const ANEW_MS_MAX = 10_000;

export class ClusterBackend implements Backend {
  readonly lookups: Lookups;
  readonly relay: ClusterRelay;
  hasFailed: boolean;
  clears: number;
  readonly #host: BatchHost;
  readonly #about: AboutCounts;
  readonly #lines: Lines;
  /** Those who wait for an answer. */
  readonly #callers: WeakMap<object, Caller>;

  /** `cluster` stays the caller's to close. */
  constructor(env: Env, cluster: ReachedCluster) {
    const { clock, random } = env;
    const { calls } = cluster;
    this.relay = new ClusterRelay(env, cluster);
    this.lookups = { hits: 0, misses: 0 };
    this.hasFailed = false;
    this.clears = 0;
    this.#host = {
      calls,
      clock,
      random,
      reader: new ClusterReader(calls),
      moments: new CommonMoments(calls),
      cursors: new ScanCursors(random.u32() / 2 ** 32),
      onAnswered: ({ hits, misses, changes }: ClusterView) => {
        if (changes.cleared !== 0) this.clears++;
        this.lookups.hits += hits;
        this.lookups.misses += misses;
      },
      onWritten: (hasFailed) => {
        this.hasFailed = hasFailed;
      },
    };
    this.#about = new AboutCounts(clock, this.#host.reader);
    this.#lines = new Lines(this.#host);
    this.#callers = new WeakMap();
  }

  update<T>(keys: readonly Uint8Array[], body: (view: View) => T, caller?: object): Promise<T>;
  update<T>(keys: typeof ALL_KEYS, body: (view: KeyspaceView) => T, caller?: object): Promise<T>;
  update<T>(
    keys: readonly Uint8Array[] | typeof ALL_KEYS,
    body: (view: KeyspaceView) => T,
    caller?: object,
  ): Promise<T> {
    if (keys !== ALL_KEYS) {
      return this.#enqueue({ keys, body, watched: undefined }, false, caller) as Promise<T>;
    }
    return new Promise((resolve, reject) => {
      const wish = { keys: [], body, watched: undefined };
      const end = resolve as (result: unknown) => void;
      const job = new Job(wish, new Caller(), SEVERAL_REGIONS, end, reject);
      const run = async (onMoment: () => void): Promise<void> => {
        const left = await new Batch(this.#host, [job], onMoment).run();
        if (left.length > 0) this.#lines.push(task);
      };
      const task = { caller: new Caller(), regionId: SEVERAL_REGIONS, run, reject };
      this.#lines.push(task);
    });
  }

  updateUnchanged<T>(
    watched: ReadonlyMap<string, Stamp>,
    body: (view: KeyspaceView) => T,
    keys: readonly Uint8Array[] | typeof ALL_KEYS = [],
    caller?: object,
  ): Promise<T | typeof CHANGED> {
    const wish = {
      keys: keys === ALL_KEYS ? [] : keys,
      body,
      watched: watched.size === 0 ? undefined : watched,
    };
    return this.#enqueue(wish, keys === ALL_KEYS, caller) as Promise<T | typeof CHANGED>;
  }

  /** Without a `caller` it is the backend itself. */
  #enqueue(wish: Wish, isOnAll: boolean, caller: object = this): Promise<unknown> {
    let known = this.#callers.get(caller);
    if (known === undefined) {
      known = new Caller();
      this.#callers.set(caller, known);
    }
    const regionId = isOnAll ? SEVERAL_REGIONS : regionOf(wish, this.#host.calls);
    return new Promise((resolve, reject) => {
      this.#lines.push(new Job(wish, known, regionId, resolve, reject));
    });
  }

  /** Behind all that came before. What comes later waits only until the moment of its reads is known. */
  #runAlone<T>(read: (onMoment: () => void) => Promise<T>, regionId = SEVERAL_REGIONS): Promise<T> {
    return new Promise((resolve, reject) => {
      const fail = (error: unknown): void => {
        if (error instanceof NoCommonMoment) this.#lines.push(task);
        else reject(error);
      };
      const run = (onMoment: () => void): Promise<void> => read(onMoment).then(resolve, fail);
      const task = { caller: new Caller(regionId), regionId, run, reject };
      this.#lines.push(task);
    });
  }

  stamp(key: Uint8Array): Promise<Stamp> {
    return this.#runAlone(
      async () => {
        const reads = await this.#read(key);
        const found = reads.rows.get(watchName(key));
        return stampOf(reads.at?.version ?? 0, found?.expiresAt ?? NO_EXPIRY);
      },
      regionOf({ keys: [key], watched: undefined }, this.#host.calls),
    );
  }

  /** `at`: undefined for that of the answer, which only the region of the key knows. */
  async #read(key: Uint8Array, onMoment?: () => void, at?: ReadMoment): Promise<MomentReads> {
    const { reader } = this.#host;
    const [reads, wants] = [reader.begin(onMoment), new Wants()];
    if (at !== undefined) reads.begin(at, at.timeMs);
    wants.keys.set(watchName(key), key);
    await reader.fetch(wants, reads, 1);
    return reads;
  }

  visitKeys(db: number, visit: (key: Uint8Array) => boolean, forget: () => void): Promise<void> {
    const { clock } = this.#host;
    return this.#runAlone(async (onMoment) => {
      const endMs = clock.monotonicMs() + ANEW_MS_MAX;
      for (;;) {
        try {
          await this.#visitAll(db, visit, onMoment);
          return;
        } catch (error) {
          // Some region does not show that moment.
          if (!isOtherMoment(error) || clock.monotonicMs() > endMs) throw error;
          forget();
          await clock.sleep(ANEW_MS);
        }
      }
    });
  }

  async #visitAll(
    db: number,
    visit: (key: Uint8Array) => boolean,
    onMoment: () => void,
  ): Promise<void> {
    const empty = new Uint8Array(0);
    const reads = await this.#read(empty, onMoment, await this.#host.moments.next());
    if (db === 0 && reads.rows.get('') !== undefined && !visit(empty)) return;
    await this.#host.reader.visit(spansOf(db), undefined, Infinity, reads, ({ key }) => visit(key));
  }

  drawKey(db: number, random: () => number): Promise<Uint8Array | undefined> {
    return this.update(ALL_KEYS, (view) => view.randomKey(db, random));
  }

  async listRows(span: BoundedSpan, rowsMax: number): Promise<RowPage> {
    const { reader } = this.#host;
    const { rows, isEnd } = await reader.scan({ ...span, rowsMax }, reader.begin());
    const last = isEnd ? undefined : rows.at(-1);
    return { keys: rows.map(({ key }) => key), next: last && keyAfter(last.key) };
  }

  dropRows(spans: readonly BoundedSpan[]): Promise<void> {
    return clearRows(this.#host, spans);
  }

  aboutCounts(): Promise<readonly KeyCounts[]> {
    return this.#about.ask();
  }

  /** Every answered write is on the disks of most nodes. */
  sync(): Promise<void> {
    return Promise.resolve();
  }

  /** The cluster forgets them. */
  expireSome(): boolean {
    return false;
  }

  async close(): Promise<void> {
    await this.#lines.close();
    await this.relay.close();
  }
}
