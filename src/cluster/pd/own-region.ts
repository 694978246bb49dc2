/**
 * PD keeps its state in one Raft region of its own. This class is a member's access to that region: who leads it,
 * reading its rows, and writing them as the leader. Every request names the term of the caller, so a deposed leader
 * changes nothing.
 */

import { unreachable } from '../../base/assert.js';
import type { Env } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { FAMILY_DEFAULT } from '../../engine/key.js';
import { NO_ROWS, RegionReader, TIME_UNKNOWN } from '../raftstore/mvcc/region-reader.js';
import type { OpenedStore } from '../raftstore/open-store.js';
import type { Peer } from '../raftstore/peer.js';
import { formsQuorum, witnessReportOf } from '../raftstore/read/witness.js';
import type { InitialRegion } from '../raftstore/region/initial-regions.js';
import { voterStores } from '../raftstore/region/metadata.js';
import type { NodeClocks } from '../raftstore/time/node-clocks.js';
import type { Call, RequestId } from '../rpc/messages/calls.js';
import type { ClusterRecord } from '../rpc/messages/cluster-record.js';
import type { RowOperation, ScanCall } from '../rpc/messages/kv.js';
import type { ControlPlaneMember, TermResult } from '../rpc/messages/pd.js';
import { PD_REGION, pdMemberOf } from '../rpc/pd-region.js';
import { keyOf, type PdRow } from './pd-rows.js';

/** A request fails if it does not reach a quorum within this time. */
const QUORUM_MS = 2000;

const ALL_ROWS = {
  kind: 'scan',
  family: FAMILY_DEFAULT,
  start: undefined,
  end: undefined,
  isReverse: false,
  rowsMax: Number.POSITIVE_INFINITY,
  bytesMax: Number.POSITIVE_INFINITY,
  isKeysOnly: false,
  at: undefined,
} as const;

export class OwnRegion {
  readonly #env: Env;
  readonly #opened: OpenedStore;
  readonly #reader: RegionReader;
  /** The client id in the request ids of this member's writes. */
  readonly #client: number;
  #lastNumber = 0;

  constructor(env: Env, opened: OpenedStore) {
    this.#env = env;
    this.#opened = opened;
    this.#reader = new RegionReader(opened.db, PD_REGION);
    // The id is random, because the deduplication table would treat a write with a reused id as already applied.
    this.#client = (env.random.u32() % 2 ** 21) * 2 ** 32 + env.random.u32() + 1;
  }

  get #peer(): Peer | undefined {
    for (const peer of this.#opened.store.peers) if (peer.regionId === PD_REGION) return peer;
    return undefined;
  }

  /** The name of the cluster that this PD serves. */
  get clusterId(): string {
    return this.#opened.store.clusterId;
  }

  /** This member's copy of the cluster record. */
  get record(): ClusterRecord {
    return this.#opened.cluster.record;
  }

  /** False until the members have bootstrapped the region. */
  get isBootstrapped(): boolean {
    return this.#peer !== undefined;
  }

  /**
   * The current term if this member leads and has applied an entry of that term, and therefore all earlier entries.
   * Otherwise 0.
   */
  get term(): number {
    const peer = this.#peer;
    return peer?.isLeader === true && peer.region.appliedTerm === peer.term ? peer.term : 0;
  }

  /** The store id of the leading member, or 0 if it is unknown. */
  get leaderStore(): number {
    const peer = this.#peer;
    return peer?.region.stores.get(peer.leader) ?? 0;
  }

