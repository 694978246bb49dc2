/** The process behind `nokv pd`: a PD member on the real machine, and its HTTP endpoint. */

import type { Env } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { tlsOf } from '../../cluster/config/tls-files.js';
import type { AlarmView } from '../../cluster/pd/dashboard/view-types.js';
import { MEMBER_ALARMS_VIEW } from '../../cluster/pd/dashboard/views.js';
import { PdLink } from '../../cluster/pd/link/pd-link.js';
import type { ScheduleOptions } from '../../cluster/pd/schedule/snapshot.js';
import { addressOf } from '../../cluster/rpc/address.js';
import { alarmTexts, nodeNameOf } from '../../cluster/rpc/messages/alarm-text.js';
import type { RegionStatus, StoreAddress } from '../../cluster/rpc/messages/status.js';
import { isLoopback } from '../../cluster/rpc/net/server.js';
import { PD_REGION, pdStoreId } from '../../cluster/rpc/pd-region.js';
import { hasMode } from '../../engine/files/mode-file.js';
import type { MetricsServer, PageQuery, StatsSource } from '../../env/metrics/metrics-server.js';
import type { LogOptions } from '../../env/node-env.js';
import { claimThreadPool } from '../../env/pooled-calls.js';
import { type AdminOptions, ClusterAdmin } from '../../library/client/admin/cluster-admin.js';
import { gateOf } from '../access/http-gate.js';
import { type AccessFiles, openNodeAccess } from '../access/node-access.js';
import { ownUserCheck } from '../access/own-user.js';
import type { IntegrityOptions } from '../store/integrity-checks.js';
import { healthOf, readinessOf, startEndpoint, warningsOf } from '../store/node-endpoint.js';
import { type MonitorOptions, NodeMonitor } from '../store/node-monitor.js';
import { DEFAULT_TIMES } from '../store/node.js';
import { SteeredLogs } from '../store/steered-log.js';
import { type PdMember, startPdMember } from './member.js';
import { pageFiles } from './page-files.js';
import { type OVERVIEWS, PdSite } from './pd-site.js';

export interface ServePdOptions extends AccessFiles, MonitorOptions, LogOptions, IntegrityOptions {
  readonly clusterId: string;
  readonly member: number;
  readonly listen: string;
  /** The addresses of all members, including this one, by member id. */
  readonly addresses: ReadonlyMap<number, string>;
  readonly isFirstStart: boolean;
  readonly isJoining: boolean;
  readonly servesWithoutReports?: boolean | undefined;
  /** The address of the HTTP endpoint. */
  readonly http?: string | undefined;
  readonly allowEverybody: boolean;
  /** If true, only the user of this process and root are served (own-user.ts). */
  readonly isOwnUserOnly?: boolean | undefined;
  readonly tickMs?: number | undefined;
  /** Overrides of the scheduler's defaults. */
  readonly schedule: Partial<ScheduleOptions>;
  /** Creates the views of the cluster page that need the doctor, which is in a higher layer. */
  readonly overview?: ((host: OverviewHost) => Overview) | undefined;
}

/** What those views need from the member. */
export interface OverviewHost {
  readonly credentials: AdminOptions & { readonly env: Env };
  readonly members: readonly StoreAddress[];
  stores(): readonly StoreAddress[];
  regionCount(): number;
}

type Overview = Readonly<Record<(typeof OVERVIEWS)[number], () => Promise<object>>>;

export interface ServedPd {
  readonly address: string;
  readonly httpUrl: string | undefined;
  /** Resolves with the reason when the member has stopped for good. */
  readonly failed: Promise<NokvError>;
  stop(): Promise<void>;
}

/** How long an HTTP request for timestamps waits, which is long enough for an election. */
const HTTP_TIMESTAMP_MS = 3_000;

const CHANGE_TIMEOUT_MS = 30_000;
const ELECTION_TIMEOUT_MS = 10_000;
/** The leader gets this long to replace a lost member by itself, before the member asks for the change. */
const REPLACEMENT_MS = 10_000;
const POLL_MS = 100;

