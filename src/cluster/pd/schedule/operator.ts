/**
 * An operator is one change that PD schedules for one region. The region completes it without further help, and a
 * failed operator can simply be dropped.
 */

/**
 * The kinds of operator:
 *
 *   lead     transfers the leadership to another store
 *   move     moves a replica to another store; the new replica is added before the old one is removed
 *   add      adds a replica
 *   remove   removes a replica
 *   merge    merges the region into an adjacent region
 */
export type OperatorKind = 'lead' | 'move' | 'add' | 'remove' | 'merge';

export interface Operator {
  readonly kind: OperatorKind;
  readonly regionId: number;
  /**
   * The source and target store ids, or 0 where the kind has none. For `merge`, `to` is the id of the target region.
   */
  readonly from: number;
  readonly to: number;
  /** Why the operator was planned, for display. */
  readonly reason: string;
}

/**
 * An operator that is needed but impossible; `reason` says why. It stands for `regions` regions, and `regionId` is one
 * of them.
 */
export interface Refusal extends Operator {
  readonly regions: number;
}

/** Describes what an operator acts on, for example `region 7 from store 1 to store 4`. */
export function placeText({ kind, regionId, from, to }: Operator): string {
  if (kind === 'merge') return `region ${regionId} into region ${to}`;
  const source = from === 0 ? '' : ` from store ${from}`;
  return `region ${regionId}${source}${to === 0 ? '' : ` to store ${to}`}`;
}

/** True if the operator sends a Raft snapshot to another store. */
export const needsSnapshot = ({ kind }: Operator): boolean => kind === 'move' || kind === 'add';
