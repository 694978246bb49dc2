/**
 * Stands between the RPC server and the service of a node that has a secret. It checks each request against the table
 * in call-rules.ts, writes the audit log, and answers the `access` call.
 *
 * A user who may not write all keys is restricted. Some of the calls that such a user needs could reach other users'
 * rows indirectly, through timestamps and locks, so the guard also limits those calls and edits their responses.
 */

import { assert } from '../../base/assert.js';
import { AuditLog } from '../../base/auth/audit-log.js';
import { Authenticator, type Session } from '../../base/auth/authenticator.js';
import { CATALOG_KEY, decodeCatalog, NO_CATALOG, NO_USERS, peekCatalog } from '../../base/auth/catalog-codec.js';
import type { Permissions } from '../../base/auth/permissions.js';
import { hashesOf } from '../../base/auth/scram.js';
import type { Env, Log, LogFields, Timer } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { hiddenRange } from '../../base/hidden-bounds.js';
import { containsKey } from '../../base/key-range.js';
import { wallMsOf } from '../../base/time/timestamp.js';
import { viewWithoutKeys } from '../../cluster/pd/dashboard/hidden-keys.js';
import { steeringFields } from '../../cluster/raftstore/cluster/steering-fields.js';
import type { OpenedStore } from '../../cluster/raftstore/open-store.js';
import type { Peer } from '../../cluster/raftstore/peer.js';
import { WAITS_TO_BE_ADDED } from '../../cluster/raftstore/region/bootstrap-agreement.js';
import { latestTimestampOf, SKEW_MS_MAX } from '../../cluster/raftstore/request-checks.js';
import { EXPIRED, found, refused, refusedFor, type Reply } from '../../cluster/raftstore/responses.js';
import type { AccessCall } from '../../cluster/rpc/messages/access.js';
import { labelOf, type Request, type Result, type RpcResponse } from '../../cluster/rpc/messages/calls.js';
import type { Remote } from '../../cluster/rpc/messages/cluster-record.js';
import { encryptionRuleOf } from '../../cluster/rpc/messages/key-rule.js';
import type { NodeStatus, RegionStatus } from '../../cluster/rpc/messages/status.js';
import type { RpcServerOptions } from '../../cluster/rpc/net/server.js';
import type { AccessControl, StoreService } from '../../cluster/rpc/services.js';
import { SLOW_VIEW, slowViewFor } from '../../cluster/rpc/slow/slow-view.js';
import { FAMILY_REPLICATED_SYSTEM } from '../../engine/key.js';
import type { ReachedCluster } from '../../library/client/reach-cluster.js';
import { ownClients } from '../clients/own-clients.js';
import { isAdminAction, mayReadKey, type Need, needOf } from './call-rules.js';
import { LockDelegate } from './lock-delegate.js';
import { TimestampPacer } from './timestamp-pacer.js';

/**
 * How often a store looks for a newer catalog in its replica of the catalog's row, and how often while it has no
 * catalog.
 */
const POLL_MS = 1_000;
const FIRST_POLL_MS = 100;

const NOT_ISSUED = refused('NOKV_TIMEOUT', 'Cannot use the timestamp: it is ahead of the time of the cluster', {
  hint: 'Check that PD runs, and that the clocks of the nodes agree',
  isRetryable: true,
});

/** Nodes exchange their users only once they have the same identity. */
const NO_IDENTITY = refused('NOKV_BUSY', 'Cannot store users: the node does not know the identity of its cluster yet', {
  hint: 'Start all nodes, then try again',
  isRetryable: true,
});

const USERS_UNKNOWN = refused('NOKV_BUSY', 'Cannot read the users: the node has not learned them yet', {
  hint: 'Use another node, or check that this node reaches its cluster',
  isRetryable: true,
});

export interface GuardParts {
  readonly opened: Pick<OpenedStore, 'db' | 'cluster' | 'regions'>;
  readonly service: Pick<StoreService, 'handle'>;
  /** Default: the log of the node. */
  readonly auditLog?: Log | undefined;
  /**
   * Connects to the cluster with the node's own credentials. A PD member has no rows of users, and so does not need it.
   */
  readonly connect?: (() => Promise<ReachedCluster>) | undefined;
}

