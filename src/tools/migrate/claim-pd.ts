/**
 * Decides which of several migrations gets an empty PD, before any of them serves clients or takes a store.
 *
 * PD commits the cluster identity of the first store that reports, and refuses all other identities
 * (pd/pd-identity.ts). A claim is such a report without replicas, so it needs no support from PD. The identity is
 * durable in the workdir before it is claimed. A claim can therefore be repeated after a lost response, a failover of
 * PD, or a crash of the migration.
 */

import type { Env } from '../../base/env.js';
import { hasCode, NokvError } from '../../base/errors.js';
import {
  BLANK_RECORD,
  type ClusterRecord,
  LEGACY_RECORD,
  pinnedTo,
} from '../../cluster/rpc/messages/cluster-record.js';
import { PD_REGION } from '../../cluster/rpc/pd-region.js';
import { type AdminCredentials, AdminSession } from '../../library/client/admin/admin-session.js';

const TIMEOUT_MS = 30_000;
const POLL_MS = 200;
const READ_RECORD = { kind: 'record', merge: undefined } as const;

export interface PdAccess extends AdminCredentials {
  /** The addresses of one or more members. */
  readonly addresses: readonly string[];
  /** Ends the wait for PD. No claim is sent after it has fired, because a claim cannot be released. */
  readonly signal?: AbortSignal;
}

/** The store that a migration has made of its workdir. */
export interface Claimant {
  readonly clusterId: string;
  readonly storeId: number;
  readonly record: ClusterRecord;
}

/** `isMember` says that the workdir is a replica already, which the application cannot open. */
export function pdIsTaken(addresses: readonly string[], isMember: boolean): NokvError {
  const undo = isMember ? '. "nokv migrate rollback" makes the workdir an embedded database again' : '';
  const message = `PD at ${addresses.join(',')} already serves a cluster with data, or another migration has claimed it`;
  return new NokvError('NOKV_REFUSED', message, {
    hint: `A migration creates a new cluster, so start a new PD. To add rows to this cluster, use "nokv export" and "nokv import"${undo}`,
  });
}

/**
 * Checks that a claim could succeed now, and changes nothing. The identity in `own` is 0 if the workdir has none yet.
 * @throws NokvError NOKV_REFUSED if PD is taken or too old; as `atLeader`
 */
export async function checkClaim(env: Env, pd: PdAccess, own: ClusterRecord): Promise<void> {
  if (predatesIdentities(own)) return;
  const { record, versionMax } = await atLeader(env, pd, (session, leader) =>
    session.call('record', leader, READ_RECORD),
  );
  if (record.identity !== 0 && record.identity !== own.identity) throw pdIsTaken(pd.addresses, own.identity !== 0);
  if (versionMax >= own.version) return;
  const message = `PD at ${pd.addresses.join(',')} is too old for cluster version ${own.version}`;
  throw new NokvError('NOKV_REFUSED', message, { hint: 'Restart its members with this release' });
}

/**
 * Resolves once PD has committed the claimant's identity. @throws NokvError NOKV_REFUSED if PD is taken; as `atLeader`
 */
export async function claimPd(env: Env, pd: PdAccess, claimant: Claimant): Promise<void> {
  if (predatesIdentities(claimant.record)) return;
  const claimed = await atLeader(env, pd, async (session, leader) => {
    const readClaim = async (): Promise<number> => (await session.call('record', leader, READ_RECORD)).record.identity;
    const earlier = await readClaim();
    if (earlier !== 0) return earlier;
    pd.signal?.throwIfAborted();
    try {
      await report(session, leader, claimant);
    } catch (error) {
      if ((await readClaim()) === 0) throw error;
    }
    // An accepted report is no proof: a PD with the routes of an older cluster accepts it without taking its identity.
    return readClaim();
  });
  if (claimed !== claimant.record.identity) throw pdIsTaken(pd.addresses, true);
}

/**
 * True for a workdir that was migrated before clusters had identities. PD recognizes such a store by its peer ids. The
 * record for a workdir that is not migrated yet has no identity either, but a later revision.
 */
const predatesIdentities = ({ identity, revision }: ClusterRecord): boolean =>
  identity === 0 && revision <= LEGACY_RECORD.revision;

/** Reports as the claimant's store. The report has no address, so PD does not register that store yet. */
async function report(
  { env, identity }: AdminSession,
  leader: string,
  { clusterId, storeId, record }: Claimant,
): Promise<void> {
  // The record is otherwise blank, because PD would conclude from a full record without a catalog that the cluster has
  // no users.
  const records = pinnedTo({ record: { ...BLANK_RECORD, identity: record.identity } });
  const session = new AdminSession(env, [], {}, { ...identity, clusterId, storeId, records });
  const clock = { wallMs: Math.floor(env.clock.nowMs()), offsetMs: 0, timeMs: 0 };
  const status = { clusterId, storeId, host: '', freeBytes: 0, stores: [], regions: [], clock };
  try {
    await session.call('report', leader, { kind: 'report', status, oldest: 0 });
  } finally {
    session.close();
  }
}

/**
 * Runs an idempotent `attempt` with the address of PD's leader.
 * @throws a final refusal; the last failure after the time limit; the reason of the signal
 */
async function atLeader<T>(
  env: Env,
  pd: PdAccess,
  attempt: (session: AdminSession, leader: string) => Promise<T>,
): Promise<T> {
  const session = new AdminSession(env, pd.addresses, pd);
  const members = new Set(pd.addresses);
  try {
    return await session.poll(TIMEOUT_MS, POLL_MS, pd.signal).retry(async () => {
      const status = await session.clusterStatus(PD_REGION, [...members]);
      for (const address of status.nodes.keys()) members.add(address);
      const leader = status.leader(PD_REGION);
      if (leader !== undefined) return attempt(session, leader.node);
      throw new NokvError('NOKV_NOT_LEADER', 'Cannot migrate: PD has no leader', {
        hint: 'Start its members, and run the command again',
        retryable: true,
      });
    }, isTransient);
  } finally {
    session.close();
  }
}

const isTransient = (error: unknown): boolean =>
  error instanceof NokvError && (error.retryable || hasCode(error, 'NOKV_IO') || hasCode(error, 'NOKV_TIMEOUT'));
