/**
 * Finds the identity for a store that has replicas but no identity: a store of a cluster that release 0.4 has
 * created, or one that joined late.
 *
 * Such a store must not believe just any node, because a wrong address may lead to another cluster. It asks the other
 * peers of its regions, and accepts only messages that name the random peer id of its own replica. If no peer knows
 * an identity, the peers of the first region agree on one (region/cluster-identity.ts).
 */

import type { Env, Timer } from '../../../base/env.js';
import { hasCode } from '../../../base/errors.js';
import { VERSIONS } from '../../../base/features.js';
import { BLANK_RECORD, LEGACY_RECORD } from '../../rpc/messages/cluster-record.js';
import type { IdentityMessage } from '../../rpc/messages/peer.js';
import type { Transport } from '../../rpc/services.js';
import type { ClusterState } from '../cluster/cluster-state.js';
import { nextAgreementStep } from '../region/cluster-identity.js';
import type { RegionMeta } from '../region/metadata.js';
import type { Regions } from '../regions.js';

const ROUND_MS = 200;

export class IdentitySearch {
  readonly #env: Env;
  readonly #regions: Regions;
  readonly #cluster: ClusterState;
  readonly #transport: Transport;
  /** The last proposal of each peer of the first region, by peer id. */
  readonly #proposals = new Map<number, number>();
  #timer: Timer | undefined = undefined;
  #isClosed = false;

  /** Searches until the store has an identity, and answers other stores until `close`. */
  constructor(env: Env, regions: Regions, transport: Transport) {
    this.#env = env;
    this.#regions = regions;
    this.#cluster = regions.cluster;
    this.#transport = transport;
    this.#schedule();
  }

  /** Returns false if the message does not come from a peer of one of this store's regions. */
  receive(fromStore: number, payload: IdentityMessage): boolean {
    const { regionId, from, to, identity, isDecided } = payload;
    const region = this.#regions.peers.get(regionId)?.region;
    if (region?.peerId !== to || region.stores.get(from) !== fromStore) return false;
    const own = this.#cluster.record.identity;
    if (own !== 0) {
      if (!isDecided) this.#send(region, from, own, true);
    } else if (isDecided) {
      // The rest of the record arrives over the connections, once both ends have the same identity.
      this.#cluster.learn({ ...BLANK_RECORD, identity });
    } else if (region.start === undefined) {
      this.#proposals.set(from, identity);
    }
    return true;
  }

  #schedule(): void {
    if (this.#isClosed || this.#cluster.record.identity !== 0) return;
    this.#timer = this.#env.clock.setTimer(ROUND_MS, () => {
      this.#round()
        .catch((error: unknown) => {
          if (hasCode(error, 'NOKV_CLOSED')) return;
          const fields = { message: String(error) };
          this.#env.log.write('warn', 'cannot store the cluster record', fields);
        })
        .finally(() => this.#schedule());
    });
  }

  async #round(): Promise<void> {
    if (this.#cluster.record.identity !== 0) return;
    const rows = Array.from(this.#regions.peers.values(), (peer) => peer.region).filter(
      ({ state }) => state === 'live',
    );
    const first = rows.find(({ start }) => start === undefined);
    if (first !== undefined) await this.#agree(first);
    // One message for each store is enough. The first region comes first, because its messages carry the proposal.
    const asked = new Set([this.#cluster.store.storeId]);
    for (const region of first === undefined ? rows : [first, ...rows]) {
      for (const [peerId, storeId] of region.stores) {
        if (asked.has(storeId)) continue;
        asked.add(storeId);
        const { identity } = this.#cluster.record;
        this.#send(region, peerId, identity || this.#cluster.proposal, identity !== 0);
      }
    }
  }

  async #agree({ peerId, stores }: RegionMeta): Promise<void> {
    const others = [...stores.keys()].filter((id) => id !== peerId);
    const heard = others.map((id) => this.#proposals.get(id));
    const step = nextAgreementStep(this.#cluster.proposal, heard, this.#env.random);
    if (step.kind === 'wait') return;
    const { identity } = step;
    if (step.kind === 'propose') await this.#cluster.propose(identity);
    else await this.#cluster.merge({ ...LEGACY_RECORD, identity, version: VERSIONS.cluster.oldest });
  }

  #send(region: RegionMeta, to: number, identity: number, isDecided: boolean): void {
    const storeId = region.stores.get(to) ?? 0;
    const payload = { regionId: region.regionId, from: region.peerId, to, identity, isDecided };
    this.#transport.send(storeId, { kind: 'identity', payload });
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }
}
