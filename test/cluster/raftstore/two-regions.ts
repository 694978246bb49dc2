/** Three stores with two regions that are split at "m", and a PD that a test can make unavailable. */

import { rowName } from '../../../src/base/rows/row-name.js';
import { timestampOf, wallMsOf } from '../../../src/base/time/timestamp.js';
import type { OpenedStore } from '../../../src/cluster/raftstore/open-store.js';
import type { Peer } from '../../../src/cluster/raftstore/peer.js';
import type { JoinCall } from '../../../src/cluster/rpc/messages/admin.js';
import type { Call, Result, RpcResponse } from '../../../src/cluster/rpc/messages/calls.js';
import type { ReadSnapshot, RowOperation, Unchanged } from '../../../src/cluster/rpc/messages/kv.js';
import type { Pd, SafePoints, StoresReport } from '../../../src/cluster/rpc/messages/pd.js';
import type { NodeStatus } from '../../../src/cluster/rpc/messages/status.js';
import type { ResolveStep, TransactionId } from '../../../src/cluster/rpc/messages/txn.js';
import { FAMILY_DEFAULT } from '../../../src/engine/key.js';
import { utf8 } from '../../support/utf8.js';
import { type GroupOptions, IDS, StoreGroup } from './store-group.js';

const BORDER = utf8('m');
const family = FAMILY_DEFAULT;

export class TestPd implements Pd {
  group: StoreGroup | undefined;
  isAway = false;
  roundTripMs = 0;
  last = 0;
  points: SafePoints = { safePoint: 0, released: 0 };
  reports: NodeStatus[] = [];

  async timestamps(count: number, above: number): Promise<number> {
    const clock = this.group?.clock;
    await clock?.nextTurn();
    if (this.isAway || clock === undefined) throw new Error('PD does not respond');
    const first = Math.max(this.last + 1, above + 1, timestampOf(clock.nowMs()));
    this.last = first + count - 1;
    return first;
  }

  view(): Promise<string> {
    return Promise.resolve('{}');
  }

  stores(): Promise<StoresReport> {
    return Promise.resolve({ stores: [], operators: [] });
  }

  #ids = 100;

  ids(count: number): Promise<number> {
    this.#ids += count;
    return Promise.resolve(this.#ids - count);
  }

  async report(status: NodeStatus): Promise<SafePoints> {
    await this.group?.clock.nextTurn();
    if (this.isAway) throw new Error('PD does not respond');
    this.reports.push(status);
    return this.points;
  }
}

export const put = (key: string, value: string): RowOperation => {
  return { type: 'put', family, key: utf8(key), value: utf8(value), ttlMs: 0, expiresAt: 0 };
};

export class TwoRegions {
  readonly pd = new TestPd();
  readonly group: StoreGroup;

  constructor(seed: number, options: GroupOptions = {}) {
    const storeIds = [...IDS];
    this.group = new StoreGroup(seed, {
      engine: { memtableBytes: 64 * 1024 },
      pd: this.pd,
      ...options,
      regions: [
        { regionId: 1, start: undefined, end: BORDER, storeIds },
        { regionId: 2, start: BORDER, end: undefined, storeIds },
      ],
    });
    this.pd.group = this.group;
  }

  async start(): Promise<this> {
    await this.group.startAll();
    return this;
  }

  regionOf: (key: string) => number = (key) => (key < 'm' ? 1 : 2);

  async ask(key: string, call: Call): Promise<RpcResponse> {
    const command = call.kind === 'write' ? this.group.name() : undefined;
    return this.group.do(call, command, this.regionOf(key));
  }

  /** Writes a key outside a transaction. */
  async write(key: string, value: string, unchanged: readonly Unchanged[] = []): Promise<string> {
    const call = {
      kind: 'write',
      conditions: [],
      unchanged,
      operations: [put(key, value)],
    } as const;
    return endOf(await this.ask(key, call));
  }

  async timestamp(): Promise<number> {
    let found: number | undefined;
    void this.pd.timestamps(1, 0).then((given) => {
      found = given;
    });
    await this.group.until(() => found !== undefined);
    return found as unknown as number;
  }

  /** Returns the value, "-" if there is none, or an error code. `at` is a timestamp, or 0 for the latest state. */
  async read(key: string, at = 0): Promise<string> {
    const keys = [utf8(key)];
    const call = { kind: 'get', family, keys, bytesMax: 1e6, at: snapshotAt(at) } as const;
    const answer = await this.ask(key, call);
    if (answer.result?.kind !== 'get') return answer.failure?.code ?? '';
    const [found] = answer.result.values;
    return found === undefined ? '-' : new TextDecoder().decode(found.value);
  }

  /** Returns the keys from `from` to the end of its region, or an error code. */
  async scan(from: string, at: number): Promise<string> {
    const end = this.regionOf(from) === 1 ? BORDER : undefined;
    const limits = { rowsMax: 100, bytesMax: 1e6, isReverse: false, isKeysOnly: true };
    const call = { kind: 'scan', family, start: utf8(from), end, at: snapshotAt(at), ...limits };
    const { result, failure } = await this.ask(from, call as Call);
    if (result?.kind !== 'scan') return failure?.code ?? '';
    return result.rows.map(({ key }) => new TextDecoder().decode(key)).join('');
  }

