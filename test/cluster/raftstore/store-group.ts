/**
 * Stores that share a clock and an in-memory network. A message arrives in the next turn, unless either store is cut
 * off.
 */

import type { Evaluators } from '../../../src/cluster/raftstore/execute/evaluator.js';
import type { LogLimits } from '../../../src/cluster/raftstore/fitness/log-budget.js';
import { type OpenedStore, openStore, type OpenStoreOptions } from '../../../src/cluster/raftstore/open-store.js';
import type { InitialRegion } from '../../../src/cluster/raftstore/region/initial-regions.js';
import type { Call, RequestId, RpcResponse } from '../../../src/cluster/rpc/messages/calls.js';
import type { ReadSnapshot } from '../../../src/cluster/rpc/messages/kv.js';
import type { Pd } from '../../../src/cluster/rpc/messages/pd.js';
import type { PeerMessage } from '../../../src/cluster/rpc/messages/peer.js';
import type { Transport } from '../../../src/cluster/rpc/services.js';
import { startJob } from '../../../src/engine/jobs.js';
import { FAMILY_DEFAULT } from '../../../src/engine/key.js';
import type { OpenOptions } from '../../../src/engine/options.js';
import type { RaftLogOptions } from '../../../src/raft/log/raft-log-store.js';
import type { MemFs } from '../../../src/tools/sim/env/mem-fs.js';
import { SimClock } from '../../../src/tools/sim/env/sim-clock.js';
import { createSimEnv, type RecordingLog } from '../../../src/tools/sim/env/sim-env.js';
import { UNCOMPRESSED } from '../../engine/db-fixture.js';
import { utf8 } from '../../support/utf8.js';
import { requestFor } from '../rpc/request-for.js';

export const IDS = [1, 2, 3] as const;
export const TICK_MS = 100;

export interface GroupOptions {
  /** The initial regions. By default, one region covers all keys. */
  readonly regions?: readonly InitialRegion[];
  readonly pd?: Pd;
  readonly evaluators?: Evaluators;
  readonly engine?: OpenOptions;
  /** See RaftTimes. */
  readonly hibernateTicks?: number;
  readonly raftLog?: RaftLogOptions;
  readonly limits?: LogLimits;
  readonly snapshotRate?: number;
  /** Overrides `limits` for individual stores. */
  readonly limitsOf?: ReadonlyMap<number, LogLimits>;
}

export const addressOf = (storeId: number): string => `store-${storeId}:20170`;

export async function startGroup(seed: number, options?: GroupOptions): Promise<StoreGroup> {
  const group = new StoreGroup(seed, options);
  await group.startAll();
  return group;
}

export class StoreGroup {
  readonly clock = new SimClock();
  readonly stores = new Map<number, OpenedStore>();
  readonly disks = new Map<number, MemFs>();
  readonly cutOff = new Set<number>();
  /** Returns true for a message that the network should drop. */
  isLost: (note: PeerMessage, to: number) => boolean = () => false;
  /** The distance that the transport reports. Messages arrive in the next turn regardless. */
  roundTripMs = 0;
  /** The log output of each store since its last start. */
  readonly logs = new Map<number, RecordingLog>();
  /** The stores whose addresses each store knows. */
  readonly #links = new Map<number, Set<number>>();
  readonly #options: GroupOptions;
  readonly #seed: number;
  #lives = 0;
  #numbers = 0;

  constructor(seed: number, options: GroupOptions = {}) {
    this.#seed = seed;
    this.#options = options;
  }

  async startAll(isFirstStart = true): Promise<void> {
    for (const id of IDS) await this.start(id, isFirstStart);
  }

  /** Starts a store that neither knows nor is known to any other store. */
  async join(storeId: number, isJoining = true): Promise<void> {
    await this.#open(storeId, { isJoining, clusterId: '', members: [storeId] });
  }

  async start(storeId: number, isFirstStart = false, clusterId = 'test'): Promise<void> {
    await this.#open(storeId, { isFirstStart, clusterId });
  }

