/** Explains the state of one region in sentences, and suggests commands that fix its problems. Pure. */

import { MIB } from '../../base/limits.js';
import { wallMsOf } from '../../base/time/timestamp.js';
import { WAITS_TO_BE_ADDED } from '../../cluster/raftstore/region/bootstrap-agreement.js';
import { OVERLOAD_MAX } from '../../cluster/raftstore/region/split-key.js';
import { alarmTexts } from '../../cluster/rpc/messages/alarm-text.js';
import type { OperatorState, ReportedOperator } from '../../cluster/rpc/messages/pd.js';
import { answeredNodes, observedRegions, type Statuses } from '../../library/client/admin/cluster-status.js';
import { addressesOf, answeringStores, replicaHealthOf } from '../../library/client/admin/replica-health.js';
import { explainLeader, explainReplicas } from './explain-replicas.js';
import { boundText } from './key-gaps.js';
import { type ExplainRequest, type Finding, note, type RegionCase, trouble } from './region-case.js';

export interface Explanation {
  readonly region: number;
  /** The region's range, stores, leader, size and traffic, in one line. */
  readonly summary: string;
  /** Troubles come before notes. Empty if nothing is wrong. */
  readonly findings: readonly Finding[];
}

/** A lock that is older than this is reported. A live client may take this long for a transaction. */
export const OLD_LOCK_MS = 60_000;
const KEY_LENGTH_MAX = 60;

/** A refused operator has 0 for a store that PD has not found. */
const storeText = (preposition: string, storeId: number): string =>
  storeId === 0 ? '' : ` ${preposition} store ${storeId}`;

const WHAT: Readonly<Record<ReportedOperator['kind'], (operator: ReportedOperator) => string>> = {
  lead: ({ to }) => (to === 0 ? 'give the region a leader' : `transfer leadership to store ${to}`),
  move: ({ from, to }) => `move a replica${storeText('from', from)}${storeText('to', to)}`,
  add: ({ to }) => `add a replica${storeText('on', to)}`,
  remove: ({ from }) => `remove the replica on store ${from}`,
  merge: ({ to }) => `merge the region into region ${to}`,
};

const WHO: Readonly<Record<OperatorState, string>> = {
  running: 'PD is running an operator to',
  planned: 'PD plans to',
  refused: 'PD needs to, but cannot,',
  failed: 'PD will retry a failed operator to',
  done: '',
};

/** Returns undefined if no node that answers has the region. */
export function explainRegion(statuses: Statuses, request: ExplainRequest): Explanation | undefined {
  const region = observedRegions(statuses).find(({ regionId }) => regionId === request.regionId);
  if (region === undefined) return undefined;
  const addresses = addressesOf(statuses);
  const answering = answeringStores(statuses);
  const hosts = new Map(answeredNodes(statuses).map(({ status }) => [status.storeId, status.host]));
  const members = replicaHealthOf(region, addresses, answering);
  const found: RegionCase = { request, region, members, addresses, answering, hosts };
  if (members.length === 0) return { ...explainUninitialized(found), region: request.regionId };
  const findings = [
    ...explainLeader(found),
    ...explainAlarms(statuses, found),
    ...explainReplicas(found),
    ...explainMerge(found),
    ...explainScheduling(found),
    ...explainLocks(found),
    ...explainSize(found),
    ...explainHistory(found),
  ];
  const isTrouble = ({ kind }: Finding): number => Number(kind === 'trouble');
  findings.sort((a, b) => isTrouble(b) - isTrouble(a));
  return { region: request.regionId, summary: summaryOf(found), findings };
}

/** Lists the alarms about this region, and those that concern a whole store with one of its replicas. */
function explainAlarms(statuses: Statuses, { region }: RegionCase): readonly Finding[] {
  return region.replicas.flatMap(({ node, storeId }) => {
    const alarms = statuses.get(node)?.alarms?.filter(({ regionId }) => regionId === 0 || regionId === region.regionId);
    return alarmTexts(storeId, alarms).map(({ kind, text }) => trouble(`Alarm ${kind}: ${text}.`));
  });
}