  /** The live replica of a region on a store. */
  peerOn(storeId: number, regionId: number): Peer | undefined {
    const peers = [...(this.group.stores.get(storeId)?.store.peers ?? [])];
    return peers.find((peer) => peer.regionId === regionId && peer.region.state === 'live');
  }

  /** Returns the store that leads a region. */
  async leaderOf(regionId: number): Promise<number> {
    await this.group.until(() => this.group.leader(regionId) !== undefined);
    return this.group.leader(regionId)?.store.options.storeId ?? 0;
  }

  /** Transfers the leadership of a region to this store. */
  async lead(regionId: number, storeId: number): Promise<void> {
    for (let i = 0; i < 20 && (await this.leaderOf(regionId)) !== storeId; i++) {
      await this.group.do({ kind: 'lead', storeId }, undefined, regionId);
      await this.group.pass(1_000);
    }
  }

  /** Creates an uninitialized peer of a new region on a store, and returns its peer id. */
  async join(storeId: number, regionId: number, from?: JoinCall['from']): Promise<number> {
    const opened = this.group.stores.get(storeId) as OpenedStore;
    const call = { kind: 'join', clusterId: 'test', from } as const;
    const answer = await this.group.settled(this.group.ask(opened, call, undefined, 2000, 0, regionId));
    if (answer.result?.kind !== 'status') throw new Error(answer.failure?.message);
    const { regions } = answer.result.status;
    return regions.find((one) => one.regionId === regionId)?.peerId ?? 0;
  }

  /** Requests a merge of the second region into the first. Returns the error message, or '' on success. */
  async merge(): Promise<string> {
    const { failure } = await this.group.do({ kind: 'merge', into: 1 }, undefined, 2);
    return failure?.message ?? '';
  }

  /** True once every store has applied the merge. */
  get isOne(): boolean {
    const isTaken = (id: number): boolean =>
      this.peerOn(id, 2) === undefined && this.peerOn(id, 1)?.region.end === undefined;
    return IDS.every(isTaken);
  }

  /** Validates that the row was not written between the transaction's startTs and the commit timestamp `version`. */
  async validate(id: TransactionId, key: string, version: number): Promise<string> {
    const { startTs: start } = id;
    const unchanged = [{ family, rows: { key: utf8(key) }, since: start, expiresAt: 0 }];
    return endOf(await this.ask(key, { kind: 'validate', unchanged, startTs: start, commitTs: version }));
  }

  /** Prewrites one key of a transaction. Returns the result, or an error code. */
  async lock(id: TransactionId, key: string, value: string): Promise<Result | string> {
    const unchanged = [{ family, rows: { key: utf8(key) }, since: id.startTs, expiresAt: 0 }];
    const operations = [put(key, value)];
    const call = {
      kind: 'prewrite',
      transaction: id,
      conditions: [],
      unchanged,
      operations,
    } as const;
    const { result, failure } = await this.ask(key, call);
    return result ?? failure?.code ?? '';
  }

  /** True if the key is locked in the applied state of its region's leader. */
  isLocked(key: string): boolean {
    const regionId = this.regionOf(key);
    const { store } = this.group.leader(regionId) ?? {};
    const peer = [...(store?.peers ?? [])].find((one) => one.regionId === regionId);
    return peer?.locks.find(rowName(family, utf8(key))) !== undefined;
  }

  /** Sends a commit, rollback, status check or heartbeat to the region of `key`. */
  async settle(
    transaction: TransactionId,
    key: string,
    step: ResolveStep,
    version = 0,
    isOverdue = false,
  ): Promise<string> {
    const row = { key: utf8(key) };
    const call = {
      kind: 'resolve',
      transaction,
      ...row,
      step,
      commitTs: version,
      isExpired: isOverdue,
    } as const;
    const { result, failure } = await this.ask(key, call);
    return result?.kind === 'resolve' ? result.state : (failure?.code ?? '');
  }

  /** Compacts every store, which drops all versions that are no longer needed. */
  async compactAll(): Promise<void> {
    for (const { db } of this.group.stores.values()) {
      let isDone = false;
      void db.db
        .flush()
        .then(() => db.db.compact())
        .then(() => {
          isDone = true;
        });
      await this.group.until(() => isDone);
    }
  }

  transaction(start: number, primary: string): TransactionId {
    return { startTs: start, primary: { family, key: utf8(primary) } };
  }

  async close(): Promise<void> {
    await this.group.closeAll();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

/** Returns the snapshot at a timestamp. 0 means the latest state. */
const snapshotAt = (version: number): ReadSnapshot | undefined =>
  version === 0 ? undefined : { version, timeMs: wallMsOf(version), regionId: 0 };

function endOf({ result, failure }: RpcResponse): string {
  if (result?.kind === 'write') return result.unmet < 0 ? 'done' : 'changed';
  return failure?.code ?? '';
}
