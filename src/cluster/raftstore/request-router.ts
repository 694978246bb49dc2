/**
 * Routes each client request of a store to its handler, and adds to the reply what the client needs to find the leader.
 * `newHandlers` is the table of all request kinds.
 */

import { WHOLE_REGION } from '../../base/cluster-ids.js';
import type { Clock } from '../../base/env.js';
import { lacksDescriptors } from '../../base/errors.js';
import { containsKey, FIRST_KEY } from '../../base/key-range.js';
import { unreadableFileOf } from '../../engine/corruption/bad-sectors.js';
import type { ClusterDb } from '../../engine/region/cluster-db.js';
import type { Call, Request, Result, RpcResponse } from '../rpc/messages/calls.js';
import { isBulkCall, keysOfBulkCall } from '../rpc/messages/ingest.js';
import type { AdminCommands } from './admin/admin-commands.js';
import type { ClockExchange } from './clock-exchange.js';
import type { AddressBook } from './cluster/address-book.js';
import { restoreRefusal } from './cluster/restore-gate.js';
import { tableRefusal } from './ingest/evaluate-ingest.js';
import { contentDigestPage } from './inspect/content-digest.js';
import { digestPage } from './inspect/digest.js';
import { estimateRegion } from './inspect/estimate.js';
import { FROZEN_PROBLEM } from './inspect/store-status.js';
import type { Bootstrap } from './lifecycle/bootstrap.js';
import type { RunHistory } from './lifecycle/run-history.js';
import type { StoreCompaction } from './lifecycle/store-compaction.js';
import { HistoryReader } from './log-backup/history-reader.js';
import { resolveTs } from './log-backup/resolve-ts.js';
import { NO_ROWS } from './mvcc/region-reader.js';
import type { Peer } from './peer.js';
import type { Recovery } from './recovery/recovery.js';
import type { Regions } from './regions.js';
import type { Repair } from './repair/repair.js';
import { futureTimestampRefusal } from './request-checks.js';
import {
  CORRUPT_REPLICA,
  NO_LEADER,
  NO_RESPONSE_ROOM,
  NOT_LEADER,
  OVERLOADED,
  refused,
  type Reply,
} from './responses.js';
import type { SnapshotInstaller } from './snapshot/install.js';
import { forwardAllocation, forwardToPd } from './time/store-timestamps.js';
import { toClusterTime, toWallTime } from './time/wall-times.js';
import { withCommitTs } from './txn/commit.js';

export interface RequestRouterHost {
  readonly clock: Clock;
  readonly db: ClusterDb;
  readonly regions: Regions;
  readonly book: AddressBook;
  readonly runs: RunHistory;
  readonly bootstrap: Bootstrap;
  readonly admin: AdminCommands;
  readonly clockExchange: ClockExchange;
  readonly installer: SnapshotInstaller;
  readonly repair: Repair;
  readonly recovery: Recovery;
  readonly compaction: StoreCompaction;
  /** The reply of a store that has closed or failed. Undefined while the store runs. */
  stoppedReply(): Reply | undefined;
  /** A request has failed because the process had no descriptor for this file. */
  onUnopenedFile(path: string): void;
}

/** A handler returns this to pass the request to the queues of its peer, which reply later. */
const ENQUEUE = Symbol('enqueue');

const FROZEN = refused('NOKV_NOT_LEADER', `Cannot answer: the replica is ${FROZEN_PROBLEM}`, {
  isRetryable: true,
});

type Outcome = Reply | Promise<Reply> | typeof ENQUEUE;
/** `peer` is the local peer that the request addresses, if there is one. */
type Handler<C> = (call: C, request: Request, peer: Peer | undefined, isGone?: () => boolean) => Outcome;
type PeerHandler<C> = (call: C, request: Request, peer: Peer) => Outcome;
type Handlers = { readonly [C in Call as C['kind']]: Handler<C> };

/** A node that has a secret answers the `access` call before it reaches the store. */
const NO_USERS = refused('NOKV_INVALID', 'Cannot manage users: the cluster has no secret', {
  hint: 'Start all nodes with --secret-file; see docs/operations/security.md',
});

