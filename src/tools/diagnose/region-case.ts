/** The input and the findings that the explain-*.ts files share. */

import type { ReportedOperator } from '../../cluster/rpc/messages/pd.js';
import type { ObservedRegion } from '../../library/client/admin/cluster-status.js';
import type { ReplicaHealth } from '../../library/client/admin/replica-health.js';

export interface ExplainRequest {
  readonly regionId: number;
  /** The current wall time. */
  readonly nowMs: number;
  /** The value of --cluster, for suggested commands. */
  readonly cluster: string;
  /** The size above which a region is split. */
  readonly regionBytes: number;
  /** PD's operators. Empty if there is no PD or it does not answer. */
  readonly operators: readonly ReportedOperator[];
}

/** Everything that is known about the region to explain. */
export interface RegionCase {
  readonly request: ExplainRequest;
  readonly region: ObservedRegion;
  readonly members: readonly ReplicaHealth[];
  /** The addresses of all known stores, by store id. */
  readonly addresses: ReadonlyMap<number, string>;
  /** Ids of the stores that answer. */
  readonly answering: ReadonlySet<number>;
  /** The machine name of each store that answers, by store id. */
  readonly hosts: ReadonlyMap<number, string>;
}

/**
 * A `trouble` affects clients, or means that one more failure may lose data. A `note` describes a normal or transient
 * state.
 */
export interface Finding {
  readonly kind: 'trouble' | 'note';
  readonly text: string;
  /** A command that fixes it. Empty if it resolves by itself, or needs more than a command. */
  readonly run: string;
}

export const trouble = (text: string, run = ''): Finding => ({ kind: 'trouble', text, run });
export const note = (text: string, run = ''): Finding => ({ kind: 'note', text, run });
