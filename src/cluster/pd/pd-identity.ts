/**
 * How PD learns the identity of its cluster, and keeps out the stores of other clusters.
 *
 * PD never chooses an identity. Its leader takes that of the first store that reports one, and commits it as a row.
 * Members adopt it only from that row, so they agree even if stores of two clusters call an empty PD at once. A rebuilt
 * PD learns it in the same way.
 */

import type { EncodedCatalog } from '../../base/auth/catalog-codec.js';
import type { Env, Timer } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { overlaps } from '../../base/key-range.js';
import type { ClusterState } from '../raftstore/cluster/cluster-state.js';
import { observeNode } from '../raftstore/cluster/record-calls.js';
import {
  BLANK_RECORD,
  checkRemote,
  type ClusterRecord,
  type RecordHolder,
  type Remote,
} from '../rpc/messages/cluster-record.js';
import type { RegionStatus, ReportedStatus } from '../rpc/messages/status.js';
import type { OwnRegion } from './own-region.js';
import { IDENTITY_ROW, numberRow, readNumber } from './pd-rows.js';
import type { Registry } from './registry.js';
import { SLICE_LENGTH } from './slices.js';

type KnownRoutes = Pick<Registry, 'routes' | 'routeOf'>;

/** How often a member without an identity looks for the row. */
const POLL_MS = 500;

export class PdIdentity implements RecordHolder {
  readonly #env: Env;
  readonly #cluster: ClusterState;
  readonly #region: OwnRegion;
  /**
   * The identity that this leader has tried to commit. A write that failed may still commit, so a term never tries
   * another one.
   */
  #chosen: { readonly term: number; readonly identity: number } | undefined = undefined;
  #timer: Timer | undefined = undefined;

  constructor(env: Env, cluster: ClusterState, region: OwnRegion) {
    this.#env = env;
    this.#cluster = cluster;
    this.#region = region;
    this.#poll();
  }

  get record(): ClusterRecord {
    return this.#cluster.record;
  }

  get catalog(): EncodedCatalog | undefined {
    return this.#cluster.access.offered;
  }

  observe(remote: Remote): void {
    observeNode(this.#cluster, remote, false);
  }

  /**
   * Checks a store before the leader of `term` uses its report.
   * @throws (rejects) NokvError NOKV_REFUSED for a store of another cluster; as OwnRegion.write
   */
  async admit(term: number, store: Remote, status: ReportedStatus, known: KnownRoutes): Promise<void> {
    const { identity } = store.record;
    if (this.record.identity === 0 || identity === 0) checkReplicas(status, known);
    // A store without replicas proves nothing about the cluster of the routes that PD already has.
    if (this.record.identity === 0 && identity !== 0 && (known.routes.length === 0 || namesKnownPeer(status, known))) {
      const committed = this.#committed() || (await this.#commit(term, identity));
      await this.#cluster.merge(committed === identity ? store.record : { ...BLANK_RECORD, identity: committed });
    }
    checkRemote(this.record, store);
  }

  async #commit(term: number, offered: number): Promise<number> {
    if (this.#chosen?.term !== term) this.#chosen = { term, identity: offered };
    const { identity } = this.#chosen;
    await this.#region.write(term, [numberRow(IDENTITY_ROW, identity)]);
    return identity;
  }

  /** The identity in this member's replica of the PD region, or 0. */
  #committed(): number {
    if (!this.#region.isBootstrapped) return 0;
    return readNumber(this.#region.row(IDENTITY_ROW));
  }

  #poll(): void {
    if (this.record.identity !== 0) return;
    this.#timer = this.#env.clock.setTimer(POLL_MS, () => {
      try {
        const identity = this.#committed();
        if (identity !== 0) this.#cluster.learn({ ...BLANK_RECORD, identity });
      } catch (error) {
        this.#env.log.write('warn', 'cannot read the cluster identity', { message: String(error) });
      }
      this.#poll();
    });
  }

  close(): void {
    this.#timer?.cancel();
  }
}

/**
 * Tells clusters apart while one side has no identity. Peer ids are random, so a store is foreign if PD knows regions
 * for the keys of its replicas, but none of the members that they name. @throws NokvError NOKV_REFUSED
 */
function checkReplicas(status: ReportedStatus, known: KnownRoutes): void {
  if (namesKnownPeer(status, known)) return;
  const { storeId, regions } = status;
  const live = regions.slice(0, regions.length).filter(({ members }) => members.length > 0);
  const isRouted = (region: RegionStatus): boolean => known.routes.some(({ route }) => overlaps(route, region));
  if (!live.some(isRouted)) return;
  const message = `Cannot accept store ${storeId}: its replicas belong to another cluster`;
  throw new NokvError('NOKV_REFUSED', message, { hint: 'Check the addresses in --pd' });
}

function namesKnownPeer({ regions }: ReportedStatus, known: KnownRoutes): boolean {
  if (regions.length === 0) return false;
  // Every report is checked until the store has an identity. One of the first replicas nearly always decides.
  const hasKnownMember = ({ regionId, members }: RegionStatus): boolean =>
    known.routeOf(regionId)?.route.members.some(({ peerId }) => members.some((member) => member.peerId === peerId)) ===
    true;
  if (regions.slice(0, SLICE_LENGTH).some(hasKnownMember)) return true;
  const peerIds = new Set(known.routes.flatMap(({ route }) => route.members.map(({ peerId }) => peerId)));
  return regions.slice(0, regions.length).some(({ members }) => members.some(({ peerId }) => peerIds.has(peerId)));
}