/** The service of a store's node answers the `inspect` call before it reaches the store. */
const NO_INSPECTOR = refused('NOKV_INVALID', 'Cannot inspect this node: only the stores of "nokv serve" can be');

function newHandlers(host: RequestRouterHost, router: RequestRouter): Handlers {
  const { clock, regions, admin, clockExchange } = host;

  /** Wraps a handler that needs a running store and a peer. */
  const withPeer =
    <C>(handler: PeerHandler<C>): Handler<C> =>
    (call, request, peer) => {
      if (peer === undefined) return host.stoppedReply() ?? noPeerReply(host, request.regionId);
      return host.stoppedReply() ?? (regions.isFrozen(peer) ? FROZEN : handler(call, request, peer));
    };

  const adminCommand = withPeer<Parameters<AdminCommands['handle']>[1]>((call, request, peer) => {
    regions.schedule(peer);
    return admin.handle(peer, call, request.rangeVersion);
  });

  const throughRaft = withPeer<Call>((call, _request, peer) => {
    return futureTimestampRefusal(call, peer, clock.nowMs(), regions.timestamps) ?? ENQUEUE;
  });

  return {
    // Requests to the store itself.
    status: ({ near }) => admin.status(near),
    join: (call, { regionId }) => admin.joinOrForget(call, regionId || WHOLE_REGION),
    forget: (call, { regionId }) => admin.joinOrForget(call, regionId || WHOLE_REGION),
    'realign-time': () => host.stoppedReply() ?? clockExchange.realign(() => admin.status()),
    ...followerHandlers(host),
    recover: (call) => host.recovery.handle(call),
    compact: (call, _request, _peer, isGone = () => false) =>
      host.stoppedReply() ?? host.compaction.handle(call, isGone),
    inspect: () => NO_INSPECTOR,
    access: () => NO_USERS,
    // Requests that the store forwards to PD.
    timestamp: (call) => forwardAllocation(regions.timestamps, call),
    ids: (call) => forwardAllocation(regions.timestamps, call),
    stores: (call) => forwardToPd(regions.timestamps, call),
    view: (call) => forwardToPd(regions.timestamps, call),
    // Admin commands for the leader of a region.
    lead: adminCommand,
    members: adminCommand,
    split: adminCommand,
    merge: adminCommand,
    'drop-history': adminCommand,
    ...localReadHandlers(host, withPeer),
    // Reads, writes and transactions.
    get: throughRaft,
    scan: throughRaft,
    backup: throughRaft,
    changes: throughRaft,
    write: throughRaft,
    prewrite: throughRaft,
    resolve: settleHandler(host, router, throughRaft),
    validate: throughRaft,
    execute: throughRaft,
    reserve: throughRaft,
    'region-timestamp': throughRaft,
    ingest: throughRaft,
    piece: throughRaft,
    assemble: throughRaft,
    // The node's service handles `record` and `clients`, and PD's handles `report` and `term`. If one arrives here, the
    // peer's read queue rejects it.
    record: throughRaft,
    clients: throughRaft,
    report: throughRaft,
    term: throughRaft,
  };
}

/** The requests that read the local replica without Raft. A leader first applies the writes that it has answered. */
function localReadHandlers(
  { clock, db, regions, installer }: RequestRouterHost,
  withPeer: <C>(handler: PeerHandler<C>) => Handler<C>,
): Pick<Handlers, 'estimate' | 'digest' | 'content-digest'> {
  const afterApply = <C>(handler: PeerHandler<C>): Handler<C> =>
    withPeer<C>((call, request, peer) => {
      const applying = peer.requests.untilApplied(clock.monotonicMs() + request.leftMs);
      if (applying === undefined) return handler(call, request, peer);
      return applying.then(({ outcome }) => {
        if (outcome !== 'done' || !regions.isCurrent(peer)) return OVERLOADED;
        return withPeer(handler)(call, request, peer) as Reply;
      });
    });
  return {
    estimate: afterApply((call, _request, peer) => estimateRegion(db, peer, call)),
    digest: afterApply((call, { rangeVersion: epochVersion }, peer) =>
      installer.isInstallingFor(peer) ? OVERLOADED : digestPage({ clock, db }, peer, call, epochVersion),
    ),
    'content-digest': afterApply((call, _request, peer) =>
      contentDigestPage({ clock, db }, peer, call, regions.clocks.offsetMs),
    ),
  };
}