  async #open(storeId: number, how: Partial<OpenStoreOptions>): Promise<void> {
    const env = createSimEnv(this.#seed * 1000 + ++this.#lives, this.disks.get(storeId), {
      clock: this.clock,
      startJob,
    });
    this.disks.set(storeId, env.fs);
    this.logs.set(storeId, env.log);
    const options = {
      clusterId: '',
      storeId,
      addresses: new Map((how.members ?? IDS).map((id) => [id, addressOf(id)])),
      members: IDS,
      isFirstStart: false,
      times: {
        tickMs: TICK_MS,
        electionTicks: 6,
        heartbeatTicks: 2,
        hibernateTicks: this.#options.hibernateTicks,
      },
      ...this.#options,
      limits: this.#options.limitsOf?.get(storeId) ?? this.#options.limits,
      engine: { ...UNCOMPRESSED, ...this.#options.engine },
      ...how,
    };
    this.#links.set(storeId, new Set(options.addresses.keys()));
    this.stores.set(storeId, await openStore(env, '/store', options, this.#transport(storeId)));
    for (const [from, links] of this.#links) for (const to of links) this.#greet(from, to);
  }

  #greet(from: number, to: number): void {
    if (from === to || !this.stores.has(from)) return;
    void this.clock.nextTurn().then(() => {
      this.stores.get(to)?.store.onStoreConnected(from, addressOf(from));
    });
  }

  #transport(from: number): Transport {
    const life = this.#lives;
    return {
      clusterId: '',
      setAddress: (to, address) => {
        if (address !== addressOf(to)) throw new Error(`store ${to} is not at ${address}`);
        this.#links.get(from)?.add(to);
        this.#greet(from, to);
      },
      send: (to: number, note: PeerMessage): void => {
        if (this.#links.get(from)?.has(to) !== true) return;
        void this.clock.nextTurn().then(() => {
          if (this.isLost(note, to) || this.cutOff.has(from) || this.cutOff.has(to) || life < 0) return;
          this.stores.get(to)?.store.receive(from, [note]);
        });
      },
      roundTripMsTo: () => this.roundTripMs,
      isConnected: (to) => this.stores.has(to) && !this.cutOff.has(to) && !this.cutOff.has(from),
    };
  }

  /** Kills the process. With `powerSeed`, the disk also loses unsynced data. */
  kill(storeId: number, powerSeed?: number): void {
    const opened = this.stores.get(storeId);
    const disk = this.disks.get(storeId);
    if (opened === undefined || disk === undefined) return;
    this.stores.delete(storeId);
    this.disks.set(storeId, powerSeed === undefined ? disk.killClone() : disk.crashClone({ seed: powerSeed }));
    opened.store.close();
  }

  leader(regionId = 1): OpenedStore | undefined {
    for (const opened of this.stores.values()) {
      for (const peer of opened.store.peers) {
        if (peer.regionId !== regionId) continue;
        if (peer.isLeader && peer.region.appliedTerm === peer.term) return opened;
      }
    }
    return undefined;
  }

  /** Advances time until `holds` returns true. */
  async until(holds: () => boolean, ticks = 200): Promise<void> {
    for (let i = 0; i < ticks && !holds(); i++) await this.pass();
    if (!holds()) throw new Error(`the condition does not hold after ${ticks} ticks`);
  }

  async pass(ms = TICK_MS): Promise<void> {
    await this.clock.run(ms);
    for (let i = 0; i < 20; i++) await this.clock.nextTurn();
  }

  name(sentMs = Number.MAX_SAFE_INTEGER): RequestId {
    return { client: 7, number: ++this.#numbers, sentMs, isRepeated: false };
  }

  ask(
    opened: OpenedStore,
    call: Call,
    command?: RequestId,
    leftMs = 2000,
    term = 0,
    regionId = 1,
  ): Promise<RpcResponse> {
    const request = requestFor(call, { leftMs, regionId, term, requestId: command });
    return opened.store.handle(request, () => false);
  }

  /** Sends a request to the leader, and advances time until the response arrives. */
  async do(call: Call, command?: RequestId, regionId = 1): Promise<RpcResponse> {
    await this.until(() => this.leader(regionId) !== undefined);
    const leader = this.leader(regionId) as OpenedStore;
    return this.settled(this.ask(leader, call, command, 2000, 0, regionId));
  }

  /** Advances time until the response arrives. */
  async settled(asking: Promise<RpcResponse>): Promise<RpcResponse> {
    let hasArrived = false;
    void asking.then(() => (hasArrived = true));
    await this.until(() => hasArrived);
    return asking;
  }

  /** Reads these keys, and returns the snapshot at which the leader has read them. */
  async snapshot(keys: readonly Uint8Array[] = [], bytesMax = 1): Promise<ReadSnapshot> {
    const call = { kind: 'get', family: FAMILY_DEFAULT, keys, bytesMax, at: undefined } as const;
    const { result } = await this.do(call);
    if (result?.kind !== 'get') throw new Error('the read has failed');
    return result.at;
  }

  put(key: string, value: string, ttlMs = 0): Promise<RpcResponse> {
    return this.do(putCall(key, value, ttlMs), this.name());
  }

  async get(key: string): Promise<string | undefined> {
    const keys = [utf8(key)];
    const call = {
      kind: 'get',
      family: FAMILY_DEFAULT,
      keys,
      bytesMax: 1e6,
      at: undefined,
    } as const;
    const { result } = await this.do(call);
    if (result?.kind !== 'get') throw new Error('no answer');
    const value = result.values[0]?.value;
    return value === undefined ? undefined : new TextDecoder().decode(value);
  }

  async closeAll(): Promise<void> {
    for (const opened of this.stores.values()) await opened.close();
    this.stores.clear();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.closeAll();
  }
}

export function putCall(
  key: string,
  value: string,
  ttlMs = 0,
  conditions: Extract<Call, { kind: 'write' }>['conditions'] = [],
): Call {
  const row = { family: FAMILY_DEFAULT, key: utf8(key), value: utf8(value) };
  return { kind: 'write', conditions, operations: [{ type: 'put', ...row, ttlMs, expiresAt: 0 }] };
}