/** Explains a region that has only uninitialized peers. */
function explainUninitialized({ region }: RegionCase): Omit<Explanation, 'region'> {
  const stores = region.replicas.map(({ storeId }) => storeId).join(', ');
  const isLate = region.replicas.every(({ status }) => status.problem === WAITS_TO_BE_ADDED);
  const text = isLate
    ? 'The region has no keys: it was allocated for a split that did not happen, or its peers have not been added yet.'
    : `The region is not initialized: ${region.best.status.problem}. All of its stores must be running for the first start.`;
  const summary = `waits on store ${stores}`;
  return { summary, findings: [isLate ? note(text) : trouble(text)] };
}

function summaryOf({ region }: RegionCase): string {
  const { best } = region;
  const { start, end, traffic, members, role } = best.status;
  const from = start === undefined ? 'the first key' : shown(start);
  const to = end === undefined ? 'the last one' : `before ${shown(end)}`;
  const stores = members.map(({ storeId }) => storeId).sort((a, b) => a - b);
  const some = stores.length === 1 ? 'store' : 'stores';
  const leader = role === 'leader' ? `led by store ${best.storeId} at ${best.node}` : 'no leader';
  const rates = `${traffic.writes} rows written and ${traffic.reads} read a second`;
  const place = `from ${from} to ${to}, on ${some} ${stores.join(', ')}`;
  return `${place}; ${leader}; ${sizeOf(bytesOf(region))}; ${rates}`;
}

const bytesOf = ({ replicas }: RegionCase['region']): number => Math.max(...replicas.map(({ status }) => status.bytes));

const sizeOf = (bytes: number): string => (bytes < MIB ? 'less than 1 MiB' : `${Math.round(bytes / MIB)} MiB`);

function shown(key: Uint8Array): string {
  const text = boundText(key);
  return text.length <= KEY_LENGTH_MAX ? text : `${text.slice(0, KEY_LENGTH_MAX)}...`;
}

function explainMerge({ region, members }: RegionCase): readonly Finding[] {
  const { mergesInto } = region.best.status;
  if (mergesInto === 0) return [];
  const isWhole = members.every(({ condition }) => condition === 'well');
  const text =
    `The region is merging into region ${mergesInto}, and accepts no writes until the merge ends. ` +
    'A merge is normally brief. It is rolled back if a replica of either region does not answer.';
  return [isWhole ? note(text) : trouble(text)];
}

function explainLocks({ region, request }: RegionCase): readonly Finding[] {
  const { oldestLock } = region.best.status;
  const minutes = Math.floor((request.nowMs - wallMsOf(oldestLock)) / OLD_LOCK_MS);
  if (oldestLock === 0 || minutes < 1) return [];
  const text =
    `A transaction that began ${minutes} min ago still has locks here. ` +
    'They block requests for these rows and the removal of old versions. ' +
    'A running client keeps its locks. If the client has died, a store resolves them within 30 seconds, provided that PD is reachable.';
  return [note(text)];
}

function explainSize({ region, members, request }: RegionCase): readonly Finding[] {
  const bytes = bytesOf(region);
  if (bytes <= 1.5 * request.regionBytes) return [];
  const isWhole = members.every(({ condition }) => condition !== 'silent');
  const why = isWhole
    ? `If the cluster has PD, the region splits automatically within seconds. One key group may grow ${OVERLOAD_MAX} times as large.`
    : 'The region cannot split until all of its replicas answer.';
  const text = `The region is larger than ${sizeOf(request.regionBytes)}, the split threshold unless --region-size sets another. ${why}`;
  return [note(text)];
}

function explainHistory({ region, request }: RegionCase): readonly Finding[] {
  if (!region.best.status.keepsHistory) return [];
  const text = 'The region keeps all versions that an application wrote before the migration.';
  const run = `nokv regions drop-history --region ${request.regionId} --cluster ${request.cluster}`;
  return [note(text, run)];
}

/** Describes PD's running, planned, refused and failed operators for the region. */
function explainScheduling({ request }: RegionCase): readonly Finding[] {
  const own = request.operators.filter(({ regionId, state }) => {
    return regionId === request.regionId && state !== 'done';
  });
  return own.map((operator): Finding => {
    const { state, kind, reason, problem } = operator;
    const why = [reason, problem].filter((text) => text !== '').join('; ');
    return note(`${WHO[state]} ${WHAT[kind](operator)}: ${why}.`);
  });
}
