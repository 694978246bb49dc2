/**
 * Reads and changes the cluster record on all nodes of a cluster, for `nokv cluster info`, `upgrade`, `isolation` and
 * the like.
 */

import { hasCode, NokvError } from '../../../base/errors.js';
import { VERSIONS } from '../../../base/features.js';
import { causeClause } from '../../../base/text/one-statement.js';
import {
  BLANK_RECORD,
  type ClusterRecord,
  type DefaultIsolation,
  isBlank,
  isOutdated,
  mergeRecords,
} from '../../../cluster/rpc/messages/cluster-record.js';
import { HISTORY_MS_MAX, HISTORY_MS_MIN } from '../../../cluster/rpc/messages/history-window.js';
import { encryptionRuleOf, withEncryptionRule } from '../../../cluster/rpc/messages/key-rule.js';
import type { RestoreState } from '../../../cluster/rpc/messages/restore-state.js';
import { REVISION_MAX } from '../../../cluster/rpc/messages/setting.js';
import type { NodeStatus, StoreAddress } from '../../../cluster/rpc/messages/status.js';
import { isPdStore, pdMemberOf, pdStoreId } from '../../../cluster/rpc/pd-region.js';
import type { AdminSession } from './admin-session.js';
import { medianWallMs } from './cluster-status.js';
import { callPd, LIST_STORES, pdMembers, withoutRemovedStores } from './stores.js';

/** How long a change waits for the nodes of a cluster that was just upgraded to agree on its identity. */
const IDENTITY_TIMEOUT_MS = 10_000;
const POLL_MS = 200;
/** Clocks that are far ahead must not use up the revisions. */
const TIMED_REVISION_MAX = REVISION_MAX - 2 ** 24;

/** The version and cluster record that one store or PD member reports. */
export interface NodeVersion extends StoreAddress {
  /** Such as "store 3" or "pd 1". */
  readonly name: string;
  /** The newest cluster version that the node supports, or 0 if it is unreachable. */
  readonly versionMax: number;
  /** The release that the node runs. Undefined if the node is unreachable. */
  readonly nokvVersion?: string;
  /** Undefined if the node is unreachable. */
  readonly record: ClusterRecord | undefined;
  /** Why the node is unreachable, or ''. */
  readonly problem: string;
}

export interface ClusterSettings {
  /** The cluster id. */
  readonly name: string;
  /** The merged records of all nodes that answered. */
  readonly record: ClusterRecord;
  readonly nodes: readonly NodeVersion[];
  /** Why PD could not list its members and the stores, or ''. If it is set, `nodes` may be incomplete. */
  readonly pdProblem: string;
  /** The wall time of the stores when they were asked. The clock of the caller's machine may be wrong. */
  readonly wallMs: number;
}

export interface VersionChange {
  readonly before: ClusterSettings;
  readonly after: ClusterSettings;
}

/** Reads the record of every node that the stores or PD know. */
export async function readSettings(session: AdminSession): Promise<ClusterSettings> {
  const { nodes: discovered, dialTimeouts } = await session.clusterStatus();
  const statuses = await withoutRemovedStores(session, discovered);
  const answered = [...statuses].filter((one): one is [string, NodeStatus] => one[1] !== undefined);
  const relays = [...session.addresses, ...answered.map(([address]) => address)];
  const pd = await nodesKnownToPd(
    relays.filter((relay) => !dialTimeouts.has(relay)),
    session,
  );
  const addressOfStore = new Map<number, string>();
  for (const [, { regions, stores }] of answered) {
    // A store that holds a replica is listed even if no node knows its address.
    for (const { storeId } of regions.flatMap(({ members }) => members)) {
      if (!addressOfStore.has(storeId)) addressOfStore.set(storeId, '');
    }
    for (const { storeId, address } of stores) addressOfStore.set(storeId, address);
  }
  for (const { storeId, address } of pd.nodes) addressOfStore.set(storeId, address);
  for (const [address, { storeId }] of answered) addressOfStore.set(storeId, address);
  const sorted = [...addressOfStore].sort(([a], [b]) => a - b);
  const nodes = await Promise.all(
    sorted.map(([storeId, address]) =>
      exchangeRecord({ storeId, address }, session, undefined, dialTimeouts.get(address)),
    ),
  );
  const { clusterId: name } = answered[0]?.[1] ?? (await session.nodeStatus(relays[0] ?? ''));
  return { name, ...merged(nodes), pdProblem: pd.problem, wallMs: medianWallMs(statuses) ?? session.env.clock.nowMs() };
}

/**
 * Raises the cluster version to `targetVersionOf`. Returns the settings from before and after.
 * @throws NokvError NOKV_REFUSED while a known node is older or unreachable
 */
