/**
 * The calls with which `nokv recover` drives the surviving stores (docs/internals/repair.md), and their results.
 * admin-codec.ts encodes them. All steps except `survey` and `identify` need a banned store.
 */

import type { UserRange } from '../../../base/key-range.js';
import type { TransactionId } from './txn.js';

/** A range whose rows a replica has once its whole Raft log is applied, and how recent those rows are. */
export interface ReplicaRange extends UserRange {
  readonly regionId: number;
  readonly rangeVersion: number;
  /** The last log entry. Both are 0 for a region that a split in the unapplied log creates. */
  readonly lastTerm: number;
  readonly lastIndex: number;
  /** The cluster time of the last entry, in milliseconds. */
  readonly timeMs: number;
}

/** `leading` is a leader that has committed an entry and is not a merge source. `waiting` is a replica without data. */
export const REPLICA_STATES = ['running', 'leading', 'frozen', 'waiting'] as const;

export interface ReplicaReport {
  readonly regionId: number;
  readonly peerId: number;
  readonly state: (typeof REPLICA_STATES)[number];
  readonly term: number;
  /** The replica's own region comes first. A waiting replica has none. */
  readonly copies: readonly ReplicaRange[];
  readonly peers: readonly { readonly peerId: number; readonly storeId: number }[];
  /** Peer ids. `outgoing` is empty unless the configuration is joint. */
  readonly voters: readonly number[];
  readonly outgoing: readonly number[];
  /** The regions that were merged into this one. For a waiting replica, the region whose split is to create it. */
  readonly related: readonly number[];
  readonly isCorrupt: boolean;
}

/** What one store knows about the outcome of a transaction. */
export interface TxnEvidence {
  /** The commitTs if a commit record or a committed key proves the commit, and otherwise 0. */
  readonly commitTs: number;
  /** The commitTs in the store's commit record, 0 for a rollback record, or undefined if the store has no record. */
  readonly recorded: number | undefined;
}

/** A commit record to write. A `commitTs` of 0 rolls the transaction back. */
export interface TxnDecision {
  readonly transaction: TransactionId;
  readonly commitTs: number;
}

/** A region to create, whose only voter is on the store that gets the call. */
export interface RebuiltRegion extends UserRange {
  readonly regionId: number;
  /** The peer id of the frozen replica that has the rows, or 0 for an empty region. */
  readonly source: number;
  /** The stores that get a replica again. */
  readonly learners: readonly { readonly storeId: number; readonly address: string }[];
}

/** Replaces all frozen replicas of the store with new regions, atomically. */
export interface RebuildStep {
  readonly step: 'rebuild';
  /** The peer ids of the frozen replicas. The store refuses the call if it has any others, or lacks one. */
  readonly frozen: readonly number[];
  /** The peer ids of waiting replicas whose regions no longer exist. */
  readonly abandoned: readonly number[];
  readonly regions: readonly RebuiltRegion[];
  readonly decisions: readonly TxnDecision[];
  /** The Raft term, the epoch version and the conf version of the new regions. */
  readonly epoch: number;
  /** The new regions refuse reads and transactions from before this timestamp. */
  readonly timestamp: number;
}

/**
 *   survey    reports all replicas, and changes nothing
 *   identify  gives the cluster's identity to a store of an upgraded cluster that has none yet
 *   freeze    takes the replicas with these peer ids out of Raft, durably
 *   locks     lists the transactions that hold locks on the store
 *   outcomes  looks for evidence that these transactions have committed
 */
export type RecoverStep =
  | { readonly step: 'survey' | 'locks' }
  | { readonly step: 'identify'; readonly identity: number }
  | { readonly step: 'freeze'; readonly peerIds: readonly number[] }
  | { readonly step: 'outcomes'; readonly transactions: readonly TransactionId[] }
  | RebuildStep;

export type RecoverCall = { readonly kind: 'recover' } & RecoverStep;

/** Each step fills only its own lists. `evidence` is in the order of the call's transactions. */
export interface RecoverResult {
  readonly kind: 'recover';
  readonly replicas: readonly ReplicaReport[];
  /** In a survey, the ids of the stores to which this store has an open connection. */
  readonly connected: readonly number[];
  readonly transactions: readonly TransactionId[];
  readonly evidence: readonly TxnEvidence[];
}
