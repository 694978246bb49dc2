/**
 * The regions of a store: which rows there are, how each replica starts, and the first start of a new region. Rows that are changed here
 * are durable before anybody hears of them.
 */
import { compareArrays } from '../base/bytes.js';
import { CorruptionError, hasCode, NokvError } from '../base/errors.js';
import { FAMILY_SYSTEM } from '../engine/key.js';
import type { ReplicaRole } from '../rpc/messages/calls.js';
import { newClusterRecord } from '../rpc/messages/cluster-record.js';
import type { FirstStartNote, PeerNote, RemovalNote } from '../rpc/messages/peer.js';
import { HardState, type Snapshot } from '../raft/core/index.js';
import type { RaftLog } from '../raft/log/raft-log.js';
import { identityOfFirstPeers } from './region/cluster-identity.js';
import type { FirstRegion } from './region/first-region.js';
import { FirstStart, LATE } from './region/first-start.js';
import { drawPeerId } from './region/peer-id.js';
import { decodeRegionRow, isOrderedAlone, type RegionRow, type Tie } from './region/metadata.js';
import { regionKey, type StoreRow } from './region/store-rows.js';
import { refused, type Reply } from './responses.js';
import { systemDelete } from './applier.js';
import type { ClusterState } from './cluster/cluster-state.js';
import { checkMembers, storeNames } from './lifecycle/first-members.js';
import { emptyRow, FIRST_MEMBERS, firstRow, rowPut, waitingRow } from './lifecycle/first-rows.js';
import { Leftovers } from './lifecycle/destroy.js';
import type { LogShare } from './lifecycle/log-share.js';
import { Peer, type PeerHost } from './peer.js';
import type { StoreTimestamps } from './time/store-timestamps.js';

/** A member that waits for the others tells them so often, in ticks. */
const TELL_TICKS = 5;
/** No leader speaks to a replica for so many elections: it may have been removed. */
const SILENT_ELECTIONS = 3;
const LOST =
  'Cannot take part: the cluster knows this store under another id, whose disk is lost; it must not vote again';
const START_HINT = 'A new cluster starts when each of its nodes runs; later a majority is enough';
const LOST_HINT = 'Ask another node; give this store its disk back, or stop it';
const RETRY_MS = 1000;
/** The member version of a region that is part of another one. */
const TAKEN_IN = Number.MAX_SAFE_INTEGER;
/** Named in the log. */
const STRANGERS_MAX = 100;

export interface RegionsHost extends Omit<PeerHost, 'onWork'> {
  readonly log: RaftLog;
  readonly cluster: ClusterState;
  /** The region whose first start creates the cluster record. A PD member has none. */
  readonly foundingRegion: number | undefined;
  /** Those with which the cluster begins. */
  readonly firstRegions: readonly FirstRegion[];
  /** `to`: store ids; absent: all others. */
  tell(note: PeerNote, to?: readonly number[]): void;
}

/** A region that has not started here. */
interface Starting {
  readonly first: FirstStart;
  isBusy: boolean;
  problem: string;
  role: ReplicaRole;
  /** Of one that is to be split off. */
  readonly tie: Tie | undefined;
}

export interface WaitingReplica {
  readonly regionId: number;
  readonly peerId: number;
  /** Of one that is to be split off. */
  readonly tie: Tie | undefined;
}

export class Regions {
  readonly peers: Map<number, Peer>;
  readonly cluster: ClusterState;
  /** The region whose first start creates the cluster record. A PD member has none. */
  readonly foundingRegion: number | undefined;
  readonly logShare: LogShare;
  readonly clocks: PeerHost['clocks'];
  /** undefined: the cluster has no control plane. */
  readonly timestamps: StoreTimestamps | undefined;
  /** Asked for a whole copy of a region, for a member that needs one. undefined: not now. */
  copyOf: (peer: Peer) => Snapshot | undefined;
  /** Something has come for a replica outside of its turn. */
  onWork: (peer: Peer) => void;
  /** Resolves when nothing of a replica that was closed is on its way into the engine. */
  settled: (peer: Peer) => Promise<void>;
  /** A replica was removed: nobody needs its rows any more. */
  onLeft: () => void;
  /** Are rows of that range being cleared? */
  isCleared: (row: RegionRow) => boolean;
  readonly #host: RegionsHost;
  readonly #starting: Map<number, Starting>;
  /** Peer ids that are no members, and were named in the log. */
  readonly #strangers: Set<number>;
  readonly #leftovers: Leftovers;
  #ticks: number;

