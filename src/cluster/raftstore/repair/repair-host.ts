/** What the periodic repairs of this folder need from their store. server/store/replica-repair.ts provides it. */

import type { Env } from '../../../base/env.js';
import type { Call } from '../../rpc/messages/calls.js';
import type { NodeStatus } from '../../rpc/messages/status.js';
import type { AdminCommands } from '../admin/admin-commands.js';
import type { AddressBook } from '../cluster/address-book.js';
import type { Destroyer } from '../lifecycle/destroy.js';
import type { Peer, RaftTimes } from '../peer.js';
import type { Regions } from '../regions.js';

export interface RepairHost {
  readonly env: Pick<Env, 'log'>;
  readonly times: RaftTimes;
  readonly regions: Regions;
  readonly book: AddressBook;
  readonly admin: AdminCommands;
  readonly destroyer: Destroyer;
  /** Asks the peer's leader for a Raft snapshot. The request may be lost. */
  readonly requestSnapshot: (peer: Peer) => void;
  /** Identifies the open connection to a store; 0 if there is none. */
  readonly connectionTo: (storeId: number) => number;
  /**
   * Sends a command to another store of this cluster, and returns the status in its response. Resolves with undefined
   * if the store refuses or does not answer, or if this store has stopped meanwhile. The address defaults to that in
   * the book.
   */
  readonly call: (storeId: number, call: Call, regionId: number, address?: string) => Promise<NodeStatus | undefined>;
}
