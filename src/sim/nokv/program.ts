/**
 * The product in a simulated cluster: nodes as `nokv serve` starts them, clients as `nokv/client` has them. Memtables and
 * segments are small, so that flushes, compactions and truncations come within seconds.
 */
import { AssertionError } from '../../base/assert.js';
import type { Env, Log } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { connectWithEnv } from '../../client/index.js';
import { startJob } from '../../engine/jobs.js';
import type { InitialRegion } from '../../raftstore/region/initial-regions.js';
import { addressOf } from '../../rpc/address.js';
import { startNode } from '../../node/store/node.js';
import { startPdMember } from '../../node/pd/member.js';
import { nokvBank } from './bank.js';
import { meteredEvaluators } from './evaluators.js';
import { NOKV_MIGRATION } from './migration.js';
import { findLocks, operate } from './operator.js';
import {
  CLUSTER_ID,
  decodeValue,
  encodeValue,
  ENGINE,
  findCorruption,
  readReplicas,
  WORKDIR,
} from './rows.js';
import { nokvTransactions } from './transactions.js';
import type {
  ClusterProgram,
  OnLeader,
  PdStart,
  SimClient,
  SimRegion,
  StoreStart,
} from '../program.js';

const TIMES = { tickMs: 30, electionTicks: 6, heartbeatTicks: 2, hibernateTicks: 15 };
/** The scheduling timeouts are short, because simulated outages last only seconds. */
const SCHEDULE = { deadMs: 4_000, mergeMs: 6_000, regionsMin: 2 };
/** Longer Raft timeouts for clusters with several regions, so that one lost packet does not depose all leaders. */
const PATIENT_TIMES = { tickMs: 30, electionTicks: 20, heartbeatTicks: 4, hibernateTicks: 60 };

/** The background checks run several times in each seed. */
const CHECKS = {
  scrub: { intervalMs: 8_000, bytesPerSecond: 2 ** 24 },
  compare: { intervalMs: 4_000, bytesPerSecond: 2 ** 24 },
};

export const NOKV_PROGRAM: ClusterProgram = {
  startJob,
  runStore,
  runPd,
  connect,
  hasApi: true,
  operate,
  migration: NOKV_MIGRATION,
  readReplicas,
  findCorruption,
  findLocks,
};

async function runStore(start: StoreStart, onLeader: OnLeader): Promise<never> {
  const { env, storeId, stores, regions, pd, isNew, isJoining } = start;
  const list = [...stores].map(([id, address]) => ({ storeId: id, address }));
  const failure = new Promise<never>((_resolve, reject) => {
    const log = new WatchedLog(env.log, onLeader, start, reject);
    const options = {
      workdir: WORKDIR,
      clusterId: isNew ? CLUSTER_ID : '',
      storeId,
      listen: addressOf(stores.get(storeId) ?? ''),
      host: start.host,
      stores: list,
      pd,
      ...(regions === undefined ? {} : { regions: regions.map(firstRegion) }),
      isFirstStart: isNew,
      isJoining,
      secret: start.secret,
      allowEverybody: true,
      times: pd.length === 0 ? TIMES : PATIENT_TIMES,
      engine: ENGINE,
      ...CHECKS,
      evaluators: meteredEvaluators(env, reject),
      raftLog: { segmentBytes: 32_768, cacheBytes: 4096 },
      limits: { keptBytes: 8192, keptBytesMax: 16_384 },
    };
    startNode({ ...env, log }, options).catch(reject);
  });
  return failure;
}

function firstRegion({ regionId, start, end, members }: SimRegion): InitialRegion {
  const bytes = (key: string | undefined) => (key === undefined ? undefined : Buffer.from(key));
  return { regionId, start: bytes(start), end: bytes(end), members };
}