  private constructor(host: RegionsHost) {
    this.#host = host;
    this.cluster = host.cluster;
    this.foundingRegion = host.foundingRegion;
    this.logShare = host.logShare;
    this.clocks = host.clocks;
    this.timestamps = host.timestamps;
    this.peers = new Map();
    this.copyOf = () => undefined;
    this.onWork = () => undefined;
    this.settled = () => Promise.resolve();
    this.onLeft = () => undefined;
    this.isCleared = () => false;
    this.#starting = new Map();
    this.#strangers = new Set();
    this.#leftovers = new Leftovers(host.log, (regionId) =>
      this.cluster.inTurn(() => this.#deleteRow(regionId)),
    );
    this.#ticks = 0;
  }

  /** Starts what there are rows of. @throws CorruptionError when the log does not fit a row; NokvError NOKV_REFUSED for other members */
  static load(host: RegionsHost): Regions {
    const regions = new Regions(host);
    for (const regionId of regions.store.regions) {
      const bytes = host.db.reader.get(FAMILY_SYSTEM, regionKey(regionId), 1);
      const file = `${host.db.db.workdir} (row of region ${regionId})`;
      if (bytes === undefined) throw new CorruptionError('region has no row', { file, offset: 0 });
      const row = decodeRegionRow(bytes, file);
      const first = regions.#firstRegion(regionId);
      if (first?.members.includes(regions.store.storeId)) checkMembers(row, first.members);
      if (row.state === 'live') regions.#launch(row);
      else if (row.state === 'gone' && row.tie !== undefined) regions.#leftovers.clear(regionId);
      else if (row.state === 'gone') void regions.#beginAnew(row);
      else regions.#await(row);
    }
    return regions;
  }