export async function raiseVersion(session: AdminSession): Promise<VersionChange> {
  const what = 'raise the cluster version';
  const before = await readWithIdentity(session, ({ record: present, nodes, pdProblem }) => {
    const blockers = nodes.filter(({ versionMax }) => versionMax < targetVersionOf(present));
    const reasons = blockers.map(reasonOf);
    if (pdProblem !== '') reasons.push(`the control plane cannot be asked: ${causeClause(pdProblem)}`);
    if (reasons.length === 0) return;
    throw new NokvError('NOKV_REFUSED', `Cannot ${what}: ${reasons.join('; ')}`, {
      hint:
        'Upgrade and start these nodes. If a store is permanently lost, run "nokv stores remove" ' +
        'with the release that the nodes run. See docs/operations/upgrading.md',
      details: { nodes: blockers.map(({ name }) => name).join(', ') },
    });
  });
  const record = mergeRecords(before.record, { ...before.record, version: targetVersionOf(before.record) });
  const after = await writeRecord(what, before, record, session);
  if (after.record.encryption === record.encryption) return { before, after };
  // The encrypted stores have set the encryption rule. A plain backup trusts the record from now on, so the other
  // stores need it at once.
  return { before, after: await writeRecord(what, after, after.record, session) };
}

/**
 * The version to which a cluster is raised, normally the newest one of this build. An outdated cluster cannot have a
 * node of this build, so it is raised to the version at which its rolling upgrade can begin.
 */
function targetVersionOf(record: ClusterRecord): number {
  return isOutdated(record) ? VERSIONS.cluster.oldest : VERSIONS.cluster.newest;
}

/**
 * Changes the default isolation. A majority of the stores must answer, so that each change sees the one before it. The
 * other nodes learn of it when they return. @throws NokvError NOKV_REFUSED without that majority
 */
export async function setIsolation(session: AdminSession, isolation: DefaultIsolation): Promise<ClusterSettings> {
  const what = 'change the default isolation';
  const before = await readForChange(what, session);
  const record = { ...before.record, isolation, revision: revisionAfter(before.record.revision, before.wallMs) };
  return writeRecord(what, before, record, session);
}

/**
 * Changes the history window. A majority of the stores must answer, as for `setIsolation`.
 * @throws NokvError NOKV_INVALID outside the limits; NOKV_REFUSED without that majority
 */
export async function setHistory(session: AdminSession, historyMs: number): Promise<ClusterSettings> {
  const what = 'change the history window';
  if (!Number.isInteger(historyMs) || historyMs < HISTORY_MS_MIN || historyMs > HISTORY_MS_MAX) {
    throw new NokvError('NOKV_INVALID', `Cannot ${what}: it must be from 1 minute to 30 days`, {
      hint: 'Write it like 30m, 12h or 7d',
    });
  }
  const before = await readForChange(what, session);
  const history = { value: historyMs, revision: revisionAfter(before.record.history.revision, before.wallMs) };
  return writeRecord(what, before, { ...before.record, history }, session);
}

/**
 * Lifts the encryption rule, or with `unset` lets the stores derive a lifted rule from their keys again. A rule that is
 * in force stays, because the stores cannot derive `all` while one of them is down. A majority of the stores must
 * answer.
 * @throws NokvError NOKV_REFUSED without that majority
 */
export async function setEncryptionRule(session: AdminSession, rule: 'lifted' | 'unset'): Promise<ClusterSettings> {
  const what = 'change the encryption rule';
  const before = await readForChange(what, session);
  const revision = revisionAfter(before.record.encryption?.revision ?? 0, before.wallMs);
  const present = encryptionRuleOf(before.record);
  const next = rule === 'unset' && present !== 'lifted' ? present : rule;
  return writeRecord(what, before, withEncryptionRule(before.record, next, revision), session);
}

/**
 * Stores the state of a restore, and returns the settings afterwards. A later state of another process wins. @throws as
 * `writeRecord`
 */
export function setRestore(
  session: AdminSession,
  before: ClusterSettings,
  restore: RestoreState,
): Promise<ClusterSettings> {
  return writeRecord('record the state of the restore', before, { ...before.record, restore }, session);
}

/**
 * A failed command may have left the next revision on a minority that this command cannot see. The wall time in seconds
 * orders the two changes, so that the failed one does not win when that minority returns.
 */
export function revisionAfter(revision: number, wallMs: number): number {
  return Math.max(revision + 1, Math.min(Math.floor(wallMs / 1000), TIMED_REVISION_MAX));
}

/** Reads the settings for a change. @throws NokvError NOKV_REFUSED unless a majority of the stores answers */
export function readForChange(what: string, session: AdminSession): Promise<ClusterSettings> {
  return readWithIdentity(session, ({ nodes }) => {
    if (hasMajority(nodes)) return;
    const reasons = nodes.filter(({ problem }) => problem !== '').map(reasonOf);
    throw new NokvError('NOKV_REFUSED', `Cannot ${what}: ${reasons.join('; ')}`, { hint: 'Start these nodes first' });
  });
}

