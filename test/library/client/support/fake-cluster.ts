/**
 * Three nodes that share one state and respond like a replicated store. The leader can change, writes are deduplicated
 * by request id, and a test can choose the fate of each request. The cluster records protocol violations of clients.
 */

import { compareArrays } from '../../../../src/base/bytes/bytes.js';
import { crc32Of } from '../../../../src/base/bytes/crc32.js';
import type { Env } from '../../../../src/base/env.js';
import type { Prng } from '../../../../src/base/prng.js';
import type { Call, Request, Result, RpcResponse } from '../../../../src/cluster/rpc/messages/calls.js';
import type { FoundRow, GetCall, ReadSnapshot, ScanCall, WriteCall } from '../../../../src/cluster/rpc/messages/kv.js';
import { NO_TRAFFIC, type RegionStatus } from '../../../../src/cluster/rpc/messages/status.js';
import type { RpcServer } from '../../../../src/cluster/rpc/net/server.js';
import type { StoreService } from '../../../../src/cluster/rpc/services.js';
import { type ClusterClient, connectWithEnv, type ConnectOptions } from '../../../../src/library/client/index.js';
import { PORT, RpcWorld } from '../../../cluster/rpc/rpc-world.js';

export const HOSTS = ['10.0.0.1', '10.0.0.2', '10.0.0.3'] as const;
export const CLIENT_HOST = '10.0.0.9';

interface Version {
  readonly version: number;
  readonly value: Uint8Array | undefined;
  readonly expiresAt: number;
}

/** How the cluster treats a request. */
export type Fate = 'answer' | 'late' | 'unknown' | 'unknown-late' | 'busy' | 'no-leader' | 'moved';

interface FirstAttempt {
  readonly call: string;
  openAttempts: number;
  receivedUs: number;
  /** True once the original attempt, which is not marked as a retry, has arrived. */
  hasOriginal: boolean;
}

export class FakeCluster {
  readonly rpc: RpcWorld;
  readonly client: Env;
  readonly servers: RpcServer[] = [];
  leader = 1;
  term = 1;
  fateOf: (request: Request) => Fate = () => 'answer';
  /** The key of each row that was written, in order. */
  readonly applied: string[] = [];
  /** The protocol violations of clients. */
  readonly mistakes: string[] = [];
  readonly #rows = new Map<string, Version[]>();
  /** The deduplication table, by request id. */
  readonly #known = new Map<string, number>();
  /** Records when each request id was first seen, and the call that it carried. */
  readonly #first = new Map<string, FirstAttempt>();
  #version = 0;
  requests = 0;

  constructor(seed: number) {
    this.rpc = new RpcWorld(seed);
    this.client = this.rpc.env(CLIENT_HOST);
  }

  async start(): Promise<this> {
    for (const [i, host] of HOSTS.entries()) {
      const env = this.rpc.env(host);
      const server = await this.rpc.serve(env, host, this.#service(i + 1, env), { storeId: i + 1 });
      this.servers.push(server);
    }
    return this;
  }

  connect(options: ConnectOptions = {}, hosts: readonly string[] = HOSTS): Promise<ClusterClient> {
    const addresses = hosts.map((host) => `${host}:${PORT}`);
    return this.rpc.settled(connectWithEnv(this.client, addresses, options));
  }

  elect(leader: number): void {
    this.leader = leader;
    this.term++;
  }

  #service(storeId: number, env: Env): StoreService {
    return {
      clusterId: 'c-1',
      onStoreConnected: () => undefined,
      receive: () => undefined,
      handle: async (request) => {
        const reply = await this.#handle(storeId, env, request);
        const { leader, term } = this;
        return { clockMs: env.clock.monotonicMs(), leaderStore: leader, term, ...reply };
      },
    };
  }

