/**
 * Assembles a PD member: a store whose single region replicates PD's state, the PD service on top of it, and the RPC
 * server.
 */

import type { Env } from '../../base/env.js';
import { MIB } from '../../base/limits.js';
import type { StoreCaller } from '../../cluster/pd/operator-controller.js';
import { pdRegion } from '../../cluster/pd/own-region.js';
import { PdService } from '../../cluster/pd/pd-service.js';
import { DEFAULT_SCHEDULE, type ScheduleOptions } from '../../cluster/pd/schedule/snapshot.js';
import { openStore, type OpenStoreOptions } from '../../cluster/raftstore/open-store.js';
import { pinnedTo } from '../../cluster/rpc/messages/cluster-record.js';
import type { StoreAddress } from '../../cluster/rpc/messages/status.js';
import { PeerTransport } from '../../cluster/rpc/net/peer-transport.js';
import { checkReach, serveRpc } from '../../cluster/rpc/net/server.js';
import { silentTransport } from '../../cluster/rpc/net/silent-transport.js';
import { pdStoreId } from '../../cluster/rpc/pd-region.js';
import type { OpenOptions } from '../../engine/options.js';
import { type AdminOptions, ClusterAdmin } from '../../library/client/admin/cluster-admin.js';
import { SLOT_BYTES } from '../../raft/log/region-log.js';
import { AccessGuard, checkUsersEnforced } from '../access/access-guard.js';
import { ConnectedClients } from '../clients/connected-clients.js';
import { type CheckedStore, withIntegrityChecks } from '../store/integrity-checks.js';
import { closerOf, type ClusterNode, type CommonNodeOptions, DEFAULT_TIMES, pendingRecords } from '../store/node.js';
import { startReplicaRepair } from '../store/replica-repair.js';

export interface PdMemberOptions extends CommonNodeOptions {
  /** The member id, starting at 1. */
  readonly member: number;
  /** The addresses of all members, including this one, by member id. */
  readonly addresses: ReadonlyMap<number, string>;
  /** Starts with an empty workdir, and waits to be added to a running PD. */
  readonly isJoining?: boolean | undefined;
  /** PD allocates timestamps and ids without waiting for the first reports of the stores. */
  readonly servesWithoutReports?: boolean | undefined;
  /** Options of the scheduler. If absent, PD moves no regions. */
  readonly schedule?: Partial<ScheduleOptions> | undefined;
}

/** PD's state is a few megabytes and changes a few times a second, so small buffers suffice. */
const ENGINE: OpenOptions = {
  memtableBytes: 4 * MIB,
  memtableCount: 3,
  cacheBytes: 8 * MIB,
  indexCacheBytes: 8 * MIB,
};
const RAFT_LOG = { segmentBytes: 8 * MIB, cacheBytes: 4 * MIB };
const LIMITS = { keptBytes: MIB, keptBytesMax: 16 * MIB, entryBytes: SLOT_BYTES };
/** PD waits this long for a busy store, because a request that times out may still be executed. */
const STORE_TIMEOUT_MS = 10_000;

export interface PdMember extends ClusterNode {
  readonly service: PdService;
}

/** @throws as `openStore` and `serveRpc`, after closing everything that was opened */
export async function startPdMember(env: Env, options: PdMemberOptions): Promise<PdMember> {
  const { clusterId, secret, tls, peerTls, allowEverybody = false } = options;
  checkReach(options.listen, { tls, secret, allowEverybody });
  const storeId = pdStoreId(options.member);
  const stores = storesOf(options);
  const { records, provide } = pendingRecords();
  const transport = new PeerTransport(env, {
    clusterId,
    storeId,
    stores,
    secret,
    tls: peerTls,
    records,
  });
  let service: PdService | undefined;
  const close = (): void => {
    service?.records.close();
    transport.close();
  };
  let opened: CheckedStore | undefined;
  try {
    opened = withIntegrityChecks(
      env,
      await openStore(env, options.workdir, storeOptionsOf(options, stores), transport),
      options,
    );
    checkUsersEnforced(opened, { secret, allowEverybody });
    const { schedule: wanted } = options;
    const scheduling = wanted && {
      options: { ...DEFAULT_SCHEDULE, ...wanted },
      caller: storeCaller({
        env,
        sharedSecret: secret,
        tls: peerTls,
        records: pinnedTo(opened.cluster),
      }),
    };
    const { servesWithoutReports, localViews, listen, auditLog, checkCaller } = options;
    const tracker = new ConnectedClients(env, opened, auditLog);
    service = new PdService(env, opened, { scheduling, servesWithoutReports, localViews, clients: tracker });
    provide(service.records);
    const access = secret && new AccessGuard(env, { opened, service, auditLog });
    const { slow } = opened.regions;
    const serverOptions = { storeId, tls, secret, access, allowEverybody, checkCaller, tracker, slow };
    const server = await serveRpc(env, listen, serverOptions, service);
    const stopRepair = startReplicaRepair(env, opened, transport, options);
    const closeAll = closerOf(opened, server, close);
    const stop = (): Promise<void> => {
      stopRepair();
      return closeAll();
    };
    return {
      ...opened,
      service,
      server,
      transport,
      authenticator: access?.authenticator,
      close: stop,
    };
  } catch (error) {
    close();
    await opened?.close().catch(() => undefined);
    throw error;
  }
}

/** Bootstraps an empty workdir as a member of a new PD without serving it. Idempotent. @throws as `openStore` */
export async function bootstrapPdMember(
  env: Env,
  options: Pick<PdMemberOptions, 'workdir' | 'clusterId' | 'member' | 'addresses'>,
): Promise<void> {
  const storeOptions = storeOptionsOf({ ...options, isFirstStart: true }, storesOf(options));
  const opened = await openStore(env, options.workdir, storeOptions, silentTransport());
  await opened.close();
}

function storesOf({ addresses }: Pick<PdMemberOptions, 'addresses'>): StoreAddress[] {
  return [...addresses].map(([member, address]) => ({ storeId: pdStoreId(member), address }));
}

function storeOptionsOf(options: Omit<PdMemberOptions, 'listen'>, stores: readonly StoreAddress[]): OpenStoreOptions {
  const members = stores.map((store) => store.storeId);
  return {
    clusterId: options.clusterId,
    storeId: pdStoreId(options.member),
    addresses: new Map(stores.map((store) => [store.storeId, store.address])),
    members,
    regions: [pdRegion(members)],
    isPdMember: true,
    isFirstStart: options.isFirstStart,
    isJoining: options.isJoining,
    times: options.times ?? DEFAULT_TIMES,
    engine: { ...ENGINE, ...options.engine },
    raftLog: RAFT_LOG,
    limits: LIMITS,
  };
}

/** PD moves regions with the same admin commands as an operator, using the member's own credentials. */
function storeCaller(options: AdminOptions): StoreCaller {
  const admin = new ClusterAdmin([], options);
  return {
    send: async (address, call, regionId) =>
      (await admin.call('status', address, call, { regionId, timeoutMs: STORE_TIMEOUT_MS })).status,
    createPeer: (address, regionId, clusterId) => admin.createPeer(address, regionId, clusterId, STORE_TIMEOUT_MS),
    merge: async (addresses, regionId, into) => {
      await new ClusterAdmin(addresses, options).merge(regionId, into, { failsIfBusy: true });
    },
  };
}
