/**
 * The commands of a simulated operator, which run the code of `nokv regions`. A command that times out may still take
 * effect.
 */

import type { Env } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { PD_REGION, pdStoreId } from '../../cluster/rpc/pd-region.js';
import { ClusterAdmin } from '../../library/client/admin/cluster-admin.js';
import { ClusterStatus } from '../../library/client/admin/cluster-status.js';
import type { CompactOptions } from '../../library/client/admin/compact.js';
import type { SteeringChange } from '../../library/client/admin/steer.js';
import type { MembershipWatch } from './check/membership-watch.js';
import { type ClusterHealth, healthOf, type SimMember } from './check/redundancy.js';
import { Violation } from './violation.js';

/** The timeout of a membership change. After it, the operator inspects the cluster again. */
const CHANGE_MS = 10_000;

export class SimAdmin {
  readonly #admin: ClusterAdmin;
  readonly #watch: MembershipWatch | undefined;

  /** `watch` is told which replicas the operator gives up. */
  constructor(env: Env, addresses: readonly string[], watch?: MembershipWatch) {
    this.#admin = new ClusterAdmin(addresses, { env });
    this.#watch = watch;
  }

  /** Returns the ids of all initialized regions. */
  async regions(): Promise<readonly number[]> {
    const statuses = [...(await this.#admin.statuses()).values()];
    const all = statuses.flatMap((status) => status?.regions ?? []);
    const ids = all.filter(({ rangeVersion }) => rangeVersion > 0).map((one) => one.regionId);
    return [...new Set(ids)].sort((a, b) => a - b);
  }

  async members(region: number): Promise<readonly SimMember[]> {
    const leader = await this.#admin.leader(region);
    return (leader?.members ?? []).map(({ peerId, storeId, role }) => {
      return { peerId, storeId, isVoter: role === 'voter' };
    });
  }

  /**
   * Adds a replica, optionally replacing the one on the store `replaces`. Returns the resulting members. @throws
   * Violation
   */
  async add(region: number, store: number, addr: string, replaces?: number): Promise<readonly SimMember[]> {
    if (replaces !== undefined) this.#watch?.allowRemoval(region, replaces);
    await this.#admin.addPeer({ region, store, addr, replaces, wait: CHANGE_MS });
    await this.#mustHaveData(addr, region);
    return this.members(region);
  }

  /** Checks that a newly added store holds the region's data, unless the store is down by now. @throws Violation */
  async #mustHaveData(address: string, region: number): Promise<void> {
    const status = await this.#admin.nodeStatus(address).catch(() => undefined);
    const hasData = status?.regions.some(({ regionId, applied }) => regionId === region && applied > 0);
    if (status === undefined || hasData === true) return;
    throw new Violation('copy-first', `store ${status.storeId} votes, and has no rows`);
  }

  async remove(region: number, store: number): Promise<readonly SimMember[]> {
    this.#watch?.allowRemoval(region, store);
    await this.#admin.removePeer({ region, store, wait: CHANGE_MS });
    return this.members(region);
  }

  lead(region: number, store: number): Promise<number> {
    return this.#admin.transferLeader(region, store);
  }

  /** Tells the PD leader at `address` to hand its leadership to a member. It does not wait for the election. */
  async leadPd(address: string, member: number): Promise<void> {
    await this.#admin.call('status', address, { kind: 'lead', storeId: pdStoreId(member) }, { regionId: PD_REGION });
  }

  /** Gets one timestamp through the store at `address`. */
  async timestamp(address: string): Promise<number> {
    return (await this.#admin.call('numbers', address, { kind: 'timestamp', count: 1, above: 0, oldest: 0 })).first;
  }

  /** Splits the region that contains `key` at that key. */
  async split(key: string | Uint8Array): Promise<void> {
    await this.#admin.split(Buffer.from(key));
  }

  /** Merges the region into a neighbour. */
  async merge(region: number): Promise<void> {
    await this.#admin.merge(region);
  }

  async compact(options: CompactOptions): Promise<void> {
    await this.#admin.compact(options);
  }

  async steer(change: SteeringChange): Promise<void> {
    await this.#admin.steer(change);
  }

  async health(): Promise<ClusterHealth | undefined> {
    return healthOf(new ClusterStatus(await this.#admin.statuses()));
  }

  /** Compares the replicas as `nokv regions verify` does. Returns a description of the differences, or ''. */
  async compare(): Promise<string> {
    const { replicas } = await this.#admin.digest();
    const unread = replicas.find(({ problem }) => problem !== '');
    if (unread !== undefined) throw new NokvError('NOKV_TIMEOUT', unread.problem);
    const other = replicas.find(({ difference }) => difference !== undefined);
    return other === undefined ? '' : `store ${other.storeId} differs: ${JSON.stringify(replicas)}`;
  }
}

/** Describes the transaction locks that region leaders still hold. */
export async function findLocks(env: Env, addresses: readonly string[]): Promise<string> {
  const statuses = [...(await new ClusterAdmin(addresses, { env }).statuses()).values()];
  const held = statuses.flatMap((status) =>
    (status?.regions ?? [])
      .filter(({ role, oldestLock }) => role === 'leader' && oldestLock > 0)
      .map(({ regionId, oldestLock }) => `region ${regionId} has a lock of ${oldestLock}`),
  );
  return held.join(', ');
}