/** @throws as startPdMember and startEndpoint; NokvError NOKV_INVALID, IoError */
export async function servePd(options: ServePdOptions): Promise<ServedPd> {
  claimThreadPool();
  const logs = new SteeredLogs(options);
  const env = logs.createEnv();
  const { clusterId, addresses, tickMs = DEFAULT_TIMES.tickMs } = options;
  const tls = tlsOf(env, options, addresses.get(options.member) ?? options.listen);
  const checkCaller = options.isOwnUserOnly === true ? await ownUserCheck(env) : undefined;
  const monitor = new NodeMonitor(env, options, tls.tls);
  const { secret, auditLog, close: closeAccess } = openNodeAccess(env, options, logs.auditLog);
  const asAdmin = { env, sharedSecret: secret, tls: tls.peerTls };
  // A workdir that is initialized for a join can only wait to be added, so it stays empty until there is a PD to join.
  if (options.isJoining && !hasMode(env.fs, options.workdir)) {
    await findLeader(options.member, addresses, asAdmin).catch((error: unknown) => {
      closeAccess();
      throw error;
    });
  }
  const member = await startPdMember(env, {
    ...options,
    ...tls,
    listen: addressOf(options.listen),
    secret,
    auditLog,
    checkCaller,
    times: { ...DEFAULT_TIMES, tickMs },
    localViews: monitor.view,
  });
  logs.follow(member.cluster);
  let http: MetricsServer | undefined;
  monitor.start(member, {
    stats: () => ({ pd: member.service.figures() }),
    isPdLeader: () => member.regions.peers.get(PD_REGION)?.isLeader === true,
    pageUrl: () => http?.url,
  });
  // The endpoint is a client of PD, so that the leader answers whichever member gets the HTTP request.
  const identity = () => ({ clusterId, storeId: 0, tls: tls.peerTls, secret });
  const link =
    options.http === undefined
      ? undefined
      : new PdLink(env, {
          addresses: [...addresses.values()],
          identity,
          timestampMs: HTTP_TIMESTAMP_MS,
        });
  const stop = async (): Promise<void> => {
    closeAccess();
    await http?.close();
    link?.close();
    monitor.close();
    await member.close();
  };
  try {
    if (addresses.size === 1) mustNotWaitToBeAdded(member);
    else if (options.isJoining) await joinPd(member, options.member, addresses, asAdmin);
    // With TLS the endpoint requires a certificate of the cluster, so the member's own key needs no further guard.
    const credentials = () => ({ password: '', hasClusterKey: false, hasServerKey: false });
    const source = {
      ...sourceOf(member, link, monitor),
      ...siteOf(member, link, asAdmin, options),
      credentials,
      checkCaller,
      gate: gateOf(member, secret, 'pd'),
    };
    http = await startEndpoint(source, options.http, options.allowEverybody, tls.tls);
    return { address: member.server.address, httpUrl: http?.url, failed: member.store.failed, stop };
  } catch (error) {
    await stop();
    throw error;
  }
}

/**
 * Returns the checks behind /health and /readyz. Both fail while the member cannot vote, so that an orchestrator stops
 * no other member. The first start is the exception, because the orchestrator may start the other members only after
 * this one is ready.
 */
export function probesOf(member: PdMember): { health: () => string; readiness: () => string } {
  const { store } = member;
  const readiness = readinessOf(store);
  const missingVote = (): string => (store.bootstrap.isRunning || isVoter(store) ? '' : 'this member cannot vote yet');
  return {
    health: () => healthOf(member) || missingVote(),
    readiness: () => readiness() || missingVote(),
  };
}

function isVoter({ regions }: PdMember['store']): boolean {
  const region = regions.peers.get(PD_REGION)?.region;
  return region?.confState.voters.includes(region.peerId) === true;
}

function sourceOf(member: PdMember, link: PdLink | undefined, monitor: NodeMonitor): StatsSource {
  const tso = async (query: PageQuery): Promise<object> => {
    const count = countOf(query.get('batch'));
    return { timestamp: await link?.timestamps(count, 0), count };
  };
  return {
    stats: () => monitor.stats(),
    ...probesOf(member),
    warnings: () => warningsOf(member),
    pages: new Map([['/tso', tso]]),
  };
}

function siteOf(
  { service, authenticator }: PdMember,
  link: PdLink | undefined,
  credentials: OverviewHost['credentials'],
  { http, addresses, overview }: ServePdOptions,
): Pick<StatsSource, 'site'> {
  if (link === undefined || http === undefined) return {};
  const at = addressOf(http);
  const isLocalOnly = authenticator === undefined && ('path' in at || isLoopback(at.host));
  const own: Readonly<Record<string, (() => Promise<object>) | undefined>> = {
    [MEMBER_ALARMS_VIEW]: () => memberAlarms(new ClusterAdmin([], credentials), addresses),
    ...overview?.({
      credentials,
      members: Array.from(addresses, ([id, address]) => ({ storeId: pdStoreId(id), address })),
      stores: () => service.extent().stores,
      regionCount: () => service.extent().regions,
    }),
  };
  const view = async (name: string): Promise<string> => {
    const collect = own[name];
    return collect === undefined ? link.view(name) : JSON.stringify(await collect());
  };
  return { site: new PdSite({ files: pageFiles(), isLocalOnly, view }) };
}

