/**
 * Replaces the replicas that their stores no longer have, whatever the cause: a lost disk, an old disk image, or
 * `nokv stores rejoin`. The leader of each region does this, with or without PD, by one rule that keeps no history:
 *
 * 1. If a follower does not answer, or its store has restarted, the leader reads the status of that store.
 * 2. A store makes a peer id durable before anyone else learns it. So a peer whose id is not in the status is
 *    lost for good.
 * 3. The leader has the store draw a new peer id (`join`), and reports both ids to admin/conf-change.ts. There the lost
 *    voter is demoted, and the resulting learner is exchanged for the new replica, which is promoted like any other
 *    learner.
 *
 * The region lists a peer on the store at every step, so a new leader that applies the same rule continues the repair.
 */

import type { NodeStatus } from '../../rpc/messages/status.js';
import type { LostReplica } from '../admin/conf-change.js';
import type { Peer } from '../peer.js';
import type { RepairHost } from './repair-host.js';

/** The leaders of one store rebuild at most this many replicas on another store at a time. */
const REPAIRS_MAX = 16;
/**
 * The status of a store that has lost nothing is read again after twice as many rounds each time, up to this number.
 */
const PAUSE_ROUNDS_MAX = 8;

/** A peer on another store, and its leader on this store. */
interface Follower {
  readonly leader: Peer;
  readonly peerId: number;
}

interface WatchedStore {
  /**
   * The connection during which the store last had all its replicas. A restart of the store leads to another
   * connection.
   */
  intactConnection: number | undefined;
  pauseRounds: number;
  nextRound: number;
  isChecking: boolean;
  /**
   * The ids of the first regions whose replicas the store has lost. Every status carries their alarms, so the list is
   * short.
   */
  lostRegions: readonly number[];
}

export class LostReplicas {
  readonly #host: RepairHost;
  /** The stores on which the leaders of this store have followers, by store id. */
  readonly #watched = new Map<number, WatchedStore>();
  /** The ids of the regions that have the alarm `lost-replica`. */
  #raised: ReadonlySet<number> = new Set();
  #round = 0;

  constructor(host: RepairHost) {
    this.#host = host;
  }

  /** Starts a check of each store that may have lost a replica. */
  round(): void {
    this.#round++;
    const followers = this.#followersByStore();
    for (const [storeId, { isChecking }] of this.#watched) {
      if (followers.has(storeId) || isChecking) continue;
      this.#watched.delete(storeId);
      this.#host.admin.confChanges.setLost(storeId, []);
    }
    for (const [storeId, some] of followers) {
      const watched = this.#watched.getOrInsertComputed(storeId, unknownStore);
      if (this.#isDue(storeId, watched, some)) void this.#check(storeId, watched, some);
    }
    this.#updateAlarms();
  }

  #followersByStore(): ReadonlyMap<number, readonly Follower[]> {
    const followers = new Map<number, Follower[]>();
    for (const leader of this.#host.regions.peers.values()) {
      if (!leader.isLeader) continue;
      for (const [peerId, storeId] of leader.region.stores) {
        if (peerId === leader.region.peerId) continue;
        followers.getOrInsert(storeId, []).push({ leader, peerId });
      }
    }
    return followers;
  }

  /**
   * A hibernating leader sends nothing that a follower could ignore. It relies on the connection to notice a restart.
   */
  #isDue(storeId: number, watched: WatchedStore, followers: readonly Follower[]): boolean {
    if (watched.isChecking) return false;
    if (watched.intactConnection !== this.#host.connectionTo(storeId)) return true;
    if (followers.some(({ leader, peerId }) => this.#host.admin.isSilent(leader, peerId))) {
      return this.#round >= watched.nextRound;
    }
    watched.pauseRounds = 1;
    return false;
  }

  /**
   * `followers` were peers before the status was requested, so their store had drawn their peer ids by then. Never
   * rejects.
   */
  async #check(storeId: number, watched: WatchedStore, followers: readonly Follower[]): Promise<void> {
    const { admin, connectionTo, call } = this.#host;
    const connection = connectionTo(storeId);
    const { regionId } = (followers[0] as Follower).leader;
    watched.isChecking = true;
    const status = await call(storeId, { kind: 'status' }, regionId);
    const present = new Set(status?.regions.map(({ peerId }) => peerId));
    const missing = status ? followers.filter(({ peerId }) => !present.has(peerId)) : [];
    // The other store destroys its replica of a merge source before this one does.
    const lost = missing.filter(({ leader }) => leader.isLeader && !leader.requests.isChangingRange);
    const replacements: LostReplica[] = [];
    for (const follower of nextToRepair(followers, lost)) {
      replacements.push(await this.#prepare(storeId, follower));
    }
    admin.confChanges.setLost(storeId, replacements);
    const isIntact = status !== undefined && missing.length === 0;
    watched.intactConnection = isIntact ? connection : undefined;
    watched.nextRound = this.#round + watched.pauseRounds;
    watched.pauseRounds = isIntact ? Math.min(2 * watched.pauseRounds, PAUSE_ROUNDS_MAX) : 1;
    watched.lostRegions = lost.slice(0, REPAIRS_MAX).map(({ leader }) => leader.regionId);
    watched.isChecking = false;
  }

  /**
   * The store refuses `join` while it still destroys the old replica, or believes that it bootstraps the region. Later
   * rounds retry.
   */
  async #prepare(storeId: number, { leader, peerId }: Follower): Promise<LostReplica> {
    const { env, regions, call } = this.#host;
    const { regionId } = leader;
    const { clusterId } = regions.store;
    const status = await call(storeId, { kind: 'join', clusterId }, regionId);
    if (leader.region.confState.voters.includes(peerId)) {
      env.log.write('warn', 'replacing a lost replica', { region: regionId, store: storeId });
    }
    return { regionId, peerId, replacement: peerIdIn(status, regionId) };
  }

  #updateAlarms(): void {
    const { alarms } = this.#host.regions;
    const raised = new Set<number>();
    for (const [storeId, { lostRegions }] of this.#watched) {
      for (const regionId of lostRegions) {
        alarms.raise('lost-replica', `store ${storeId} no longer has its replica`, regionId);
        raised.add(regionId);
      }
    }
    for (const regionId of this.#raised) if (!raised.has(regionId)) alarms.clear('lost-replica', regionId);
    this.#raised = raised;
  }
}

function unknownStore(): WatchedStore {
  return {
    intactConnection: undefined,
    pauseRounds: 1,
    nextRound: 0,
    isChecking: false,
    lostRegions: [],
  };
}

const peerIdIn = (status: NodeStatus | undefined, regionId: number): number =>
  status?.regions.find((one) => one.regionId === regionId)?.peerId ?? 0;

/**
 * Chooses the lost replicas to work on. Those that were demoted already come first, and new replicas that catch up use
 * up the limit.
 */
function nextToRepair(followers: readonly Follower[], lost: readonly Follower[]): readonly Follower[] {
  const isLearner = ({ leader, peerId }: Follower): boolean => leader.region.confState.learners.includes(peerId);
  const demoted = lost.filter(isLearner);
  const catchingUp = followers.filter(isLearner).length - demoted.length;
  const ordered = [...demoted, ...lost.filter((one) => !isLearner(one))];
  return ordered.slice(0, Math.max(0, REPAIRS_MAX - catchingUp));
}
