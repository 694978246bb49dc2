/**
 * The rules that every change of a region's voters must satisfy. The functions are pure; change-guard.ts collects the
 * facts.
 */

import type { ReportedOperator, StoresReport } from '../../rpc/messages/pd.js';

/** What a configuration change does to the voters, by store id. 0 means that no store joins, or that none leaves. */
export interface VoterChange {
  readonly joins: number;
  readonly leaves: number;
}

/** What the leader knows about the replicas of its region. All ids are store ids. */
export interface ReplicaFacts {
  readonly voters: readonly number[];
  /**
   * Replicas that have acknowledged an entry which the leader appended after the change came up, and are not corrupt.
   */
  readonly healthy: ReadonlySet<number>;
  /** Replicas that answer the leader, including those that lag. */
  readonly answering: ReadonlySet<number>;
  /** A store without an entry counts as a host of its own. */
  readonly hosts: ReadonlyMap<number, string>;
  /** True if an operator asked for the removal of the leaving replica. */
  readonly isRequested: boolean;
}

/**
 *   lagging      the change has to wait for replicas that answer but have not caught up
 *   no-majority  too few of the remaining voters answer
 *   replicas     the region would have fewer healthy replicas
 *   hosts        the region's replicas would be on fewer hosts
 */
export type Hazard = 'lagging' | 'no-majority' | 'replicas' | 'hosts';

/**
 * Returns why the change is unsafe, or undefined if it is safe. Doubt counts against the change: a replica that stays
 * must prove that it is healthy, whereas the replica that leaves counts as a loss as long as it answers at all.
 */
export function hazardOf({ joins, leaves }: VoterChange, facts: ReplicaFacts): Hazard | undefined {
  const { healthy, answering, hosts } = facts;
  const staying = facts.voters.filter((id) => id !== leaves && id !== joins);
  const after = joins === 0 ? staying : [...staying, joins];
  const isMajority = (ids: ReadonlySet<number>): boolean => 2 * after.filter((id) => ids.has(id)).length > after.length;
  if (!isMajority(answering)) return 'no-majority';
  if (answering.has(leaves) && !facts.isRequested) {
    if (joins === 0) return 'replicas';
    const hostCount = (ids: readonly number[]): number => new Set(ids.map((id) => hosts.get(id) ?? id)).size;
    const losesHost = (others: readonly number[]): boolean =>
      hostCount([...others, joins]) < hostCount([...others, leaves]);
    if (losesHost(staying) || losesHost(staying.filter((id) => answering.has(id)))) return 'hosts';
  }
  return isMajority(healthy) && (joins === 0 || healthy.has(joins)) ? undefined : 'lagging';
}

/**
 * PD may still send the commands of an operator that has just failed, and it then removes the replica that the operator
 * added.
 */
const FAILED_OPERATOR_MS = 10_000;

/**
 * True if PD's report shows that the change is one of its scheduling operators. Only a removal shows by itself that
 * it comes from PD.
 */
export function isScheduled(regionId: number, { joins, leaves }: VoterChange, { operators }: StoresReport): boolean {
  const matches = ({ state, kind, from, to, agoMs }: ReportedOperator): boolean => {
    if (kind === 'lead' || kind === 'merge') return false;
    const hasJustFailed = state === 'failed' && agoMs < FAILED_OPERATOR_MS;
    if (hasJustFailed && joins === 0 && to === leaves) return true;
    return (hasJustFailed || state === 'running') && from === leaves && to === joins;
  };
  return operators.some((operator) => operator.regionId === regionId && matches(operator));
}