/** @throws NokvError NOKV_INVALID */
function countOf(batch: string | null): number {
  if (batch === null) return 1;
  if (/^[1-9]\d{0,6}$/.test(batch)) return Number(batch);
  throw new NokvError('NOKV_INVALID', 'Cannot allocate timestamps: batch must be from 1 to 1000000');
}

/**
 * Collects the alarms of PD's members for the cluster page. Each member is asked directly, so this works while PD has
 * no leader. `addresses` are those of all members, by member id.
 */
export async function memberAlarms(admin: ClusterAdmin, addresses: ReadonlyMap<number, string>): Promise<AlarmView[]> {
  const all = [...addresses].map(async ([member, address]): Promise<AlarmView[]> => {
    const storeId = pdStoreId(member);
    try {
      return alarmTexts(storeId, (await admin.nodeStatus(address, { regionId: PD_REGION })).alarms);
    } catch (error) {
      if (!(error instanceof NokvError)) throw error;
      const text = `${nodeNameOf(storeId)} does not answer: ${error.message}`;
      const help = 'Check the network, or restart its "nokv pd" process';
      return [{ kind: 'control-plane-member-down', severity: 'warning', text, help, ageMs: 0 }];
    }
  });
  return (await Promise.all(all)).flat();
}

/**
 * Adds a PD member with an empty workdir to a running PD, to replace a lost disk or to grow from one member to three.
 * PD's state is a region, so this is an ordinary configuration change. Does nothing if the member has joined before.
 * `addresses` maps the id of every member to its address.
 * @throws as `findLeader` and `ClusterAdmin.addPeer`
 */
export async function joinPd(
  { store }: PdMember,
  member: number,
  addresses: ReadonlyMap<number, string>,
  options: AdminOptions & { readonly env: Env },
): Promise<void> {
  if ([...store.peers].some(({ region }) => region.state === 'live')) return;
  const { admin, leader } = await findLeader(member, addresses, options);
  const change = { region: PD_REGION, store: pdStoreId(member), wait: CHANGE_TIMEOUT_MS };
  // After a lost disk, the configuration still lists the member's former peer.
  if (leader.members.some(({ storeId }) => storeId === change.store)) {
    if (await becomesVoter(options.env, store)) return;
    await admin.removePeer(change);
  }
  await admin.addPeer({ ...change, wait: undefined, addr: addresses.get(member) });
}

/**
 * Waits for a leader among the other members. Returns its status, and an admin that calls those members.
 * @throws NokvError NOKV_INVALID if there is no other member, NOKV_NOT_LEADER if the others have no leader
 */
async function findLeader(
  member: number,
  addresses: ReadonlyMap<number, string>,
  options: AdminOptions,
): Promise<{ admin: ClusterAdmin; leader: RegionStatus }> {
  const others = [...addresses].filter(([id]) => id !== member).map(([, address]) => address);
  if (others.length === 0) throw nothingToJoin();
  const admin = new ClusterAdmin(others, options);
  const leader = await admin.leader(PD_REGION, { waitMs: ELECTION_TIMEOUT_MS });
  if (leader !== undefined) return { admin, leader };
  throw new NokvError('NOKV_NOT_LEADER', 'Cannot join: no member of the control plane leads', {
    hint: 'Start the others first. For a new control plane, give every member an empty workdir, and use --init',
    retryable: true,
  });
}

/** A single member whose workdir was initialized for a join would wait forever. @throws NokvError NOKV_INVALID */
function mustNotWaitToBeAdded({ regions }: PdMember): void {
  if (regions.pending.get(PD_REGION)?.agreement.mustBeAdded === true) throw nothingToJoin();
}

function nothingToJoin(): NokvError {
  return new NokvError('NOKV_INVALID', 'Cannot join: PD has no other member that could add this one', {
    hint:
      'To replace a single member, give it an empty workdir, and start it with --init; it learns its state from the stores. ' +
      'If PD has three members, name the others with --peer or in the topology file',
  });
}

/**
 * Waits while the leader replaces the former peer (raftstore/repair/lost-replicas.ts). Returns false if it does not.
 */
async function becomesVoter({ clock }: Env, store: PdMember['store']): Promise<boolean> {
  const beganMs = clock.monotonicMs();
  for (;;) {
    if (isVoter(store)) return true;
    const [peer] = store.peers;
    const limitMs = peer === undefined ? REPLACEMENT_MS : CHANGE_TIMEOUT_MS;
    if (clock.monotonicMs() - beganMs > limitMs) return false;
    await clock.sleep(POLL_MS);
  }
}
