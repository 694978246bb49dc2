/** What a store is told when it starts. */
import type { Pd } from '../rpc/messages/calls.js';
import type { LogLimits } from './lifecycle/log-share.js';
import type { RaftTimes } from './peer.js';

export interface StoreOptions {
  /** '': as the workdir has it. */
  readonly clusterId: string;
  readonly storeId: number;
  /** Of all stores that an operator wrote down, this one included, by id. */
  readonly addresses: ReadonlyMap<number, string>;
  /** Names the machine; default: that of its address. */
  readonly host?: string | undefined;
  readonly times: RaftTimes;
  readonly limits?: LogLimits | undefined;
  /** Of a cluster with several regions: who orders their writes. */
  readonly pd?: Pd | undefined;
}