export class AccessGuard implements AccessControl {
  readonly authenticator: Authenticator;
  readonly #env: Env;
  readonly #opened: GuardParts['opened'];
  readonly #service: GuardParts['service'];
  readonly #locks: LockDelegate | undefined;
  readonly #pacer: TimestampPacer;
  /** Set only in a store. The region of a PD member covers the catalog's key too, but never holds that row. */
  #timer: Timer | undefined;

  constructor(env: Env, { opened, service, auditLog = env.log, connect }: GuardParts) {
    const [audit, copy] = [new AuditLog(auditLog, env.clock), opened.cluster.access];
    copy.isRequired = true;
    copy.listeners.add(({ revision, change }) => {
      if (revision > 0) audit.catalogChanged(revision, change);
    });
    this.authenticator = new Authenticator(env, copy, audit);
    this.#env = env;
    this.#opened = opened;
    this.#service = service;
    this.#locks = connect && new LockDelegate(env.clock, connect);
    this.#pacer = new TimestampPacer(env.clock);
    if (connect !== undefined) this.#poll();
  }

  handle(session: Session, request: Request, isGone: () => boolean, caller: Remote | undefined): Promise<RpcResponse> {
    const { permissions } = session;
    const { call } = request;
    assert(permissions !== undefined, 'access: the server closes a revoked session');
    const need = needOf(request, permissions, this.#opened.cluster.record);
    if (need !== undefined) return Promise.resolve(this.#deny(session, request, need));
    if (permissions.isAdmin && isAdminAction(call)) {
      this.authenticator.audit.administered(session, labelOf(call.kind), auditFieldsOf(request));
    }
    if (call.kind === 'access') return this.#answerAccess(call);
    if (permissions.writable.isAll) return this.#service.handle(request, isGone, caller);
    if (call.kind === 'inspect' && call.question.subject === 'space' && !permissions.readable.isAll) {
      const question = { ...call.question, namesKeys: false };
      return this.#service.handle({ ...request, call: { ...call, question } }, isGone, caller);
    }
    if (call.kind === 'timestamp') {
      // PD would move its time up to `above`. A real version is behind PD's time, or will be after the next report of
      // its store. The witness is dropped too, because `amend` checks only confirmed timestamps against the bound.
      const unbounded = call.above === 0 ? request : { ...request, call: { ...call, above: 0, witness: undefined } };
      const admission = this.#pacer.wait(call.count, isGone);
      if (admission === undefined) return this.#service.handle(unbounded, isGone, caller);
      return admission.then((mayProceed) =>
        mayProceed ? this.#service.handle(unbounded, isGone, caller) : this.#respond(EXPIRED),
      );
    }
    const timestamp = 'at' in call ? (call.at?.version ?? 0) : latestTimestampOf(call);
    if (!this.#isAhead(timestamp)) return this.#service.handle(request, isGone, caller);
    return this.#isIssued(timestamp, request.regionId).then((isIssued) =>
      isIssued ? this.#service.handle(request, isGone, caller) : this.#respond(NOT_ISSUED),
    );
  }

  amend(session: Session, request: Request, response: RpcResponse): Promise<RpcResponse> | undefined {
    const { permissions } = session;
    // The server closes the connection of a revoked session, and does not send the response.
    if (permissions === undefined) return undefined;
    const { call } = request;
    const { result, failure } = response;
    if (call.kind === 'changes') {
      // A watch waits for changes, so it could otherwise deliver rows that were written after a revocation.
      const need = needOf(request, permissions, this.#opened.cluster.record);
      if (need !== undefined) return Promise.resolve(this.#deny(session, request, need));
    }
    // `handle` removes the lower bound from the request of a restricted user. The result is checked for every caller,
    // because the user's roles may have changed since then.
    if (call.kind === 'timestamp' && result?.kind === 'numbers' && result.first <= call.above) {
      return Promise.resolve(this.#respond(NOT_ISSUED));
    }
    if (result?.kind === 'clients' && !permissions.isMonitor) {
      return Promise.resolve({ ...response, result: ownClients(result, session.user) });
    }
    if (call.kind === 'view' && call.name === SLOW_VIEW && result?.kind === 'view') {
      const json = slowViewFor(result.json, (key, family) => mayReadKey(permissions, key, family));
      return Promise.resolve({ ...response, result: { ...result, json } });
    }
    if (permissions.writable.isAll) return undefined;
    if (failure?.code === 'NOKV_KEY_LOCKED') {
      const resolving = this.#locks?.resolveFor(failure, request.leftMs);
      return resolving?.then((hidden) => ({ ...response, failure: hidden }));
    }
    if (call.kind === 'view' && result?.kind === 'view' && !permissions.readable.isAll) {
      return Promise.resolve({ ...response, result: { ...result, json: viewWithoutKeys(call.name, result.json) } });
    }
    if (result?.kind !== 'status' && result?.kind !== 'survey') return undefined;
    const shown =
      result.kind === 'status' && permissions.readable.isEmpty
        ? { ...result, status: { ...result.status, regions: this.#regionsWithoutKeys(request, result.status) } }
        : result;
    return Promise.resolve({ ...response, result: this.#restrictedResult(permissions, shown) });
  }

  /**
   * A user without any grant of keys has no request to route, and so gets no bounds. A request for the regions near
   * some keys gets no regions at all, because their selection would reveal the bounds to a binary search.
   */
  #regionsWithoutKeys({ call }: Request, { regions }: NodeStatus): RegionStatus[] {
    if (call.kind === 'status' && call.near !== undefined) return [];
    const hashes = hashesOf(this.#env);
    // Any caller can request the HMAC of a name under the decoy key itself, as the salt of an unknown user.
    const key = hashes.hmac(hashes.sha256(this.authenticator.catalog.decoyKey), 'bounds');
    return regions.map((region) => ({ ...region, ...hiddenRange(region, (bound) => hashes.hmac(key, bound)) }));
  }

  /**
   * A region accepts a timestamp that is slightly ahead of its own time, and moves its time there. Repeating that would
   * expire the rows of all users, so the timestamps of a restricted user are measured against the node's clock, which
   * no request moves.
   */
  #isAhead(timestamp: number): boolean {
    if (timestamp === 0) return false;
    const nowMs = this.#env.clock.nowMs() + this.#opened.regions.clocks.offsetMs;
    return wallMsOf(timestamp) > nowMs + SKEW_MS_MAX;
  }

  /** True if the cluster's time has already reached the timestamp, as it may after a node had a wrong clock. */
  async #isIssued(timestamp: number, regionId: number): Promise<boolean> {
    const { peers, timestamps } = this.#opened.regions;
    const addressed = regionId === 0 ? [...peers.values()] : [peers.get(regionId)];
    const isReached = addressed.some(
      (peer) => peer !== undefined && (timestamp <= peer.region.maxVersion || wallMsOf(timestamp) <= peer.region.nowMs),
    );
    if (isReached || timestamps === undefined) return isReached;
    return timestamp <= timestamps.latest || timestamp <= (await timestamps.next(1, 0));
  }

  #restrictedResult({ isMonitor }: Permissions, result: Extract<Result, { kind: 'status' | 'survey' }>): Result {
    if (result.kind === 'survey') {
      for (const lock of result.locks) void this.#locks?.resolve(lock);
      return { ...result, locks: [] };
    }
    if (isMonitor) return result;
    // Alarms and problems quote errors, which may name files and keys. WAITS_TO_BE_ADDED is a fixed text that marks a
    // state.
    const regions = result.status.regions.map((region) =>
      region.problem === WAITS_TO_BE_ADDED ? region : { ...region, problem: '' },
    );
    return { ...result, status: { ...result.status, regions, alarms: undefined } };
  }

  async #answerAccess({ offer }: AccessCall): Promise<RpcResponse> {
    const { cluster } = this.#opened;
    try {
      if (offer !== undefined) {
        if (cluster.record.identity === 0) return this.#respond(NO_IDENTITY);
        await cluster.access.adopt({ revision: decodeCatalog(offer).revision, bytes: offer });
      }
      if (cluster.access.encoded === NO_CATALOG && this.#timer !== undefined) this.#readReplica();
      const { encoded } = cluster.access;
      // The caller may be a gateway, which would take an empty answer for proof that there are no users.
      if (encoded === NO_CATALOG) return this.#respond(USERS_UNKNOWN);
      const { bytes } = encoded.revision === 0 ? NO_CATALOG : encoded;
      return this.#respond(found({ kind: 'access', catalog: bytes }));
    } catch (error) {
      return this.#respond(refusedFor(error));
    }
  }

  #poll(): void {
    this.#readReplica();
    const waitMs = this.#opened.cluster.access.isUnknown ? FIRST_POLL_MS : POLL_MS;
    this.#timer = this.#env.clock.setTimer(waitMs, () => this.#poll());
  }

  /**
   * An administrator may die between its commit and its `access` calls. The stores that replicate the row then spread
   * the change. They are also the first to know that a new or upgraded cluster has no users.
   */
  #readReplica(): void {
    const { db, cluster, regions } = this.#opened;
    const hasKey = ({ region }: Peer): boolean => region.state === 'live' && containsKey(region, CATALOG_KEY);
    try {
      const bytes = db.reader.get(FAMILY_REPLICATED_SYSTEM, CATALOG_KEY, 1);
      if (bytes !== undefined) {
        cluster.access.learn(peekCatalog(bytes));
      } else if (cluster.access.isUnknown && [...regions.peers.values()].some(hasKey)) {
        cluster.access.learn(NO_USERS);
      }
    } catch (error) {
      // The scrubber reports an unreadable row, and the other replicas still spread the change.
      if (!(error instanceof NokvError)) throw error;
    }
  }

  #deny(session: Session, { call }: Request, need: Need): RpcResponse {
    const { user } = session;
    this.authenticator.audit.denied(session, labelOf(call.kind), need);
    const message = `Permission denied: user "${user}" needs ${need}`;
    const ranges = need.endsWith('these keys') ? '. A range must lie within the granted prefixes' : '';
    const hint = `See "nokv user list" and "nokv role list"${ranges}`;
    return this.#respond(refused('NOKV_DENIED', message, { hint, details: { user } }));
  }

  #respond(reply: Reply): RpcResponse {
    return { clockMs: this.#env.clock.monotonicMs(), leaderStore: 0, term: 0, ...reply };
  }

  /** Idempotent. */
  close(): void {
    this.#timer?.cancel();
    this.#locks?.close();
  }
}

/**
 * A node without a secret treats every caller as a peer, so a forgotten flag would give each user with a certificate
 * all keys.
 * @throws NokvError NOKV_INVALID if the node has users but no secret, unless it runs with --let-everybody-in
 */
export function checkUsersEnforced(
  { cluster }: Pick<OpenedStore, 'cluster'>,
  { secret, allowEverybody }: Pick<RpcServerOptions, 'secret' | 'allowEverybody'>,
): void {
  if (secret !== undefined || allowEverybody === true) return;
  if (cluster.access.catalog.users.length === 0) return;
  throw new NokvError('NOKV_INVALID', 'Cannot start without a secret: the cluster has users', {
    hint: 'Give --secret-file. If the secret is lost, give all nodes a new one. With --let-everybody-in, the node ignores its users',
  });
}

/**
 * The fields of an administrative call that the audit log shows. Keys are byte arrays, and are left out with all other
 * objects.
 */
function auditFieldsOf({ call, regionId }: Request): LogFields {
  const fields: Record<string, string | number | boolean> = { region: regionId };
  for (const [name, value] of Object.entries(call) as [string, unknown][]) {
    if (typeof value === 'number' || typeof value === 'boolean') {
      fields[name] = value;
    } else if (typeof value === 'string' && name !== 'kind') {
      fields[name === 'address' ? 'store_address' : name] = value.slice(0, 256);
    }
  }
  if (call.kind === 'access' && call.offer) fields['revision'] = peekCatalog(call.offer).revision;
  if (call.kind !== 'record' || call.merge === undefined) return fields;
  const { version, isolation, history, bannedStores } = call.merge;
  const encryption = call.merge.encryption && { encryption: encryptionRuleOf(call.merge) };
  return {
    version,
    isolation,
    history_ms: history.value,
    banned_stores: bannedStores.join(','),
    ...encryption,
    ...steeringFields(call.merge.steering),
  };
}