/** Reads the settings until every node that answers knows the identity. `check` throws to stop. */
async function readWithIdentity(
  session: AdminSession,
  check: (settings: ClusterSettings) => void,
): Promise<ClusterSettings> {
  const poller = session.poll(IDENTITY_TIMEOUT_MS, POLL_MS);
  for (;;) {
    const settings = await readSettings(session);
    check(settings);
    const waiting = settings.nodes.filter(({ record }) => record?.identity === 0);
    // A change of a blank record would make it pass for the record of a cluster of the lowest version.
    const isKnown = settings.record.identity !== 0 && !isBlank(settings.record);
    if (waiting.length === 0 && isKnown) return settings;
    if (poller.isOver) {
      // A store that waits to be added to its first region gets the record when it is added.
      if (isKnown) return settings;
      throw new NokvError('NOKV_TIMEOUT', 'Cannot change the cluster: it has no identity yet', {
        hint: 'All replicas of the region with the first key must run and reach each other',
      });
    }
    await poller.sleep();
  }
}

/**
 * Stores the record on all nodes that have answered. @throws NokvError NOKV_TIMEOUT unless a majority of the stores has
 * it
 */
export async function writeRecord(
  what: string,
  before: ClusterSettings,
  record: ClusterRecord,
  session: AdminSession,
): Promise<ClusterSettings> {
  const writes = before.nodes.map((node) =>
    node.record?.identity === record.identity ? exchangeRecord(node, session, record) : Promise.resolve(node),
  );
  const after = { ...before, ...merged(await Promise.all(writes)) };
  if (hasMajority(after.nodes)) return after;
  const reasons = after.nodes.filter(({ problem }) => problem !== '').map(reasonOf);
  throw new NokvError('NOKV_TIMEOUT', `Cannot ${what} on most stores: ${reasons.join('; ')}`, {
    outcome: 'unknown',
    hint: 'Nodes that have stored the change pass it on. Run the command again',
  });
}

function hasMajority(nodes: readonly NodeVersion[]): boolean {
  const stores = nodes.filter(({ storeId }) => !isPdStore(storeId));
  return 2 * stores.filter(({ problem }) => problem === '').length > stores.length;
}

function reasonOf({ name, address, problem }: NodeVersion): string {
  const node = address === '' ? name : `${name} at ${address}`;
  return problem === '' ? `${node} runs an older version` : `${node} cannot be asked: ${causeClause(problem)}`;
}

function merged(nodes: readonly NodeVersion[]): Pick<ClusterSettings, 'record' | 'nodes'> {
  const records = nodes.flatMap(({ record }) => record ?? []);
  return { record: records.reduce(mergeRecords, BLANK_RECORD), nodes };
}

/**
 * Reads one node's record, after the node has merged `merge` into it. A failure is reported in `problem`. If a
 * connection attempt has just failed with `dialTimeout`, the function reports that error instead of waiting again.
 * @throws NokvError NOKV_DENIED if the caller may not change the record
 */
async function exchangeRecord(
  { storeId, address }: StoreAddress,
  session: AdminSession,
  merge: ClusterRecord | undefined,
  dialTimeout?: Error,
): Promise<NodeVersion> {
  const name = isPdStore(storeId) ? `pd ${pdMemberOf(storeId)}` : `store ${storeId}`;
  const node = { storeId, address, name, versionMax: 0, record: undefined, problem: '' };
  if (address === '') return { ...node, problem: 'its address is not known' };
  if (dialTimeout !== undefined) return { ...node, problem: dialTimeout.message };
  try {
    const expected = { clusterId: '', storeId };
    const result = await session.call('record', address, { kind: 'record', merge }, { expected });
    const { record, versionMax, nokvVersion } = result;
    return { ...node, record, versionMax, nokvVersion };
  } catch (error) {
    if (merge !== undefined && hasCode(error, 'NOKV_DENIED')) throw error;
    return { ...node, problem: messageOf(error) };
  }
}

/** Lists PD's members and the stores that PD knows. For a cluster without PD, the list and the problem are empty. */
async function nodesKnownToPd(
  relays: readonly string[],
  session: AdminSession,
): Promise<{ readonly nodes: readonly StoreAddress[]; readonly problem: string }> {
  let problem = '';
  for (const relay of new Set(relays)) {
    try {
      const members = (await pdMembers(session, relay)).map(({ id, address }) => ({
        storeId: pdStoreId(id),
        address,
      }));
      const { stores } = await callPd(session, [relay], LIST_STORES, 0);
      return { nodes: [...members, ...stores], problem: '' };
    } catch (error) {
      // A store without PD answers NOKV_INVALID. A store that is down is reported under its own name, not as a problem
      // of PD.
      const isAboutPd = !hasCode(error, 'NOKV_INVALID') && !hasCode(error, 'NOKV_IO');
      if (isAboutPd && error instanceof NokvError && error.retryable) problem = error.message;
    }
  }
  return { nodes: [], problem };
}

const messageOf = (error: unknown): string => (error instanceof Error ? error.message : String(error));
