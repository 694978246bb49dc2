/**
 * The entry point for admin commands, which come from operators, from PD, or from a leader that splits a region. This
 * file checks leadership and epoch, and passes each command to the file of its operation.
 *
 * The response to an accepted command is the status of the store. It means that the leader has started the operation,
 * not that the operation has finished. The sender polls the status for that, and repeats the command if a change of
 * leader has lost it. For the commands that move replicas and leaders, the status has only the region concerned,
 * because PD sends many of them.
 */

import type {
  ChangePeerCall,
  DropHistoryCall,
  ForgetCall,
  JoinCall,
  MergeCall,
  NearKeys,
  SplitCall,
  TransferLeaderCall,
} from '../../rpc/messages/admin.js';
import type { NodeStatus } from '../../rpc/messages/status.js';
import type { Transport } from '../../rpc/services.js';
import { nodeStatus, type StatusHost } from '../inspect/store-status.js';
import type { Joiner } from '../lifecycle/join.js';
import type { Peer } from '../peer.js';
import { found, NOT_LEADER, refused, refusedFor, type Reply } from '../responses.js';
import type { GuardHost } from './change-guard.js';
import { ConfChanges } from './conf-change.js';
import { prepareMerge } from './merge.js';
import { parentOfJoin, proposeSplit } from './split.js';
import { transferLeader } from './transfer-leader.js';

type AdminCommand = TransferLeaderCall | ChangePeerCall | DropHistoryCall | SplitCall | MergeCall;

export interface AdminCommandsHost extends StatusHost, Omit<GuardHost, 'pd' | 'wake'> {
  readonly transport: Transport;
  readonly joiner: Joiner;
}

export class AdminCommands {
  readonly #host: AdminCommandsHost;
  readonly #confChanges: ConfChanges;

  constructor(host: AdminCommandsHost) {
    this.#host = host;
    const wake = (peer: Peer): void => {
      host.regions.schedule(peer);
    };
    const status = (regionId: number): Reply => this.#statusOf(regionId);
    this.#confChanges = new ConfChanges({ ...host, pd: host.regions.timestamps, wake, status });
  }

  status(near?: NearKeys): Reply {
    return found({ kind: 'status', status: nodeStatus(this.#host, near) });
  }

  #statusOf(regionId: number): Reply {
    return found({ kind: 'status', status: nodeStatus(this.#host, undefined, regionId) });
  }

  nodeStatus(): NodeStatus {
    return nodeStatus(this.#host);
  }

  /**
   * Handles a command for the leader of a region. `epochVersion` is the epoch version that the sender expects, or 0 for
   * any.
   */
  handle(peer: Peer, call: AdminCommand, epochVersion: number): Reply | Promise<Reply> {
    // A merge without a target only tests whether this store supports merges, before it gets any entry about one.
    if (call.kind === 'merge' && call.into === 0) return this.status();
    if (!peer.isLeader || peer.region.appliedTerm !== peer.term) return NOT_LEADER;
    if (epochVersion !== 0 && epochVersion !== peer.region.epochVersion) {
      return refused('NOKV_EPOCH', 'Cannot run the admin command: the range of the region has changed');
    }
    switch (call.kind) {
      case 'split':
        return proposeSplit(this.#host.regions, peer, call) ?? this.status();
      case 'merge':
        return prepareMerge(this.#host, peer, call.into) ?? this.status();
      case 'members':
        return this.#confChanges.request(peer, call);
      case 'lead':
        return transferLeader(peer, call.storeId, this.#host.regions.fitness) ?? this.#statusOf(peer.regionId);
      case 'drop-history':
        return peer.maintenance.dropHistory() ?? this.status();
    }
  }

  get confChanges(): ConfChanges {
    return this.#confChanges;
  }

  /** True if the follower has ignored the leader for a while. */
  isSilent(leader: Peer, peerId: number): boolean {
    return this.#host.activity.isSilent(leader, peerId);
  }

  /** The store calls this for each leader at every tick, to continue a configuration change. */
  tick(peer: Peer): void {
    this.#host.activity.tick(peer);
    this.#confChanges.tick(peer);
  }

  /**
   * Creates (`join`) or destroys (`forget`) an uninitialized replica, which waits for a split or a configuration
   * change.
   */
  async joinOrForget(call: JoinCall | ForgetCall, regionId: number): Promise<Reply> {
    const { regions, joiner, transport } = this.#host;
    try {
      if (call.kind === 'forget') {
        await joiner.forget(regionId, call.peerId);
      } else {
        await joiner.join(call.clusterId, regionId, parentOfJoin(regions, call));
        transport.clusterId = call.clusterId;
      }
      return this.#statusOf(regionId);
    } catch (error) {
      return refusedFor(error);
    }
  }
}