  /** Returns this member's report as a witness (link/witness.ts). */
  witnessReport(): TermResult {
    return { kind: 'term', term: 0, peerId: 0, ...witnessReportOf(this.#peer) };
  }

  /**
   * Returns the peer id of the voter on a store, if this member leads in `term` and forms a quorum with that voter.
   * Otherwise returns 0.
   */
  quorumPartner(term: number, storeId: number): number {
    const peer = this.#peer;
    if (peer === undefined) return 0;
    const { confState, stores } = peer.region;
    return (
      confState.voters.find((peerId) => stores.get(peerId) === storeId && formsQuorum(peer, { term, peerId })) ?? 0
    );
  }

  /** The clocks of the other members. The leader adds those of the stores. */
  get clocks(): NodeClocks {
    return this.#opened.regions.clocks;
  }

  /** Store ids of the members that vote. */
  get storeIds(): readonly number[] {
    return this.#peer === undefined ? [] : voterStores(this.#peer.region);
  }

  /** All members, as this one sees them while it leads. */
  members(): ControlPlaneMember[] {
    const { addressBook, admin, options } = this.#opened.store;
    const peer = this.#peer;
    if (peer === undefined) return [];
    const voting = peer.region.confState.voters
      .filter((peerId) => !admin.isSilent(peer, peerId))
      .map((peerId) => peer.storeOf(peerId));
    return Array.from(new Set(peer.region.stores.values()), (storeId) => ({
      id: pdMemberOf(storeId),
      address: addressBook.addressOf(storeId),
      isUp: storeId === options.storeId || addressBook.isConnected(storeId),
      canVote: voting.includes(storeId),
    }));
  }

  /**
   * Confirms through ReadIndex that this member still led in `term` at some time after the call.
   * @throws (rejects) NokvError if it does not lead, or no quorum responds
   */
  confirm(term: number): Promise<void> {
    return this.#request(term, NO_ROWS);
  }

  /**
   * Writes the rows atomically, and resolves when they are durable. After a rejection the write may still commit.
   * @throws (rejects) as `confirm`
   */
  write(term: number, rows: readonly PdRow[]): Promise<void> {
    const operations = rows.map(({ name, value }): RowOperation => {
      const row = { family: FAMILY_DEFAULT, key: keyOf(name) };
      if (value === undefined) return { type: 'del', ...row };
      return { type: 'put', ...row, value, ttlMs: 0, expiresAt: 0 };
    });
    const name = {
      client: this.#client,
      number: ++this.#lastNumber,
      sentMs: this.#env.clock.monotonicMs(),
      isRepeated: false,
    };
    return this.#request(term, { kind: 'write', conditions: [], operations }, name);
  }

  async #request(term: number, call: Call, requestId?: RequestId): Promise<void> {
    const request = {
      leftMs: QUORUM_MS,
      regionId: PD_REGION,
      rangeVersion: 0,
      term,
      requestId,
      call,
    };
    const response = await this.#opened.store.handle(request, isWaiting);
    if (response.outcome === 'done' && response.term === term) return;
    if (response.failure === undefined || response.failure.code === 'NOKV_NOT_LEADER') {
      throw this.notLeader();
    }
    const { code, message, hint, isRetryable: retryable, details } = response.failure;
    throw new NokvError(code, message, { hint, retryable, details });
  }

  /**
   * Returns the rows of the local replica, which may lag behind the leader. @throws NokvError if this member has no
   * replica
   */
  rows(): readonly PdRow[] {
    return this.#scan(ALL_ROWS);
  }

  /** Returns one row of the local replica, without reading the others. @throws as `rows` */
  row(name: string): PdRow | undefined {
    return this.#scan({ ...ALL_ROWS, start: keyOf(name), rowsMax: 1 }).find((row) => row.name === name);
  }

  #scan(call: ScanCall): readonly PdRow[] {
    const peer = this.#peer;
    // An empty list would be wrong here: a leader takes it for a new PD and starts from scratch.
    if (peer === undefined) throw this.notLeader();
    const times = { regionMs: peer.region.nowMs, leaderMs: 0 };
    const found = this.#reader.scan(call, times, peer.region.maxVersion);
    if (found === TIME_UNKNOWN || found.kind !== 'scan') return unreachable('pd: rows expire');
    const text = new TextDecoder();
    return found.rows.map(({ key, value }) => ({ name: text.decode(key), value }));
  }

  /** Returns the error that redirects a caller to the leader. */
  notLeader(): NokvError {
    const { leaderStore } = this;
    return new NokvError('NOKV_NOT_LEADER', `Cannot answer: ${this.#whyNot(leaderStore)}`, {
      retryable: true,
      details: { leaderStore },
    });
  }

  #whyNot(leaderStore: number): string {
    if (!this.isBootstrapped) return 'this member of the control plane waits for the others';
    return leaderStore === 0 ? 'no member of the control plane leads' : 'another member of the control plane leads';
  }
}

const isWaiting = (): boolean => false;

/** Returns PD's region as a new control plane begins with it. */
export function pdRegion(storeIds: readonly number[]): InitialRegion {
  return { regionId: PD_REGION, start: undefined, end: undefined, storeIds };
}
