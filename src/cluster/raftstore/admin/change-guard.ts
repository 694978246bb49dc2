/**
 * The only place where a leader proposes a configuration change, whether an operator or PD requested it or the leader
 * continues an earlier one. The guard appends an empty entry as a probe, sees which replicas acknowledge it, and
 * applies the rules of change-safety.ts.
 *
 * PD contributes what Raft cannot know: the hosts of the stores, which stores an operator drains, and which changes PD
 * scheduled itself. The guard never relies on PD for the health of a replica, and an operator can change the peers
 * while PD is down.
 */

import type { Clock } from '../../../base/env.js';
import { Poller } from '../../../base/time/poll.js';
import type { AnyConfChange } from '../../../raft/core/index.js';
import type { StoresReport } from '../../rpc/messages/pd.js';
import { type FollowerActivity, SILENT_ELECTIONS } from '../inspect/follower-activity.js';
import type { Peer, RaftTimes } from '../peer.js';
import type { Regions } from '../regions.js';
import { NOT_LEADER, refused, type Reply } from '../responses.js';
import type { StoreTimestamps } from '../time/store-timestamps.js';
import { type Hazard, hazardOf, isScheduled, type ReplicaFacts, type VoterChange } from './change-safety.js';

const POLL_MS = 20;
const NO_REPORT: StoresReport = { stores: [], operators: [] };

/**
 * A configuration change, and its effect on the voters. The addition of a replacement has the effect of the whole
 * replacement.
 */
export interface PlannedChange extends VoterChange {
  readonly change: AnyConfChange;
  /** True if the command itself shows that it comes from PD. */
  readonly isAutomatic?: boolean;
}

export interface GuardHost {
  readonly clock: Clock;
  readonly times: RaftTimes;
  readonly activity: FollowerActivity;
  readonly regions: Regions;
  /** Undefined in a cluster without PD. */
  readonly pd: Pick<StoreTimestamps, 'stores'> | undefined;
  /** Schedules an iteration of the Raft loop for this peer. */
  readonly wake: (peer: Peer) => void;
}

export class ChangeGuard {
  readonly #host: GuardHost;

  constructor(host: GuardHost) {
    this.#host = host;
  }

  /**
   * Proposes the change if it is safe, and otherwise resolves to the hazard, after about two election timeouts. A
   * change that meets another one, a split or a merge is dropped without a hazard, as Raft drops it; its sender has to
   * repeat it. Never rejects.
   */
  async propose(peer: Peer, planned: PlannedChange): Promise<Hazard | 'not-leader' | undefined> {
    if (peer.requests.isChangingRange) return undefined;
    const { term, region } = peer;
    if (planned.joins !== 0 || planned.leaves !== 0) {
      const { clock, times } = this.#host;
      // The extra ticks let a follower of a region that was hibernating turn out to be silent.
      const waitMs = (SILENT_ELECTIONS * times.electionTicks + 2) * times.tickMs;
      const poller = new Poller(clock, { timeoutMs: waitMs, delayMs: POLL_MS });
      const probe = peer.log.lastIndex() + 1;
      peer.requests.proposeSafePoint(0, 0);
      this.#host.wake(peer);
      const report = planned.leaves === 0 ? NO_REPORT : await this.#fetchPdReport();
      for (;;) {
        await poller.sleep();
        if (!peer.isLeader || peer.term !== term) return 'not-leader';
        if (hasMovedOn(peer, region)) return undefined;
        const hazard = hazardOf(planned, this.#factsOf(peer, planned, probe, report));
        if (hazard === undefined) break;
        if (poller.isOver) return hazard;
        peer.wake();
      }
    }
    peer.callRaft(() => {
      peer.node.proposeConfChange(planned.change);
    });
    this.#host.wake(peer);
    return undefined;
  }

  async #fetchPdReport(): Promise<StoresReport> {
    const asking = this.#host.pd?.stores({ kind: 'stores', step: 'look', storeId: 0 });
    return (await asking?.catch(() => undefined)) ?? NO_REPORT;
  }

  #factsOf(peer: Peer, planned: PlannedChange, probe: number, report: StoresReport): ReplicaFacts {
    const { stores, confState, regionId } = peer.region;
    const { progress } = peer.node.status();
    // A replica that has not joined the region yet is assumed to be healthy. The guard checks the change again before
    // that replica votes.
    const isNew = planned.joins !== 0 && ![...stores.values()].includes(planned.joins);
    const storesWhere = (holds: (peerId: number) => boolean): ReadonlySet<number> => {
      const ids = [...stores].flatMap(([id, storeId]) => (holds(id) ? [storeId] : []));
      return new Set(isNew ? [...ids, planned.joins] : ids);
    };
    const isCorrupt = (id: number): boolean =>
      id === peer.region.peerId
        ? peer.corruption !== ''
        : this.#host.regions.fitness.isReplicaUnfit(peer.storeOf(id), regionId);
    const isAutomatic = planned.isAutomatic === true || isScheduled(regionId, planned, report);
    const leaving = report.stores.find(({ storeId }) => storeId === planned.leaves);
    return {
      voters: confState.voters.map((id) => stores.get(id) ?? 0),
      healthy: storesWhere((id) => (progress.get(id)?.match ?? 0) >= probe && !isCorrupt(id)),
      answering: storesWhere((id) => !this.#host.activity.isSilent(peer, id)),
      hosts: new Map(report.stores.flatMap(({ storeId, host }) => (host ? [[storeId, host]] : []))),
      isRequested: !isAutomatic || leaving?.state === 'draining',
    };
  }
}

/** True if the change, which was planned for `row`, does not fit the region any more. */
const hasMovedOn = (peer: Peer, region: Peer['region']): boolean =>
  peer.requests.isChangingRange ||
  peer.region.confVersion !== region.confVersion ||
  peer.region.epochVersion !== region.epochVersion;

/** The response to a command that the guard has refused. */
export function refusalOf(hazard: Hazard | 'not-leader', { leaves }: PlannedChange): Reply {
  const cannot = 'Cannot change the members';
  switch (hazard) {
    case 'not-leader':
      return NOT_LEADER;
    case 'lagging':
      return refused('NOKV_BUSY', `${cannot}: too few of the others have caught up`, {
        isRetryable: true,
      });
    case 'no-majority':
      return refused('NOKV_INVALID', `${cannot}: too few of the others answer`, {
        hint: 'First start or remove the replicas that do not answer; "nokv regions" lists them',
      });
    case 'replicas':
      return refused('NOKV_REFUSED', `${cannot}: the replica on store ${leaves} still answers`, {
        hint: 'To move all replicas off a running store, use nokv stores drain',
      });
    case 'hosts':
      return refused('NOKV_REFUSED', `${cannot}: the replicas would be on fewer hosts`, {
        hint: 'Add a store on a host that has no replica of the region',
      });
  }
}