function runPd(start: PdStart, onLeader: OnLeader): Promise<never> {
  const { env, member, members, isNew, isSpreading } = start;
  return new Promise((_resolve, reject) => {
    const log = new WatchedLog(env.log, onLeader, start, reject);
    const options = {
      workdir: WORKDIR,
      clusterId: CLUSTER_ID,
      member,
      listen: addressOf(members.get(member) ?? ''),
      addresses: members,
      isFirstStart: isNew,
      secret: start.secret,
      allowEverybody: true,
      times: PATIENT_TIMES,
      engine: ENGINE,
      ...CHECKS,
      schedule: isSpreading ? { ...SCHEDULE, ...start.schedule } : undefined,
    };
    startPdMember({ ...env, log }, options).catch(reject);
  });
}

type Events = Partial<
  Pick<StoreStart, 'onCopy' | 'onMembers' | 'onRemoved'> & Pick<PdStart, 'onMove'>
>;

/** Watches a store's log for elections and fatal errors. After a fatal error the store stops serving and must be restarted. */
class WatchedLog implements Log {
  readonly #log: Log;
  readonly #onLeader: OnLeader;
  readonly #events: Events;
  readonly #onFailure: (error: unknown) => void;
  /** The regions whose replicas the store is about to destroy, because they have lost data. */
  readonly #lostRegions = new Set<number>();

  constructor(log: Log, onLeader: OnLeader, events: Events, onFailure: (error: unknown) => void) {
    this.#events = events;
    this.#log = log;
    this.#onLeader = onLeader;
    this.#onFailure = onFailure;
  }

  write(...[level, event, fields]: Parameters<Log['write']>): void {
    this.#log.write(level, event, fields);
    const message = String(fields?.['message']);
    if (message.includes('AssertionError')) {
      this.#onFailure(new AssertionError(`${event}: ${message}`));
    } else if (event === 'region has a leader' && fields?.['isHere'] === true) {
      const { term, peer, region } = fields;
      this.#onLeader(Number(term), Number(peer), Number(region));
    } else if (event === 'snapshot installed') {
      this.#events.onCopy?.();
    } else if (event === 'region membership changed') {
      this.#events.onMembers?.();
    } else if (event === 'replica has lost data') {
      this.#lostRegions.add(Number(fields?.['region']));
    } else if (event === 'replica removed') {
      const isMember = this.#lostRegions.delete(Number(fields?.['region']));
      this.#events.onRemoved?.(Number(fields?.['peer']), isMember);
    } else if (event === 'operator done') {
      this.#events.onMove?.();
    } else if (String(fields?.['reason']).includes('another cluster')) {
      // A simulation has one cluster, so all of its nodes must arrive at one identity.
      this.#onFailure(new Error(`${event}: ${String(fields?.['reason'])}`));
    } else if (event === 'store stopped') {
      this.#onFailure(new NokvError('NOKV_READ_ONLY', message));
    } else if (event === 'replica digests differ') {
      // No fault changes a row without breaking a checksum, so even a difference that a second look would not confirm is a bug.
      this.#onFailure(new Error(`${event} in region ${String(fields?.['region'])}: ${message}`));
    } else if (event === 'replica failed') {
      this.#onFailure(new Error(`${event}: ${message}`));
    }
  }
}

async function connect(
  env: Env,
  addresses: readonly string[],
  isSplit: boolean,
  timeoutMs: number,
): Promise<SimClient> {
  const client = await connectWithEnv(env, addresses, { timeoutMs });
  return {
    get: async (key) => decodeValue(await client.get(key)),
    set: (key, value) =>
      value === undefined ? client.del(key) : client.put(key, encodeValue(value)),
    swap: async (key, expected, value) => {
      const condition =
        expected === undefined ? { ifAbsent: true as const } : { ifValue: encodeValue(expected) };
      try {
        if (value === undefined) await client.del(key, condition);
        else await client.put(key, encodeValue(value), condition);
        return true;
      } catch (error) {
        if (error instanceof NokvError && error.code === 'NOKV_CONFLICT') return false;
        throw error;
      }
    },
    bank: nokvBank(client, isSplit),
    transactions: nokvTransactions(client),
  };
}
