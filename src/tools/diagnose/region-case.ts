/** A region that somebody asks about, with what the nodes of its cluster say of it; and what may be said about it. */
import type { ReportedOperator } from '../../rpc/messages/pd.js';
import type { MemberState } from '../../client/admin/replica-health.js';
import type { SeenRegion } from '../../client/admin/cluster-status.js';

export interface Asked {
  readonly regionId: number;
  /** Wall time. */
  readonly nowMs: number;
  /** As --cluster was given: for the commands. */
  readonly cluster: string;
  /** Above it a region is split. */
  readonly regionBytes: number;
  /** Of the control plane; none where there is none, or it does not answer. */
  readonly operators: readonly ReportedOperator[];
}

/** What is known of the region that somebody asks about. */
export interface RegionCase {
  readonly asked: Asked;
  readonly region: SeenRegion;
  readonly members: readonly MemberState[];
  /** Of all stores that somebody knows, by id. */
  readonly addresses: ReadonlyMap<number, string>;
  /** Ids of the stores that answer. */
  readonly answering: ReadonlySet<number>;
  /** Names of their machines. */
  readonly hosts: ReadonlyMap<number, string>;
}

/** `trouble`: clients notice it, or one more loss may cost rows; `note`: as it should be, or soon will be. */
export interface Finding {
  readonly kind: 'trouble' | 'note';
  readonly text: string;
  /** A command that mends it; '': it goes on by itself, or needs more than a command. */
  readonly run: string;
}
