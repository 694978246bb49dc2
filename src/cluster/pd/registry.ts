/**
 * The registry of stores and regions, built from store reports. PD persists only what routing needs: the address of
 * each store, and the range, members and leader of each region. A new PD leader learns everything else from the next
 * reports, within about a second.
 */

import { MIB } from '../../base/limits.js';
import { isAddress, isWildcard } from '../rpc/address.js';
import type { NearKeys } from '../rpc/messages/admin.js';
import {
  NO_REPLICA,
  type NodeStatus,
  type RegionStatus,
  type ReportedStatus,
  type StoreAddress,
} from '../rpc/messages/status.js';
import { regionsNear } from '../rpc/nearby-regions.js';
import { DiskHistory } from './disk-history.js';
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
import { ReportedSnapshots } from './reported-snapshots.js';
import { type KnownRoute, type Route, Routes } from './routes.js';
import type { DiskInfo } from './schedule/snapshot.js';
import type { StoreShares } from './store-shares.js';

/** A store without replicas is removed from the registry after it has been silent for this long. */
const FORGET_MS = 3_600_000;
/** The limits of one write of routes. A write of the timestamp bound may have to wait behind it. */
const WRITTEN_ROUTES_MAX = 100;
const WRITTEN_BYTES_MAX = MIB;

export interface KnownStore {
  readonly address: string;
  /** When the store last reported, or when its silence timer was last reset, in monotonic milliseconds. */
  readonly heardMs: number;
  /** When the store last reported. Unlike `heardMs`, it is absent until the first report of this PD term. */
  readonly reportedMs?: number;
  /** Undefined if the store has not reported during this PD term. */
  readonly facts: StoreFacts | undefined;
}

export interface ReportedPeers {
  /** The peer ids of all replicas on the store, including uninitialized ones. */
  readonly peerIds: ReadonlySet<number>;
  /** When the store reported them, in monotonic milliseconds. Unlike `heardMs`, it is not moved by `resetSilence`. */
  readonly reportedMs: number;
}

export interface StoreFacts extends Pick<NodeStatus, 'host' | 'alarms' | 'hasGuessedSizes'>, ReportedPeers {
  /** Undefined if it is unknown. */
  readonly freeBytes: number | undefined;
  /** True if the store has the alarm `disk-full`. */
  readonly isFull: boolean;
  /** Undefined if the report lacks the store's size or its free space. */
  readonly disk: DiskInfo | undefined;
  readonly diskHistory: DiskHistory;
  /** The report before this one. */
  readonly previous: ReportedPeers | undefined;
}

export class Registry {
  readonly snapshots = new ReportedSnapshots();
  readonly #stores: Map<number, KnownStore>;
  readonly #routes: Routes;
  /** The persisted address of each store, by store id. */
  #storedAddresses: Map<number, string>;

  #banned: readonly number[] = [];

