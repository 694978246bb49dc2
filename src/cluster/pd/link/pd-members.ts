/**
 * The connections of a store to PD's members. The store starts with the configured addresses, asks the members for the
 * others, and remembers those, so that one configured address is enough even if that member is down at the next start.
 */

import { isAddress, isWildcard } from '../../rpc/address.js';
import type { StoreAddress } from '../../rpc/messages/status.js';
import { isPdStore, PD_REGION } from '../../rpc/pd-region.js';
import type { PdConnection } from './pd-connection.js';

/** Keeps the learned members across restarts. */
export interface MemberMemory {
  load(): readonly StoreAddress[];
  /** Called again after every answer of a member, so it may skip a write that is not possible yet. */
  save(members: readonly StoreAddress[]): void;
}

/** Opens a connection. It refuses any other node than `storeId`, unless that is 0. */
export type Connect = (address: string, storeId: number) => PdConnection;

/** The most members that a store learns. The limit leaves room for members that have moved. */
const LEARNED_MAX = 16;
const TIMEOUT_MS = 1_000;
const STATUS_REQUEST = {
  leftMs: TIMEOUT_MS,
  regionId: PD_REGION,
  rangeVersion: 0,
  term: 0,
  requestId: undefined,
  call: { kind: 'status' },
} as const;

export class PdMembers {
  /** The configured connections, followed by the learned ones. */
  connections: readonly PdConnection[];
  /** The number of PD's voters in the latest answer of a member, or 0 before the first one. */
  voters = 0;
  readonly #configured: readonly PdConnection[];
  readonly #connect: Connect;
  /** By the store id of the member. */
  readonly #learned = new Map<number, PdConnection>();
  /** The connections on which a request for the members is pending. */
  readonly #asking = new Set<PdConnection>();
  #memory: MemberMemory | undefined = undefined;

  constructor(addresses: readonly string[], connect: Connect) {
    this.#configured = addresses.map((address) => connect(address, 0));
    this.connections = this.#configured;
    this.#connect = connect;
  }

  /** Connects to the remembered members, and enables the discovery of others. */
  discover(memory: MemberMemory): void {
    this.#memory = memory;
    this.#learn(memory.load(), false);
  }

  /** Asks a member for the list of members. Every member answers, also one that does not lead. */
  requestFrom(connection: PdConnection): void {
    if (this.#memory === undefined || !connection.isResponsive || this.#asking.has(connection)) return;
    this.#asking.add(connection);
    connection.send({
      request: () => STATUS_REQUEST,
      onResponse: ({ result }) => {
        this.#asking.delete(connection);
        if (result?.kind !== 'status' || this.#memory === undefined) return;
        const { stores, regions } = result.status;
        const region = regions.find(({ regionId }) => regionId === PD_REGION);
        const voters = region?.members.filter(({ role }) => role === 'voter').length ?? 0;
        // A member that is still joining knows no voter.
        if (voters > 0) this.voters = voters;
        this.#learn(stores, region?.role === 'leader');
        this.#memory.save(Array.from(this.#learned, ([storeId, { address }]) => ({ storeId, address })));
      },
      onConnectionLost: () => this.#asking.delete(connection),
    });
  }

  /**
   * A follower's list may be outdated, so only the leader's makes the store drop a member. An open connection is never
   * replaced.
   */
  #learn(listed: readonly StoreAddress[], isFromLeader: boolean): void {
    const members = listed.filter((member) => this.#isNew(member));
    for (const [storeId, connection] of this.#learned) {
      const address = members.find((member) => member.storeId === storeId)?.address;
      const isOutdated = address === undefined ? isFromLeader : address !== connection.address;
      if (!isOutdated || connection.storeId !== 0) continue;
      connection.close();
      this.#learned.delete(storeId);
    }
    for (const { storeId, address } of members) {
      if (this.#learned.has(storeId) || this.#learned.size >= LEARNED_MAX) continue;
      this.#learned.set(storeId, this.#connect(address, storeId));
    }
    this.connections = [...this.#configured, ...this.#learned.values()];
  }

  /** True for a member with a usable address that no configured address reaches, under the same or another name. */
  #isNew({ storeId, address }: StoreAddress): boolean {
    if (!isPdStore(storeId) || !isAddress(address) || isWildcard(address)) return false;
    return !this.#configured.some((one) => one.address === address || one.storeId === storeId);
  }

  /** Closes all connections. Idempotent. */
  close(): void {
    this.#memory = undefined;
    for (const connection of this.connections) connection.close();
  }
}
