/**
 * The readiness check of a playground. It is ready when every region, including PD's own, has a leader that all its
 * replicas know, and every member of PD can vote. Pure.
 */

import { WAITS_TO_BE_ADDED } from '../../cluster/raftstore/region/bootstrap-agreement.js';
import type { RegionStatus } from '../../cluster/rpc/messages/status.js';
import { isPdStore } from '../../cluster/rpc/pd-region.js';
import {
  answeredNodes,
  type ObservedRegion,
  observedRegions,
  type Statuses,
} from '../../library/client/admin/cluster-status.js';
import { canVote } from './pd-votes.js';

/**
 * Returns the first problem, or '' if the playground is ready. `statuses` are keyed by node name. With `only`, just
 * that node is checked, and it is ready without a leader if too few replicas run to elect one.
 */
export function healthProblem(statuses: Statuses, only?: string): string {
  for (const [name, status] of statuses) {
    const isChecked = only === undefined || only === name;
    if (isChecked && status === undefined) return `${name} does not answer`;
  }
  const regions = observedRegions(statuses);
  const isSingleRegion = regions.filter((region) => !isOfPd(region)).length < 2;
  for (const region of regions) {
    // Such a region holds no keys: its peers were created for a split that was interrupted.
    const isUninitialized = region.replicas.every(({ status }) => status.problem === WAITS_TO_BE_ADDED);
    if (isUninitialized && !isSingleRegion) continue;
    const problem = regionProblem(region, only);
    if (problem === '') continue;
    if (isOfPd(region)) return `control plane: ${problem}`;
    return isSingleRegion ? problem : `region ${region.regionId}: ${problem}`;
  }
  if (only !== undefined) return '';
  return regions.length === 0 ? NO_LEADER : missingVote(statuses);
}

function missingVote(statuses: Statuses): string {
  const members = answeredNodes(statuses).filter(({ status }) => isPdStore(status.storeId));
  const answering = members.map(({ status }) => status);
  const waiting = members.find(({ status }) => !canVote(status, answering));
  return waiting === undefined ? '' : `control plane: ${waiting.address} cannot vote yet`;
}

const NO_LEADER = 'there is no leader';

const isOfPd = ({ replicas }: ObservedRegion): boolean => replicas.some(({ storeId }) => isPdStore(storeId));

function regionProblem({ best, replicas }: ObservedRegion, only: string | undefined): string {
  // Peers that wait to be added are ignored. Their stores run, and can do nothing more by themselves.
  const members = replicas.filter(({ status }) => status.problem !== WAITS_TO_BE_ADDED);
  const checked = members.filter(({ node }) => only === undefined || only === node);
  if (only !== undefined && checked.length === 0) return '';
  const bad = checked.find(({ status }) => status.problem !== '');
  if (bad !== undefined) return `${bad.node}: ${bad.status.problem}`;
  if (members.some(({ status }) => leads(status))) {
    const withoutLeader = checked.find(({ status }) => status.leaderStore === 0);
    return withoutLeader === undefined ? '' : `${withoutLeader.node} does not hear the leader`;
  }
  const isEnough = 2 * members.length > best.status.members.length;
  return only !== undefined && !isEnough ? '' : NO_LEADER;
}

/**
 * True if the replica leads and has heard from a majority recently. Followers may lag, so this also holds under write
 * load.
 */
export function leads({ role, progress }: RegionStatus): boolean {
  return role === 'leader' && 2 * progress.filter((one) => one.isActive).length > progress.length;
}