  /** `nowMs` is monotonic, here and in all methods. @throws FormatError, CorruptionError */
  constructor(rows: readonly PdRow[], nowMs: number) {
    const stores = rows.filter(isStore).map(readStore);
    const routes = rows.filter(isRegion).map(readRoute);
    this.#stores = new Map(
      stores.map(({ storeId, address }) => [storeId, { address, heardMs: nowMs, facts: undefined }]),
    );
    this.#routes = new Routes(routes);
    this.#storedAddresses = new Map(stores.map(({ storeId, address }) => [storeId, address]));
  }

  /** See `Routes.checkInvariants`. */
  checkInvariants(): void {
    this.#routes.checkInvariants();
  }

  /** See `Routes.onChange`. */
  watchRoutes(listener: (before: Route, after: Route) => void): void {
    this.#routes.onChange = listener;
  }

  get routes(): readonly KnownRoute[] {
    return this.#routes.all;
  }

  routeOf(regionId: number): KnownRoute | undefined {
    return this.#routes.byId(regionId);
  }

  /** True if the regions whose leaders have reported cover the whole key space. */
  get isComplete(): boolean {
    return this.#routes.isComplete;
  }

  get shares(): StoreShares {
    return this.#routes.shares;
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
    return this.#routes.all.map(regionStatusOf);
  }

  regionsNear(near: NearKeys): readonly RegionStatus[] {
    return regionsNear(this.#routes.all, ({ route }) => route.start, near).map(regionStatusOf);
  }

  /** Applies some replicas of a report. Only those that the store leads count. */
  applyRegions({ storeId, stores }: ReportedStatus, regions: readonly RegionStatus[], reportedMs: number): void {
    for (const region of regions) {
      if (!isLed(region, storeId)) continue;
      this.#routes.applyReport(region, reportedMs);
      for (const member of region.members) this.#expect(member.storeId, stores, reportedMs);
    }
  }

  /** Ends a report with the address and the facts of its store. `peerIds` are those of all its replicas. */
  applyStore(status: ReportedStatus, peerIds: readonly number[], reportedMs: number): void {
    const { storeId, stores } = status;
    this.snapshots.record(storeId, status.snapshots ?? [], reportedMs);
    const known = this.#stores.get(storeId);
    // The silence timer may have been reset while the report was waiting.
    const heardMs = Math.max(reportedMs, known?.heardMs ?? reportedMs);
    const address = stores.find((store) => store.storeId === storeId)?.address ?? '';
    if (isAddress(address) && !isWildcard(address)) {
      const facts = factsOf(status, peerIds, this.shares.of(storeId).scheduled.bytes, reportedMs, known?.facts);
      this.#stores.set(storeId, { address, heardMs, reportedMs, facts });
    } else if (known !== undefined) {
      // PD cannot call a store that does not know its own address, but it must not declare that store dead.
      this.#stores.set(storeId, { ...known, heardMs, reportedMs });
    }
  }

  /**
   * Registers the store of a member if it has never reported, so that PD can declare it dead. It may have died before
   * PD started.
   */
  #expect(storeId: number, addresses: readonly StoreAddress[], nowMs: number): void {
    if (this.#stores.has(storeId) || this.#banned.includes(storeId)) return;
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
    for (const [storeId, { heardMs }] of this.#stores) {
      const isUnused = this.shares.of(storeId).replicas === 0;
      if (nowMs - heardMs > FORGET_MS && isUnused) this.#stores.delete(storeId);
    }
  }

  /**
   * Removes the stores that a recovery has banned. Their leaders drop the replicas there, and the schedulers then add
   * new ones.
   */
  ban(storeIds: readonly number[]): void {
    this.#banned = storeIds;
    for (const storeId of storeIds) this.#stores.delete(storeId);
  }

  /** Removes a store. The caller has checked that the store is stopped and has no replicas. */
  forget(storeId: number): void {
    this.#stores.delete(storeId);
  }

  /**
   * Writes the next rows that bring the persisted registry up to date, and returns false if there were none. Calls must
   * not overlap.
   * @throws (rejects) as `write`; a later call then writes those rows again
   */
  async persistNext(write: (rows: readonly PdRow[]) => Promise<void>): Promise<boolean> {
    const { changed } = this.#routes;
    const addresses = new Map(this.stores.map(({ storeId, address }) => [storeId, address]));
    const rows: PdRow[] = [];
    for (const [storeId, address] of addresses) {
      if (this.#storedAddresses.get(storeId) !== address) rows.push(storeRow({ storeId, address }));
    }
    for (const storeId of this.#storedAddresses.keys()) {
      if (!addresses.has(storeId)) rows.push(deletedRow(storeName(storeId)));
    }
    const regionIds: number[] = [];
    let bytes = 0;
    for (const regionId of changed) {
      if (regionIds.length === WRITTEN_ROUTES_MAX || bytes > WRITTEN_BYTES_MAX) break;
      const route = this.routeOf(regionId)?.route;
      const row = route === undefined ? deletedRow(regionName(regionId)) : routeRow(route);
      changed.delete(regionId);
      regionIds.push(regionId);
      rows.push(row);
      bytes += row.value?.length ?? 0;
    }
    if (rows.length === 0) return false;
    try {
      await write(rows);
    } catch (error) {
      for (const regionId of regionIds) changed.add(regionId);
      throw error;
    }
    this.#storedAddresses = addresses;
    return true;
  }
}

const UNHEARD = { ...NO_REPLICA, role: 'leader' } as const;

/** A region whose leader has not reported yet is described by its persisted route. */
const regionStatusOf = ({ route, status }: KnownRoute): RegionStatus => status ?? { ...UNHEARD, ...route };

const isLed = ({ role, leaderStore }: RegionStatus, storeId: number): boolean =>
  role === 'leader' && leaderStore === storeId;

/** `weight` is the total weight of the store's replicas. */
function factsOf(
  status: ReportedStatus,
  ids: readonly number[],
  weight: number,
  reportedMs: number,
  last: StoreFacts | undefined,
): StoreFacts {
  const { host, alarms, hasGuessedSizes, load } = status;
  const isFull = alarms?.some(({ kind }) => kind === 'disk-full') === true;
  // A store reports 0 both for unknown free space and for a disk without any.
  const freeBytes = status.freeBytes > 0 || isFull ? status.freeBytes : undefined;
  const diskHistory = last?.diskHistory ?? new DiskHistory();
  const disk =
    freeBytes === undefined ? undefined : load && diskHistory.record(load.diskBytes, freeBytes, weight, reportedMs);
  const isSame = last?.peerIds.size === ids.length && ids.every((id) => last.peerIds.has(id));
  const peerIds = isSame ? last.peerIds : new Set(ids);
  const previous = last && { peerIds: last.peerIds, reportedMs: last.reportedMs };
  return { host, freeBytes, isFull, disk, diskHistory, alarms, hasGuessedSizes, reportedMs, peerIds, previous };
}