/** A leader gets the commitTs of a `commit-above` from PD, and then handles the request again. */
function settleHandler(
  { regions }: RequestRouterHost,
  router: RequestRouter,
  throughRaft: Handler<Call>,
): Handlers['resolve'] {
  return (call, request, peer) => {
    const outcome = throughRaft(call, request, peer);
    const needsCommitTs = call.step === 'commit-above' && call.commitTs > 0;
    if (!needsCommitTs || outcome !== ENQUEUE || peer?.isLeader !== true) return outcome;
    // The decision releases locks, so it is recorded even if the caller has left during the wait for PD.
    request.trace?.enter('timestamp');
    return withCommitTs(regions.timestamps, call, peer.clock.nowMs()).then((commit) => {
      request.trace?.enter('queue');
      return router.handle({ ...request, call: commit }, () => false);
    });
  };
}

/** The requests of a backup follower, each of which concerns many regions. */
function followerHandlers(host: RequestRouterHost): Pick<Handlers, 'survey' | 'history'> {
  const { clock, db, regions, book, runs } = host;
  const history = new HistoryReader(host);
  return {
    survey: (call) => host.stoppedReply() ?? resolveTs({ clock, regions, book, runs, lost: db.lost }, call),
    history: (call, { leftMs, room }) =>
      host.stoppedReply() ?? (room?.isFull === true ? NO_RESPONSE_ROOM : history.read(call, leftMs)),
  };
}

export class RequestRouter {
  readonly #host: RequestRouterHost;
  readonly #handlers: Handlers;

  constructor(host: RequestRouterHost) {
    this.#host = host;
    this.#handlers = newHandlers(host, this);
  }

  /** `isGone` reports whether the caller has disconnected, so that a queued request can be dropped. */
  async handle(received: Request, isGone: () => boolean): Promise<RpcResponse> {
    const { clock, regions, admin } = this.#host;
    // A status request for a given term goes through ReadIndex as an empty read, because a deposed leader may still
    // believe that it leads.
    const isLeaderStatus = received.call.kind === 'status' && received.term !== 0;
    const { offsetMs } = regions.clocks;
    const request = isLeaderStatus ? { ...received, call: NO_ROWS } : toClusterTime(received, offsetMs);
    // Only a leader proposes a table, and only one that it has checked. The peer may be replaced during the check.
    const isTableForLeader = request.call.kind === 'ingest' && findPeer(regions.peers, request)?.isLeader === true;
    const badTable = isTableForLeader ? await tableRefusal(this.#host.db, request.call) : undefined;
    const peer = findPeer(regions.peers, request);
    const handler = this.#handlers[request.call.kind] as Handler<Call>;
    let reply = await new Promise<Reply>((resolve) => {
      const outcome = this.#gateRefusal(request, peer) ?? badTable ?? handler(request.call, request, peer, isGone);
      if (outcome !== ENQUEUE) {
        resolve(outcome);
        return;
      }
      const untilMs = clock.monotonicMs() + request.leftMs;
      (peer as Peer).requests.handle({
        request,
        untilMs,
        isGone,
        resolve: countedIn(request, resolve),
      });
      regions.schedule(peer as Peer);
    });
    // A compaction concerns the whole store, and reports the corruption that it finds itself.
    if (peer !== undefined && request.call.kind !== 'compact') reply = this.#checkDiskError(peer, request.call, reply);
    // A restore may have begun while a read or a watcher waited.
    if (isRowResult(request.call, reply)) reply = this.#gateRefusal(request, peer) ?? reply;
    if (isLeaderStatus && reply.outcome === 'done') reply = admin.status();
    const leaderStore = peer?.storeOf(peer.leader) ?? 0;
    if (reply === NOT_LEADER && leaderStore === 0) reply = NO_LEADER;
    // The fields are copied one by one, because an object spread here costs 5 % of a leader's CPU time.
    const { outcome, result, failure } = toWallTime(reply, offsetMs);
    const [clockMs, term] = [clock.monotonicMs(), peer?.term ?? 0];
    return { outcome, result, failure, clockMs, leaderStore, term };
  }

  #gateRefusal(request: Request, peer: Peer | undefined): Reply | undefined {
    return restoreRefusal(this.#host.regions.cluster, request, peer?.isLeader !== true);
  }

  /**
   * If the request has failed on a file of this store, starts the recovery, and makes the client retry at the next
   * leader.
   */
  #checkDiskError(peer: Peer, call: Call, reply: Reply): Reply {
    const { failure } = reply;
    if (failure === undefined) return reply;
    if (lacksDescriptors(failure)) {
      this.#host.onUnopenedFile(String(failure.details['path']));
      return { ...reply, failure: { ...failure, isRetryable: true } };
    }
    const corruption = failure.code === 'NOKV_CORRUPTION' ? failure : unreadableFileOf(failure);
    if (corruption === undefined) return reply;
    const isServedElsewhere = this.#host.repair.onFailedRequest(peer, corruption);
    // A digest is about this very replica, so no other one can answer in its place.
    return isServedElsewhere && call.kind !== 'digest' ? CORRUPT_REPLICA : reply;
  }
}

