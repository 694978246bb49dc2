/**
 * The registry of stores and regions, built from store reports. PD persists only what routing needs: the address of each store,
 * and the range, members and leader of each region. A new PD leader learns everything else from the next reports, within about a
 * second.
 */
import { isAddress, isWildcard } from '../rpc/address.js';
import {
  NO_REPLICA,
  type NodeStatus,
  type RegionStatus,
  type StoreAddress,
} from '../rpc/messages/status.js';
import {
  deletedRow,
  isRegion,
  isStore,
  type PdRow,
  readRoute,
  readStore,
  regionName,
  routeRow,
  storeName,
  storeRow,
} from './pd-rows.js';
import { type KnownRoute, type Route, Routes } from './routes.js';

/** A store without replicas is removed from the registry after it has been silent for this long. */
const FORGET_MS = 3_600_000;

export interface KnownStore {
  readonly address: string;
  /** When the store last reported, or when its silence timer was last reset, in monotonic milliseconds. */
  readonly heardMs: number;
  /** Undefined if the store has not reported during this PD term. */
  readonly facts: StoreFacts | undefined;
}

export interface ReportedPeers {
  /** The peer ids of all replicas on the store, including uninitialized ones. */
  readonly peerIds: ReadonlySet<number>;
  /** When the store reported them, in monotonic milliseconds. Unlike `heardMs`, it is not moved by `resetSilence`. */
  readonly reportedMs: number;
}

export interface StoreFacts
  extends Pick<NodeStatus, 'host' | 'freeBytes' | 'alarms'>, ReportedPeers {
  /** True if the store's leaders replace lost replicas by themselves (raftstore/repair/lost-replicas.ts). */
  readonly replacesLost: boolean;
  /** The report before this one. */
  readonly previous: ReportedPeers | undefined;
}

export class Registry {
  readonly #stores: Map<number, KnownStore>;
  readonly #routes: Routes;
  /** A short digest of each persisted row, by row name. `changes` compares against it. */
  readonly #written: Map<string, string>;

  /** `nowMs` is monotonic, here and in all methods. @throws FormatError, CorruptionError */
  constructor(rows: readonly PdRow[], nowMs: number) {
    const stores = rows.filter(isStore).map(readStore);
    const routes = rows.filter(isRegion).map(readRoute);
    this.#stores = new Map(
      stores.map(({ storeId, address }) => [
        storeId,
        { address, heardMs: nowMs, facts: undefined },
      ]),
    );
    this.#routes = new Routes(routes);
    this.#written = new Map([
      ...stores.map((store) => [storeName(store.storeId), store.address] as const),
      ...routes.map((route) => [regionName(route.regionId), digestOf(route)] as const),
    ]);
  }

  get routes(): readonly KnownRoute[] {
    return this.#routes.all;
  }

  get stores(): readonly StoreAddress[] {
    const stores = [...this.#stores].map(([storeId, { address }]) => ({ storeId, address }));
    return stores.filter(({ address }) => address !== '').sort((a, b) => a.storeId - b.storeId);
  }

  /** The stores by id. */
  get known(): ReadonlyMap<number, KnownStore> {
    return this.#stores;
  }

  get regions(): readonly RegionStatus[] {
    // A region whose leader has not reported yet is described by its persisted route.
    const unheard = { ...NO_REPLICA, role: 'leader' } as const;
    return this.#routes.all.map(({ route, status }) => status ?? { ...unheard, ...route });
  }

  /** Applies the report of a store: its address and facts, and the regions that it leads. */
  applyReport(status: NodeStatus, nowMs: number): void {
    const { storeId, stores, regions } = status;
    const address = stores.find((store) => store.storeId === storeId)?.address ?? '';
    if (isAddress(address) && !isWildcard(address)) {
      this.#stores.set(storeId, {
        address,
        heardMs: nowMs,
        facts: factsOf(status, nowMs, this.#stores.get(status.storeId)?.facts),
      });
    }
    for (const region of regions) {
      if (!isLed(region, storeId)) continue;
      this.#routes.applyReport(region, nowMs);
      for (const member of region.members) this.#expect(member.storeId, stores, nowMs);
    }
  }

  /** Registers the store of a member if it has never reported, so that PD can declare it dead. It may have died before PD started. */
  #expect(storeId: number, addresses: readonly StoreAddress[], nowMs: number): void {
    if (this.#stores.has(storeId)) return;
    const known = addresses.find((store) => store.storeId === storeId)?.address ?? '';
    const address = isAddress(known) && !isWildcard(known) ? known : '';
    this.#stores.set(storeId, { address, heardMs: nowMs, facts: undefined });
  }

  /** Restarts the silence timers of all stores, after a period in which PD could not receive reports. */
  resetSilence(nowMs: number): void {
    for (const [storeId, known] of this.#stores) {
      this.#stores.set(storeId, { ...known, heardMs: nowMs });
    }
  }

  /** Removes stores that hold no replicas and have been silent for a long time. */
  forgetOld(nowMs: number): void {
    const used = new Set(this.#routes.all.flatMap(({ route }) => route.members.map(storeIdOf)));
    for (const [storeId, { heardMs }] of this.#stores) {
      if (nowMs - heardMs > FORGET_MS && !used.has(storeId)) this.#stores.delete(storeId);
    }
  }

  /** Removes a store. The caller has checked that the store is stopped and has no replicas. */
  forget(storeId: number): void {
    this.#stores.delete(storeId);
  }

  /** Returns the row updates that bring the persisted registry up to date. */
  changes(): readonly Change[] {
    const changes: Change[] = [];
    const present = new Set<string>();
    const look = (name: string, digest: string, row: () => PdRow): void => {
      present.add(name);
      if (this.#written.get(name) !== digest) changes.push({ digest, row: row() });
    };
    for (const [storeId, { address }] of this.#stores) {
      look(storeName(storeId), address, () => storeRow({ storeId, address }));
    }
    for (const { route } of this.#routes.all) {
      look(regionName(route.regionId), digestOf(route), () => routeRow(route));
    }
    for (const name of this.#written.keys()) {
      if (!present.has(name)) changes.push({ digest: '', row: deletedRow(name) });
    }
    return changes;
  }

  /** Records that these changes are durable. */
  markPersisted(changes: readonly Change[]): void {
    for (const { digest, row } of changes) {
      if (row.value === undefined) this.#written.delete(row.name);
      else this.#written.set(row.name, digest);
    }
  }
}

export interface Change {
  readonly digest: string;
  readonly row: PdRow;
}

const isLed = ({ role, leaderStore }: RegionStatus, storeId: number): boolean =>
  role === 'leader' && leaderStore === storeId;

function factsOf(status: NodeStatus, reportedMs: number, last: StoreFacts | undefined): StoreFacts {
  const { host, freeBytes, regions } = status;
  const peerIds = new Set(regions.map(({ peerId }) => peerId));
  const previous = last && { peerIds: last.peerIds, reportedMs: last.reportedMs };
  // Stores of protocol version 3 send no clock.
  const replacesLost = status.clock !== undefined;
  return { host, freeBytes, alarms: status.alarms, reportedMs, peerIds, previous, replacesLost };
}

const storeIdOf = ({ storeId }: { readonly storeId: number }): number => storeId;

/** The epoch stands for the range and the members, because it changes whenever they do. */
const digestOf = ({ rangeVersion, memberVersion, term, leaderStore }: Route): string =>
  `${rangeVersion} ${memberVersion} ${term} ${leaderStore}`;