  #firstRegion(id: number): FirstRegion | undefined {
    return this.#host.firstRegions.find(({ regionId }) => regionId === id);
  }

  /**
   * From which version on a region keeps what was overwritten. One of several also keeps what transactions of others may ask for: until the
   * control plane says that there are none.
   */
  historyOf(row: RegionRow): number {
    const { timestamps } = this.#host;
    if (isOrderedAlone(row) || timestamps === undefined) return row.safePoint;
    return Math.min(row.safePoint, timestamps.safePoints.released);
  }

  /** Likewise of all together; 0: they keep everything. */
  get historyOfAll(): number {
    let version = Number.POSITIVE_INFINITY;
    for (const { row } of this.peers.values()) version = Math.min(version, this.historyOf(row));
    return Number.isFinite(version) ? version : 0;
  }

  /** Who this store is. */
  get store(): StoreRow {
    return this.cluster.store;
  }

  /** The regions whose first start this store is waiting for, as one of their first members. */
  get firstStarts(): readonly number[] {
    const pending = [...this.#starting].filter(
      ([, one]) => one.problem === '' && !one.first.isLate,
    );
    return pending.map(([regionId]) => regionId);
  }

  /** Takes note of what another member says of a new region. */
  hear(note: FirstStartNote): void {
    const starting = this.#starting.get(note.regionId);
    if (starting !== undefined) {
      starting.first.hear(note.storeId, note.peerId, note.kept);
      if (starting.first.isLate) starting.problem = LATE;
      this.#goOn(note.regionId, starting);
      return;
    }
    // One that has not started hears which ids there are.
    const peer = this.peers.get(note.regionId);
    if (peer === undefined || note.isStarted) return;
    if (!peer.row.stores.has(note.peerId)) this.#nameStranger(note);
    this.#tellOf(peer.row, true);
  }

  /** Once each. It hears nothing itself, when the store that it takes itself for is at another address. */
  #nameStranger({ regionId, storeId, peerId }: FirstStartNote): void {
    if (this.#strangers.has(peerId) || this.#strangers.size >= STRANGERS_MAX) return;
    this.#strangers.add(peerId);
    const message =
      'a store has lost its disk, or two of them have one id; the new one takes no part';
    this.#host.env.log.write('error', message, { region: regionId, store: storeId });
  }

  tick(): void {
    this.#ticks++;
    this.#leftovers.goOn();
    if (this.#ticks % TELL_TICKS !== 1) return;
    for (const [regionId, { first }] of this.#starting) {
      if (first.isLate) continue;
      const { storeId, peerId, kept } = first;
      const note = { regionId, storeId, peerId, kept, isStarted: false };
      this.#host.tell({ kind: 'first-start', note });
    }
  }

  /** A replica begins anew from its row and what its log has. */
  restart(row: RegionRow, from?: Peer): void {
    this.peers.get(row.regionId)?.close();
    this.#launch(row, from);
  }

  /** The replica of a region that has no rows here yet; 0: there is none. */
  waitingPeer(regionId: number): number {
    const peer = this.peers.get(regionId);
    if (peer?.row.state === 'empty') return peer.row.peerId;
    return this.#starting.get(regionId)?.first.peerId ?? 0;
  }

  /** A region was split off from one that has a replica here, and its row says so. If that one leads, this one tries to at once. */
  bear(row: RegionRow, from: Peer): Peer {
    this.#starting.delete(row.regionId);
    this.restart(row, from);
    const peer = this.peers.get(row.regionId) as Peer;
    if (from.isLeader) peer.campaign();
    this.#host.env.log.write('info', 'region was split', {
      region: from.regionId,
      other: row.regionId,
    });
    return peer;
  }

  /** Another region has this one's rows: of the replica here nothing stays but them. `isKept`: its row says so already. */
  dissolve(peer: Peer, isKept: boolean): void {
    const { regionId, row } = peer;
    if (this.peers.get(regionId) !== peer) return;
    this.peers.delete(regionId);
    // Nothing more of it is applied.
    const gone: RegionRow = { ...row, state: 'gone' };
    peer.row = gone;
    peer.close();
    const other = row.tie?.regionId;
    this.#host.env.log.write('info', 'region became part of another one', {
      region: regionId,
      other,
    });
    this.settled(peer)
      .then(() => (isKept ? undefined : this.#keep(gone)))
      .then(
        () => {
          this.#leftovers.clear(regionId);
          this.onLeft();
        },
        (error: unknown) => {
          this.#host.env.log.write('warn', 'region is not cleared', { message: String(error) });
        },
      );
  }

  /** The region that has taken in this one. */
  #takerOf(regionId: number): RegionRow | undefined {
    for (const { row } of this.peers.values()) {
      if (row.merged.some((one) => one.regionId === regionId)) return row;
    }
    return undefined;
  }

  /** A region for which a replica waits here is part of another one: nobody will ever add it. */
  abandon(regionId: number): void {
    const starting = this.#starting.get(regionId);
    if (starting?.first.isLate !== true || starting.isBusy) return;
    this.#starting.delete(regionId);
    this.#leftovers.clear(regionId);
  }

  /** Replicas of regions that a copy has taken in: they go with the moment at which it is installed. */
  takenBy({ merged }: RegionRow): Peer[] {
    return merged.flatMap(({ regionId }) => this.peers.get(regionId) ?? []);
  }

  /** Another region that has some of these rows here: it will give them up by itself. */
  ownerOf({ regionId, start, end, merged }: RegionRow): RegionRow | undefined {
    const isBelow = (key: Uint8Array | undefined, bound: Uint8Array | undefined): boolean =>
      key === undefined || bound === undefined || compareArrays(key, bound) < 0;
    for (const { row } of this.peers.values()) {
      if (row.regionId === regionId || row.state !== 'live') continue;
      if (merged.some((one) => one.regionId === row.regionId)) continue;
      if (isBelow(row.start, end) && isBelow(start, row.end)) return row;
    }
    return undefined;
  }

  /** May a copy be installed there? */
  isFree(row: RegionRow): boolean {
    return this.ownerOf(row) === undefined && !this.isCleared(row);
  }

  /** A copy must not take the place of another region's rows. @throws NokvError NOKV_BUSY */
  mustBeFree(row: RegionRow): void {
    if (this.isFree(row)) return;
    const owner = this.ownerOf(row)?.regionId;
    const why = owner === undefined ? 'are being cleared' : `still belong to region ${owner}`;
    const message = `Cannot install a copy: its rows ${why}`;
    throw new NokvError('NOKV_BUSY', message, { retryable: true });
  }

  /** A leader writes to a replica that waits to be added: from now on it is one, without rows and voice. */
  welcome(regionId: number, peerId: number): Peer | undefined {
    const starting = this.#starting.get(regionId);
    if (starting === undefined || starting.isBusy) return undefined;
    if (starting.first.peerId !== peerId || !starting.first.isLate) return undefined;
    this.#starting.delete(regionId);
    this.#launch(emptyRow(regionId, peerId, new Map()));
    return this.peers.get(regionId);
  }

  /** At every tick. A live replica to which no leader speaks asks whether it was removed; one that was never live waits again. */
  watch(peer: Peer): void {
    peer.silentTicks = peer.isLeader ? 0 : peer.silentTicks + 1;
    const isSilent = peer.silentTicks > SILENT_ELECTIONS * this.#host.times.electionTicks;
    if (!isSilent || peer.silentTicks % TELL_TICKS !== 0) return;
    const { regionId, peerId, memberVersion, state } = peer.row;
    if (state === 'live') {
      const note = { regionId, peerId, memberVersion, isRemoved: false };
      this.#host.tell({ kind: 'removal', note });
      return;
    }
    this.peers.delete(regionId);
    peer.close();
    this.#await(waitingRow(regionId, peerId, 0));
  }

  hearRemoval(fromStore: number, note: RemovalNote): void {
    const { regionId, peerId, memberVersion, isRemoved } = note;
    const peer = this.peers.get(regionId);
    if (peer?.row.state !== 'live') {
      if (isRemoved || this.#takerOf(regionId) === undefined) return;
      const answer = { ...note, memberVersion: TAKEN_IN, isRemoved: true };
      this.#host.tell({ kind: 'removal', note: answer }, [fromStore]);
      return;
    }
    const { row } = peer;
    if (isRemoved) {
      // The rows of one that is tied are needed until the other region is so far here: merges.ts.
      const isNeeded = memberVersion === TAKEN_IN && row.tie !== undefined;
      if (isNeeded || row.peerId !== peerId) return;
      if (memberVersion > row.memberVersion) this.leave(peer);
    } else if (row.memberVersion > memberVersion && !row.stores.has(peerId)) {
      const answer = { ...note, memberVersion: row.memberVersion, isRemoved: true };
      this.#host.tell({ kind: 'removal', note: answer }, [fromStore]);
    }
  }

  /** The replica was removed: its row says so, or others whose row does. */
  leave(peer: Peer): void {
    if (this.peers.get(peer.regionId) !== peer) return;
    this.peers.delete(peer.regionId);
    peer.close();
    this.#host.env.log.write('info', 'replica removed', {
      region: peer.regionId,
      peer: peer.row.peerId,
      message: LATE,
    });
    void this.settled(peer).then(() => this.#beginAnew(peer.row));
  }

  /** After a removal: with a new id it may be added again. */
  async #beginAnew({ regionId, memberVersion }: RegionRow): Promise<void> {
    const { clock, log, random } = this.#host.env;
    const row = waitingRow(regionId, drawPeerId(random), memberVersion);
    for (;;) {
      try {
        await this.#keep(row);
        this.#await(row);
        this.onLeft();
        return;
      } catch (error) {
        log.write('warn', 'no new id for a region', { message: String(error) });
        if (!(error instanceof NokvError) || !error.retryable) return;
        await clock.sleep(RETRY_MS);
      }
    }
  }

  /**
   * A cluster is about to add a replica of a region here. `tie`: it is to be split off from one that there is. Resolves when one waits,
   * and it is durable to which cluster the store belongs.
   * @throws NokvError NOKV_BUSY when it has one, NOKV_INVALID when it belongs to another cluster; as a commit of the engine
   */
  join(clusterId: string, regionId: number, tie?: Tie): Promise<void> {
    return this.cluster.inTurn(() => this.#join(clusterId, regionId, tie));
  }

  async #join(clusterId: string, regionId: number, tie?: Tie): Promise<void> {
    const [{ store }, { env }] = [this, this.#host];
    const isThere = store.regions.includes(regionId);
    if (isThere && this.#starting.get(regionId)?.first.isLate !== true) {
      throw new NokvError('NOKV_BUSY', 'Cannot join: the store does not wait to be added', {
        hint: 'It is a member, or has not heard yet that it was removed',
        retryable: true,
      });
    }
    if (isThere && clusterId !== '' && store.clusterId === clusterId) return;
    if (clusterId === '' || (store.clusterId !== '' && store.clusterId !== clusterId)) {
      const message = `Cannot join "${clusterId}": the store belongs to cluster "${store.clusterId}"`;
      throw new NokvError('NOKV_INVALID', message);
    }
    if (isThere) {
      await this.cluster.keepStore({ ...store, clusterId });
      return;
    }
    const row = waitingRow(regionId, drawPeerId(env.random), 0, tie);
    await this.cluster.keepStore({ ...store, clusterId, regions: [...store.regions, regionId] }, [
      rowPut(row),
    ]);
    this.#await(row);
  }

  /** What has joined for a region that is not born does not wait any more. @throws (rejects) as a commit of the engine */
  forget(regionId: number, peerId: number): Promise<void> {
    return this.cluster.inTurn(async () => {
      const starting = this.#starting.get(regionId);
      const isWaiting = starting?.role === 'waiting' && starting.first.isLate && !starting.isBusy;
      if (!isWaiting || starting.first.peerId !== peerId) return;
      starting.isBusy = true;
      try {
        await this.#deleteRow(regionId);
        this.#starting.delete(regionId);
      } finally {
        starting.isBusy = false;
      }
    });
  }

  #deleteRow(regionId: number): Promise<void> {
    const { store } = this;
    const regions = store.regions.filter((id) => id !== regionId);
    return this.cluster.keepStore({ ...store, regions }, [systemDelete(regionKey(regionId))]);
  }

  /** Replicas that wait to be added, or for their region to be split off. */
  *waiting(): Iterable<WaitingReplica> {
    for (const [regionId, { first, tie }] of this.#starting) {
      if (first.isLate) yield { regionId, peerId: first.peerId, tie };
    }
  }

  /** Why there is no replica to answer. `regionId` 0: for none in particular. */
  refusal(regionId: number): Reply {
    const taker = this.#takerOf(regionId)?.regionId;
    if (taker !== undefined) {
      return refused('NOKV_EPOCH', `Cannot answer: the region is part of region ${taker}`);
    }
    const [starting] = this.#starting.values();
    const problem = starting?.problem ?? '';
    // The others answer all the same.
    const isRetryable = true;
    const hint = problem === LATE ? 'Ask another node' : LOST_HINT;
    if (problem !== '') return refused('NOKV_REFUSED', problem, { hint, isRetryable });
    const missing = starting?.first.missing ?? [];
    const message =
      missing.length === 0
        ? 'Cannot answer: the region has not started here'
        : `Cannot answer: the first start waits for ${storeNames(missing)}`;
    return refused('NOKV_NOT_LEADER', message, { hint: START_HINT, isRetryable });
  }

  /** Regions that wait for their first start, with what is wrong. */
  get starting(): readonly {
    readonly regionId: number;
    readonly peerId: number;
    readonly problem: string;
    readonly role: ReplicaRole;
  }[] {
    return [...this.#starting].map(([regionId, { first, problem, role }]) => ({
      regionId,
      role,
      peerId: first.peerId,
      problem,
    }));
  }

  #tellOf({ regionId, peerId, stores, memberVersion }: RegionRow, isStarted: boolean): void {
    // With other members than at first nobody can start any more: one waits until it is added.
    const isChanged = isStarted && memberVersion !== FIRST_MEMBERS;
    const kept = new Map(isChanged ? [] : [...stores].map(([peer, store]) => [store, peer]));
    const { storeId } = this.store;
    this.#host.tell({ kind: 'first-start', note: { regionId, storeId, peerId, kept, isStarted } });
  }

  #await(row: RegionRow): void {
    const [{ store }, { log }] = [this, this.#host];
    const members = this.#firstRegion(row.regionId)?.members ?? [];
    const ids = [...row.stores].map(([peerId, storeId]) => [storeId, peerId] as const);
    const kept = ids.length === 0 ? undefined : new Map(ids);
    const isWaiting = row.state === 'waiting';
    // Of a replica that has left.
    if (isWaiting) log.dropEntries(row.regionId);
    const first = new FirstStart(store.storeId, row.peerId, isWaiting ? [] : members, kept);
    const role: ReplicaRole = isWaiting && row.memberVersion > 0 ? 'removed' : 'waiting';
    const { tie } = row;
    const starting = { first, isBusy: false, problem: isWaiting ? LATE : '', role, tie };
    this.#starting.set(row.regionId, starting);
    this.#goOn(row.regionId, starting);
  }

  /** One step after the other, each durable before the next. */
  #goOn(regionId: number, starting: Starting): void {
    if (starting.isBusy) return;
    const step = starting.first.next();
    if (step.kind === 'wait') return;
    if (step.kind === 'refused') {
      if (starting.problem !== '') return;
      starting.problem = LOST;
      starting.role = 'failed';
      this.#host.env.log.write('error', 'store takes no part', { region: regionId, message: LOST });
      return;
    }
    starting.isBusy = true;
    const { peerId } = starting.first;
    const row =
      step.kind === 'keep'
        ? emptyRow(regionId, peerId, step.ids)
        : firstRow(regionId, peerId, step.ids, this.#firstRegion(regionId));
    this.#keepFirst(row).then(
      () => {
        starting.isBusy = false;
        if (step.kind === 'keep') {
          starting.first.keep(step.ids);
          this.#tellOf(row, false);
          this.#goOn(regionId, starting);
          return;
        }
        this.#starting.delete(regionId);
        this.#tellOf(row, true);
        this.#launch(row);
      },
      (error: unknown) => {
        starting.isBusy = false;
        if (hasCode(error, 'NOKV_CLOSED')) return;
        this.#host.env.log.write('warn', 'first start waits', { message: String(error) });
      },
    );
  }

  /** The cluster record is durable before the founding region serves. After a crash in between, the same ids give the same record. */
  async #keepFirst(row: RegionRow): Promise<void> {
    if (row.state === 'live' && row.regionId === this.foundingRegion) {
      await this.cluster.merge(newClusterRecord(identityOfFirstPeers(row.stores.keys())));
    }
    await this.#keep(row);
  }

  #keep(row: RegionRow): Promise<void> {
    return this.#host.db.db.commit([rowPut(row)], 'disk');
  }

  /**
   * Where the log may begin: behind the applied entry of the row. A log that does not have that entry begins anew there only if the region
   * came here with it; else something is lost that others count on.
   */
  #launch(row: RegionRow, from?: Peer): void {
    const { log } = this.#host;
    const view = log.region(row.regionId);
    const { applied, appliedTerm } = row;
    if (!view.matches(applied, appliedTerm)) {
      if (row.origin !== applied) {
        throw new CorruptionError(
          `raft log does not have the applied entry ${applied} of region ${row.regionId}`,
          { file: `${this.#host.db.db.workdir}/raft`, offset: 0 },
        );
      }
      const { term, vote } = view.hardState;
      const state =
        term < appliedTerm
          ? new HardState(appliedTerm, 0, applied)
          : new HardState(term, vote, applied);
      log.reset(row.regionId, applied, appliedTerm, state);
    }
    const { term, vote, commit } = view.hardState;
    const committed = Math.min(Math.max(commit, applied, view.offset), view.lastIndex());
    view.hardState = new HardState(term, vote, committed);
    view.members = row.members;
    const onWork = (about: Peer): void => {
      this.onWork(about);
    };
    const peer = new Peer({ ...this.#host, onWork }, view, row, from);
    view.snapshotSource = () => this.copyOf(peer);
    this.peers.set(row.regionId, peer);
  }
}