  async #handle(storeId: number, env: Env, request: Request): Promise<Partial<RpcResponse> & Reply> {
    if (request.call.kind === 'status') return done(this.#status(storeId));
    this.requests++;
    const name = nameOf(request);
    if (name !== undefined) this.#check(name, request, env);
    const finish = <T>(reply: T): T => {
      const first = name === undefined ? undefined : this.#first.get(name);
      if (first !== undefined) first.openAttempts--;
      return reply;
    };
    const fate = this.fateOf(request);
    if (fate === 'no-leader') return finish({ ...refused('NOKV_NOT_LEADER'), leaderStore: 0 });
    if (storeId !== this.leader) return finish(refused('NOKV_NOT_LEADER'));
    if (fate === 'moved') return finish(refused('NOKV_EPOCH'));
    if (fate === 'busy') return finish(refused('NOKV_BUSY'));
    if (fate === 'late') await env.clock.sleep(1 + (env.random.u32() % 3000));
    if (fate === 'unknown-late') {
      void env.clock.sleep(env.random.u32() % 3000).then(() => this.#run(request, env));
      return refused('NOKV_NOT_LEADER', 'unknown');
    }
    const result = this.#run(request, env);
    return fate === 'unknown' ? refused('NOKV_NOT_LEADER', 'unknown') : finish(done(result));
  }

  /** Checks that the client uses request ids correctly. */
  #check(name: string, { call, requestId: command }: Request, env: Env): void {
    const text = summaryOf(call);
    const receivedUs = this.rpc.world.nowUs;
    const first = this.#first.get(name);
    if (first === undefined) {
      const hasOriginal = command?.isRepeated !== true;
      this.#first.set(name, { call: text, openAttempts: 1, receivedUs, hasOriginal });
    } else {
      if (first.call !== text) this.mistakes.push(`${name} names two writes`);
      // Once all attempts have been answered, the client may start over.
      if (first.openAttempts === 0) {
        first.receivedUs = receivedUs;
        first.hasOriginal = false;
      }
      if (command?.isRepeated !== true) {
        // The original may arrive after its retries, over another connection.
        if (first.openAttempts > 0 && first.hasOriginal) {
          this.mistakes.push(`${name} was sent before, and does not say so`);
        }
        first.hasOriginal = true;
      }
      first.openAttempts++;
    }
    const sinceMs = (receivedUs - (this.#first.get(name)?.receivedUs ?? 0)) / 1000;
    const heardMs = env.clock.monotonicMs() - sinceMs;
    if ((command?.sentMs ?? 0) > heardMs) this.mistakes.push(`${name} says it was sent later`);
  }

  #run(request: Request, env: Env): Result {
    const nowMs = env.clock.nowMs();
    const { call } = request;
    if (call.kind === 'write') return this.#write(call, nameOf(request) as string, nowMs);
    const at = ('at' in call ? call.at : undefined) ?? {
      version: this.#version,
      timeMs: nowMs,
      regionId: 1,
    };
    if (call.kind === 'get') return this.#get(call, at);
    return this.#scan(call as ScanCall, at);
  }

  #write(call: WriteCall, name: string, nowMs: number): Result {
    const known = this.#known.get(name);
    if (known !== undefined) return { kind: 'write', unmet: known };
    const now = { version: this.#version, timeMs: nowMs, regionId: 1 };
    const unmet = call.conditions.findIndex(({ family, key, value }) => {
      const found = this.#find(family, key, now)?.value;
      return found === undefined || value === undefined ? found !== value : compareArrays(found, value) !== 0;
    });
    const changed = (call.unchanged ?? []).findIndex(({ family, rows, since }) => {
      const versions = 'key' in rows ? this.#rows.get(rowId(family, rows.key)) : undefined;
      return (versions?.at(-1)?.version ?? 0) > since;
    });
    const first = unmet < 0 && changed >= 0 ? call.conditions.length + changed : unmet;
    this.#known.set(name, first);
    if (first >= 0) return { kind: 'write', unmet: first };
    this.#version++;
    for (const operation of call.operations) {
      this.applied.push(Buffer.from(operation.key).toString('latin1'));
      const id = rowId(operation.family, operation.key);
      const versions = this.#rows.get(id) ?? [];
      this.#rows.set(id, versions);
      const put = operation.type === 'put' ? operation : undefined;
      const expiresAt = put === undefined ? 0 : put.ttlMs > 0 ? nowMs + put.ttlMs : put.expiresAt;
      const value = put === undefined ? undefined : Uint8Array.from(put.value);
      versions.push({ version: this.#version, value, expiresAt });
    }
    return { kind: 'write', unmet };
  }

  #find(family: number, key: Uint8Array, at: ReadSnapshot): Version | undefined {
    const versions = this.#rows.get(rowId(family, key)) ?? [];
    const found = versions.findLast(({ version }) => version <= at.version);
    if (found?.value === undefined) return undefined;
    return found.expiresAt === 0 || found.expiresAt > at.timeMs ? found : undefined;
  }

  #get({ family, keys, bytesMax }: GetCall, at: ReadSnapshot): Result {
    const values = [];
    let bytes = 0;
    for (const key of keys) {
      if (values.length > 0 && bytes > bytesMax) break;
      const found = this.#find(family, key, at);
      bytes += found?.value?.length ?? 0;
      values.push(found === undefined ? undefined : { ...found, value: found.value as Uint8Array });
    }
    return { kind: 'get', values, at, nowMs: at.timeMs };
  }

  #scan(call: ScanCall, at: ReadSnapshot): Result {
    const keys = [...this.#rows.keys()]
      .filter((id) => id.startsWith(`${call.family}:`))
      .map((id) => Buffer.from(id.slice(id.indexOf(':') + 1), 'hex'))
      .filter((key) => call.start === undefined || compareArrays(key, call.start) >= 0)
      .filter((key) => call.end === undefined || compareArrays(key, call.end) < 0)
      .sort((a, b) => (call.isReverse ? compareArrays(b, a) : compareArrays(a, b)));
    const rows: FoundRow[] = [];
    let bytes = 0;
    for (const key of keys) {
      const found = this.#find(call.family, key, at);
      if (found === undefined) continue;
      if (rows.length >= call.rowsMax || bytes > call.bytesMax) {
        return { kind: 'scan', rows, isEnd: false, at, nowMs: at.timeMs };
      }
      const value = call.isKeysOnly ? new Uint8Array(0) : (found.value as Uint8Array);
      rows.push({ key, value, expiresAt: found.expiresAt });
      bytes += key.length + value.length;
    }
    return { kind: 'scan', rows, isEnd: true, at, nowMs: at.timeMs };
  }

  #status(storeId: number): Result {
    const stores = HOSTS.map((host, i) => ({ storeId: i + 1, address: `${host}:${PORT}` }));
    const bounds = { start: undefined, end: undefined, rangeVersion: 1, memberVersion: 1 };
    const log = { firstIndex: 1, lastIndex: 1, committed: 1, applied: 1, progress: [] };
    const role: RegionStatus['role'] = storeId === this.leader ? 'leader' : 'follower';
    const place = { regionId: 1, peerId: storeId, role, term: this.term, leaderStore: this.leader };
    const regions = [
      {
        ...bounds,
        ...log,
        ...place,
        members: [],
        ...NEVER_SAFE,
        keepsHistory: false,
        problem: '',
      } as const,
    ];
    const status = { clusterId: 'c-1', storeId, host: '', freeBytes: 0, stores, regions };
    return { kind: 'status', status };
  }
}

