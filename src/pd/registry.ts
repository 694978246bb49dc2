/**
 * The stores and regions of a cluster, as they tell of themselves. What others need to find them is kept in rows, which change when a store
 * moves, or when a region gets another range, other members or another leader; the rest is known again a second after a change of leaders.
 */
import { isAddress, isEverywhere } from '../rpc/address.js';
import {
  NO_REPLICA,
  type NodeStatus,
  type RegionStatus,
  type StoreAddress,
} from '../rpc/messages/calls.js';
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

/** A store without replicas that is silent for so long has gone for good. */
const FORGET_MS = 3_600_000;

export interface KnownStore {
  readonly address: string;
  /** When it reported last, or this began; monotonic. */
  readonly heardMs: number;
  /** undefined: it has not reported since this began. */
  readonly facts: StoreFacts | undefined;
}

export interface ReportedPeers {
  /** Of all replicas, those that have not begun included. */
  readonly peerIds: ReadonlySet<number>;
  /** When the store reported them; monotonic. Unlike `heardMs`, a pardon does not move it. */
  readonly reportedMs: number;
}

export interface StoreFacts extends Pick<NodeStatus, 'host' | 'freeBytes'>, ReportedPeers {
  /** The report before this one. */
  readonly previous: ReportedPeers | undefined;
}

export class Registry {
  readonly #stores: Map<number, KnownStore>;
  readonly #routes: Routes;
  /** By the names of their rows, what these say in short. */
  readonly #written: Map<string, string>;

  /** `nowMs`: monotonic, as in all calls. @throws FormatError, CorruptionError */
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
    return stores.sort((a, b) => a.storeId - b.storeId);
  }

  /** By store id. */
  get known(): ReadonlyMap<number, KnownStore> {
    return this.#stores;
  }

  get regions(): readonly RegionStatus[] {
    // Of some the leader has not reported yet.
    const unheard = { ...NO_REPLICA, role: 'leader' } as const;
    return this.#routes.all.map(({ route, status }) => status ?? { ...unheard, ...route });
  }

  /** Of all stores and regions that have told of themselves. */
  hear(status: NodeStatus, nowMs: number): void {
    const { storeId, stores, regions } = status;
    const address = stores.find((store) => store.storeId === storeId)?.address ?? '';
    if (isAddress(address) && !isEverywhere(address)) {
      this.#stores.set(storeId, {
        address,
        heardMs: nowMs,
        facts: factsOf(status, nowMs, this.#stores.get(status.storeId)?.facts),
      });
    }
    for (const region of regions) if (isLed(region, storeId)) this.#routes.hear(region, nowMs);
  }

  /** Nobody could tell of himself for a while: the silence of the stores begins anew. */
  pardon(nowMs: number): void {
    for (const [storeId, known] of this.#stores) {
      this.#stores.set(storeId, { ...known, heardMs: nowMs });
    }
  }

  /** Stores that were taken out of the cluster. */
  forgetOld(nowMs: number): void {
    const used = new Set(this.#routes.all.flatMap(({ route }) => route.members.map(storeIdOf)));
    for (const [storeId, { heardMs }] of this.#stores) {
      if (nowMs - heardMs > FORGET_MS && !used.has(storeId)) this.#stores.delete(storeId);
    }
  }

  /** It is silent, and has no replicas. */
  forget(storeId: number): void {
    this.#stores.delete(storeId);
  }

  /** Rows that do not say any more what there is. */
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

  /** They are durable. */
  wrote(changes: readonly Change[]): void {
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
  return { host, freeBytes, reportedMs, peerIds, previous };
}

const storeIdOf = ({ storeId }: { readonly storeId: number }): number => storeId;

/** Range and members change with their versions. */
const digestOf = ({ rangeVersion, memberVersion, term, leaderStore }: Route): string =>
  `${rangeVersion} ${memberVersion} ${term} ${leaderStore}`;
