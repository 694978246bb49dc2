/** Is a playground ready? Each region has a leader, that of the control plane included, and each of its members hears it. */
import { isPdStore } from '../../rpc/pd-region.js';
import { LATE } from '../../raftstore/region/bootstrap-agreement.js';
import type { RegionStatus } from '../../rpc/messages/calls.js';
import { type SeenRegion, seenRegions, type Statuses } from '../../client/admin/cluster-status.js';

/**
 * What is missing; '' for nothing. `statuses`: by name. `only`: of this node alone, which is ready without leaders, too, where too few
 * other members run.
 */
export function healthProblem(statuses: Statuses, only?: string): string {
  for (const [name, status] of statuses) {
    const isAsked = only === undefined || only === name;
    if (isAsked && status === undefined) return `${name} does not answer`;
  }
  const regions = seenRegions(statuses);
  const isOne = regions.filter((region) => !isOfPd(region)).length < 2;
  for (const region of regions) {
    // Drawn for a split whose command was killed: no keys are in it.
    const isUnborn = region.replicas.every(({ status }) => status.problem === LATE);
    if (isUnborn && !isOne) continue;
    const problem = regionProblem(region, only);
    if (problem === '') continue;
    if (isOfPd(region)) return `control plane: ${problem}`;
    return isOne ? problem : `region ${region.regionId}: ${problem}`;
  }
  return regions.length === 0 && only === undefined ? NO_LEADER : '';
}

const NO_LEADER = 'there is no leader';

const isOfPd = ({ replicas }: SeenRegion): boolean =>
  replicas.some(({ storeId }) => isPdStore(storeId));

function regionProblem({ best, replicas }: SeenRegion, only: string | undefined): string {
  // The others run, and more is not up to them: they are no members, or no more.
  const members = replicas.filter(({ status }) => status.problem !== LATE);
  const asked = members.filter(({ node }) => only === undefined || only === node);
  if (only !== undefined && asked.length === 0) return '';
  const bad = asked.find(({ status }) => status.problem !== '');
  if (bad !== undefined) return `${bad.node}: ${bad.status.problem}`;
  if (members.some(({ status }) => leads(status))) {
    const lonely = asked.find(({ status }) => status.leaderStore === 0);
    return lonely === undefined ? '' : `${lonely.node} does not hear the leader`;
  }
  const isEnough = 2 * members.length > best.status.members.length;
  return only !== undefined && !isEnough ? '' : NO_LEADER;
}

/** Also while writes are under way. */
export function leads({ role, progress }: RegionStatus): boolean {
  return role === 'leader' && 2 * progress.filter((one) => one.isActive).length > progress.length;
}