const NEVER_SAFE = {
  maxVersion: 0,
  safePoint: 0,
  oldestLock: 0,
  mergesInto: 0,
  bytes: 0,
  traffic: NO_TRAFFIC,
};

type Reply = Pick<RpcResponse, 'outcome' | 'result' | 'failure'>;

const done = (result: Result): Reply => ({ outcome: 'done', result, failure: undefined });

function refused(code: 'NOKV_NOT_LEADER' | 'NOKV_BUSY' | 'NOKV_EPOCH', outcome: 'none' | 'unknown' = 'none'): Reply {
  const isRetryable = code !== 'NOKV_EPOCH';
  const failure = { code, message: 'Cannot now', hint: '', isRetryable, details: {} };
  return { outcome, result: undefined, failure };
}

/** Returns a summary that is enough to tell two writes apart. */
function summaryOf(call: Call): string {
  if (call.kind !== 'write') return call.kind;
  return call.operations
    .map((operation) => {
      const value = operation.type === 'put' ? crc32Of(operation.value) : 0;
      return `${operation.type} ${rowId(operation.family, operation.key)} ${value}`;
    })
    .join(' ');
}

const rowId = (family: number, key: Uint8Array): string => `${family}:${Buffer.from(key).toString('hex')}`;

function nameOf({ requestId: command }: Request): string | undefined {
  return command === undefined ? undefined : `${command.client}/${command.number}`;
}

/** Draws one of the values, with a probability proportional to its weight. */
export function draw<T>(random: Prng, weights: readonly (readonly [number, T])[]): T {
  let left = random.below(weights.reduce((sum, [weight]) => sum + weight, 0));
  for (const [weight, value] of weights) {
    if (left < weight) return value;
    left -= weight;
  }
  return (weights[0] as readonly [number, T])[1];
}