const ROW_RESULTS: ReadonlySet<Result['kind'] | undefined> = new Set([
  'get',
  'scan',
  'changes',
  'backup',
  'history',
] as const);

/** True for the result of a read. The result of a write must not be replaced by a refusal. */
function isRowResult(call: Call, { result }: Reply): boolean {
  return call.kind === 'execute' ? call.isReadOnly : ROW_RESULTS.has(result?.kind);
}

/** Makes `resolve` count the result at once, so that the next read of the same iteration knows whether it has room. */
function countedIn({ room }: Request, resolve: (reply: Reply) => void): (reply: Reply) => void {
  if (room === undefined) return resolve;
  return (reply) => {
    if (reply.result !== undefined) room.add(reply.result);
    resolve(reply);
  };
}

function noPeerReply({ regions, bootstrap }: RequestRouterHost, regionId: number): Reply {
  const target = regions.mergeTargetOf(regionId);
  if (target === undefined) return bootstrap.notStartedReply();
  return refused('NOKV_EPOCH', `Cannot answer: the region was merged into region ${target.regionId}`);
}

/**
 * Finds the peer of the region that the request names. A request with region id 0 goes to the region that contains its
 * first key.
 */
function findPeer(peers: ReadonlyMap<number, Peer>, { regionId, call }: Request): Peer | undefined {
  if (regionId !== 0) return peers.get(regionId);
  const whole = peers.get(WHOLE_REGION);
  if (whole !== undefined && whole.region.start === undefined && whole.region.end === undefined) {
    return whole;
  }
  const key = firstKeyOf(call);
  if (key === undefined) return whole;
  // An uninitialized peer has no bounds, but contains no key.
  return [...peers.values()].find((peer) => peer.region.epochVersion > 0 && containsKey(peer.region, key));
}

function firstKeyOf(call: Call): Uint8Array | undefined {
  if (call.kind === 'get') return call.keys[0];
  if (call.kind === 'scan' || call.kind === 'changes' || call.kind === 'estimate') {
    return call.start ?? FIRST_KEY;
  }
  if (call.kind === 'content-digest') return call.start ?? FIRST_KEY;
  if (call.kind === 'backup') return call.start ?? FIRST_KEY;
  if (call.kind === 'resolve' || call.kind === 'execute') return call.key;
  if (isBulkCall(call)) return keysOfBulkCall(call)[0];
  if (call.kind !== 'write' && call.kind !== 'prewrite') return undefined;
  return call.operations[0]?.key ?? call.conditions[0]?.key;
}
