/**
 * A store's part in the recovery from a lost majority (docs/internals/repair.md). `nokv recover apply` makes all
 * decisions, and the store carries out its steps one at a time.
 *
 * A frozen replica takes no part in Raft, serves nothing and is never destroyed, also after a restart. What it has
 * reported therefore stays true until `rebuild` replaces all frozen replicas of the store with new regions in one
 * synced batch.
 */

import type { Env } from '../../../base/env.js';
import { NokvError } from '../../../base/errors.js';
import { containsRange, gapsBetween, overlaps } from '../../../base/key-range.js';
import type { ClusterDb } from '../../../engine/region/cluster-db.js';
import type { RaftLogStore } from '../../../raft/log/raft-log-store.js';
import { BLANK_RECORD } from '../../rpc/messages/cluster-record.js';
import type {
  RebuildStep,
  RebuiltRegion,
  RecoverCall,
  RecoverResult,
  ReplicaReport,
} from '../../rpc/messages/recover.js';
import { type TransactionId, transactionName } from '../../rpc/messages/txn.js';
import type { AddressBook } from '../cluster/address-book.js';
import { encodeFrozenRow, FROZEN_KEY } from '../cluster/frozen-row.js';
import { regionPut } from '../cluster/initial-metadata.js';
import { prepareIngest, UnreadablePieceError } from '../ingest/apply-ingest.js';
import type { Destroyer } from '../lifecycle/destroy.js';
import type { OrphanedDataCleaner } from '../lifecycle/orphaned-data.js';
import { LockTable } from '../mvcc/lock-table.js';
import { checkTransaction } from '../mvcc/write-evaluator.js';
import type { Peer } from '../peer.js';
import type { RegionMeta } from '../region/metadata.js';
import type { Regions } from '../regions.js';
import { found, refusedFor, type Reply } from '../responses.js';
import { systemDelete, systemPut } from '../system-rows.js';
import { commitRecordPut } from '../txn/resolve-lock.js';
import { LogTail } from './log-tail.js';
import { checkRebuild, invalidStep, rebuiltRegion } from './rebuilt-region.js';
import { findEvidence } from './txn-evidence.js';

export interface RecoveryHost {
  readonly env: Pick<Env, 'clock' | 'log' | 'random'>;
  readonly db: ClusterDb;
  readonly log: RaftLogStore;
  readonly regions: Regions;
  readonly book: AddressBook;
  readonly destroyer: Destroyer;
  readonly orphanedData: OrphanedDataCleaner;
  /** The reply of a store that has closed or failed. Undefined while the store runs. */
  stoppedReply(): Reply | undefined;
  /** True while a Raft snapshot is being installed, or the Raft log starts a new segment. */
  isBusy(): boolean;
  /** Resolves when the applier has no more entries of the peer. */
  drained(peer: Peer): Promise<void>;
  /** Stops the store. */
  onFailure(error: unknown): void;
}

const NOTHING: RecoverResult = {
  kind: 'recover',
  replicas: [],
  connected: [],
  transactions: [],
  evidence: [],
};
const POLL_MS = 10;

const busy = (reason: string): NokvError =>
  new NokvError('NOKV_BUSY', `Cannot continue the recovery yet: ${reason}`, { retryable: true });

export class Recovery {
  readonly #host: RecoveryHost;
  /** The peer ids that are durably frozen. `regions.frozen` also has those whose freezing is under way. */
  #durable: ReadonlySet<number>;
  /** The frozen peers whose log tails this process has written to the engine. */
  readonly #replayed = new WeakSet<Peer>();
  #lastStep: Promise<unknown> = Promise.resolve();
  /**
   * True while new regions are being written. Snapshots and the deletion of orphaned data must not touch their ranges
   * meanwhile.
   */
  isRebuilding = false;

  constructor(host: RecoveryHost) {
    this.#host = host;
    this.#durable = new Set(host.regions.frozen);
  }

  /** Never rejects. */
  handle(call: RecoverCall): Promise<Reply> {
    const reply = this.#lastStep
      .then(async () => this.#host.stoppedReply() ?? found({ ...NOTHING, ...(await this.#run(call)) }))
      .catch(refusedFor);
    this.#lastStep = reply;
    return reply;
  }

  async #run(call: RecoverCall): Promise<Partial<RecoverResult>> {
    const { env, db, regions, book } = this.#host;
    const { cluster } = regions;
    if (call.step === 'survey') {
      return {
        replicas: this.#survey(),
        connected: book.others.filter((id) => book.isConnected(id)),
      };
    }
    if (call.step === 'identify') {
      // A store without rows may be about to create a new cluster, which has an identity of its own.
      if (this.#livePeers().length > 0) await cluster.merge({ ...BLANK_RECORD, identity: call.identity });
      return {};
    }
    if (cluster.record.bannedStores.length === 0) {
      throw new NokvError('NOKV_REFUSED', 'Cannot recover: no store has been banned');
    }
    if (call.step === 'freeze') await this.#freeze(call.peerIds);
    await this.#replayTails().catch((error: unknown) => {
      if (!(error instanceof UnreadablePieceError)) throw error;
      throw busy(`store ${regions.store.storeId} cannot read a piece of a large value (${error.message})`);
    });
    if (call.step === 'rebuild') await this.#rebuild(call);
    if (call.step === 'locks') return { transactions: this.#lockHolders() };
    if (call.step !== 'outcomes') return {};
    call.transactions.forEach(checkTransaction);
    const unreadable = this.#livePeers().filter(({ region }) => db.corruptionIn(region));
    const spans = gapsBetween(unreadable.map(({ region }) => region));
    return { evidence: await findEvidence({ db, clock: env.clock }, spans, call.transactions) };
  }

  #livePeers(): Peer[] {
    return [...this.#host.regions.peers.values()].filter(({ region }) => region.state === 'live');
  }

  #frozenPeers(): Peer[] {
    return this.#livePeers().filter(({ region }) => this.#durable.has(region.peerId));
  }

  #tailOf({ region, log }: Peer): LogTail {
    return new LogTail({ region, log, regionOf: (id) => this.#host.regions.peers.get(id)?.region });
  }

  #survey(): ReplicaReport[] {
    const { peers, pending } = this.#host.regions;
    const uninitialized = [...peers.values()].flatMap(({ region }) => (region.state === 'empty' ? [region] : []));
    const waiting = [...pending.values(), ...uninitialized].map((replica): ReplicaReport => {
      const { regionId, peerId, dependsOn } = replica;
      const related = dependsOn === undefined ? [] : [dependsOn.regionId];
      const none = { term: 0, copies: [], peers: [], voters: [], outgoing: [], isCorrupt: false };
      return { ...none, regionId, peerId, state: 'waiting', related };
    });
    return [...this.#livePeers().map((peer) => this.#reportOf(peer)), ...waiting];
  }

  #reportOf(peer: Peer): ReplicaReport {
    const { regionId, peerId, stores, confState, appliedTerm, dependsOn } = peer.region;
    const { copies, merged } = this.#tailOf(peer).skipAll();
    const isServing = peer.isLeader && appliedTerm === peer.term && dependsOn === undefined;
    const running = isServing && peer.problem === '' ? 'leading' : 'running';
    return {
      ...{ regionId, peerId, term: peer.term, copies },
      state: this.#durable.has(peerId) ? 'frozen' : running,
      peers: [...stores].map(([id, storeId]) => ({ peerId: id, storeId })),
      voters: confState.voters,
      outgoing: confState.votersOutgoing,
      related: merged.map((source) => source.regionId),
      isCorrupt: this.#host.db.corruptionIn(peer.region) !== undefined,
    };
  }

  /** @throws (rejects) NokvError NOKV_BUSY if the store stops first */
  async #waitWhile(isWaiting: () => boolean): Promise<void> {
    while (this.#host.stoppedReply() === undefined) {
      if (!isWaiting()) return;
      await this.#host.env.clock.sleep(POLL_MS);
    }
    throw busy('the store is stopping');
  }

  async #freeze(peerIds: readonly number[]): Promise<void> {
    const { env, db, log, regions, isBusy, drained } = this.#host;
    const wanted = new Set(peerIds);
    await this.#waitWhile(isBusy);
    const peers = this.#livePeers().filter(({ region }) => wanted.has(region.peerId));
    for (const peer of peers) {
      regions.frozen.add(peer.region.peerId);
      peer.close();
    }
    for (const peer of peers) await drained(peer);
    // The caller discards other copies because of what these logs hold, so a power cut must not shorten them.
    await this.#waitWhile(isBusy);
    log.write();
    await log.sync();
    const frozen = new Set(regions.frozen);
    await db.db.commit([systemPut(FROZEN_KEY, encodeFrozenRow(frozen))], 'disk');
    this.#durable = frozen;
    env.log.write('warn', 'replicas frozen for a recovery', { replicas: peers.length });
  }

  /**
   * Every write has an explicit version, so repeating them after a restart changes nothing. The batch of `rebuild`
   * syncs them.
   */
  async #replayTails(): Promise<void> {
    const { env, db } = this.#host;
    for (const peer of this.#frozenPeers()) {
      if (this.#replayed.has(peer)) continue;
      const tail = this.#tailOf(peer);
      for (let writes = tail.next(); writes !== undefined; writes = tail.next()) {
        const { ingest, version, operations } = writes;
        const batch = [
          ...(ingest ? await prepareIngest({ clock: env.clock, db }, ingest, version) : []),
          ...operations,
        ];
        if (batch.length > 0) await db.db.commit(batch, 'os');
      }
      this.#replayed.add(peer);
    }
  }

  #lockHolders(): TransactionId[] {
    const holders = new Map<string, TransactionId>();
    for (const peer of this.#livePeers()) {
      // The lock table of a frozen peer does not know the entries of its tail.
      const tables = this.#replayed.has(peer)
        ? this.#tailOf(peer)
            .skipAll()
            .copies.map(({ start, end }) => new LockTable(this.#host.db, { ...peer.region, start, end }))
        : [peer.locks];
      for (const [, { start, primaryFamily, primaryKey }] of tables.flatMap((one) => [...one.all()])) {
        const transaction = { startTs: start, primary: { family: primaryFamily, key: primaryKey } };
        holders.set(transactionName(transaction), transaction);
      }
    }
    return [...holders.values()];
  }

  async #rebuild(step: RebuildStep): Promise<void> {
    const { db, regions, orphanedData, isBusy } = this.#host;
    checkRebuild(step, regions.store.storeId);
    this.isRebuilding = true;
    try {
      await this.#waitWhile(() => isBusy() || orphanedData.isClearing);
      await regions.cluster.serialize(async () => {
        const frozen = new Map(this.#frozenPeers().map((peer) => [peer.region.peerId, peer]));
        if (frozen.size !== step.frozen.length || !step.frozen.every((id) => frozen.has(id))) {
          throw busy('other replicas are frozen than the caller has seen');
        }
        const running = this.#livePeers().filter(({ region }) => !frozen.has(region.peerId));
        const created = step.regions.map((one) => this.#metadataOf(step, one, frozen, running));
        // An empty region must not expose the leftovers of a replica that was removed from this store.
        for (const { source, start, end } of step.regions) if (source === 0) await db.installRows(start, end, [], []);
        await this.#replace([...frozen.values()], created, step);
      });
    } finally {
      this.isRebuilding = false;
    }
  }

  #metadataOf(
    step: RebuildStep,
    wanted: RebuiltRegion,
    frozen: ReadonlyMap<number, Peer>,
    running: readonly Peer[],
  ): RegionMeta {
    const { env, log, regions, book } = this.#host;
    const { regionId } = wanted;
    const { storeId } = regions.store;
    const others = wanted.source === 0 ? this.#livePeers() : running;
    const isTaken = running.some((peer) => peer.regionId === regionId);
    const occupied = [...others.map(({ region }) => region), ...regions.leaving];
    if (isTaken || occupied.some((region) => overlaps(region, wanted))) {
      throw busy(`another replica is in the way of region ${regionId}`);
    }
    const isSettled = regions.peers.has(regionId) || regions.pending.get(regionId)?.isWriting === false;
    if (!isSettled && regions.store.regions.includes(regionId)) {
      throw busy(`an earlier replica of region ${regionId} is being destroyed`);
    }
    const peer = frozen.get(wanted.source);
    const source = peer && { region: peer.region, tail: this.#tailOf(peer).skipAll() };
    if (wanted.source !== 0 && !source?.tail.copies.some((copy) => containsRange(copy, wanted))) {
      throw invalidStep(`the source of region ${regionId} does not have its range`);
    }
    const lastIndex = log.knows(regionId) ? log.region(regionId).lastIndex() : 0;
    const own = { storeId, address: book.addressOf(storeId) };
    return rebuiltRegion(step, wanted, { ...own, random: env.random, lastIndex, source });
  }

  /** The batch may have been written if it fails, so only a restart can tell which replicas the store has then. */
  async #replace(frozen: readonly Peer[], created: readonly RegionMeta[], step: RebuildStep): Promise<void> {
    const { env, regions, destroyer, book } = this.#host;
    const ids = new Set(created.map(({ regionId }) => regionId));
    const dropped = frozen.filter(({ regionId }) => !ids.has(regionId));
    const rows = [
      // `gone` metadata with a dependency makes a restart delete the replica, as after a merge.
      ...dropped.map(({ region }) => {
        const dependsOn = { regionId: region.regionId, version: step.epoch, index: 0 };
        return regionPut({ ...region, state: 'gone', dependsOn });
      }),
      ...created.map(regionPut),
      ...step.decisions.map(({ transaction, commitTs }) => commitRecordPut(transaction, commitTs)),
      systemDelete(FROZEN_KEY),
    ];
    try {
      for (const regionId of ids) this.#removeWaiting(regionId);
      const { store } = regions;
      await regions.cluster.saveStore({ ...store, regions: [...new Set([...store.regions, ...ids])] }, rows);
      await this.#waitWhile(() => false);
      for (const peerId of this.#durable) regions.frozen.delete(peerId);
      this.#durable = new Set();
      for (const peer of dropped) destroyer.destroyReplaced(peer);
      for (const region of created) {
        book.fill(region.addresses);
        const peer = regions.startPeer(region);
        peer.campaign();
        regions.schedule(peer);
        env.log.write('warn', 'region rebuilt by a recovery', { region: region.regionId });
      }
    } catch (error) {
      this.#host.onFailure(error);
      throw error;
    }
    this.#host.orphanedData.scheduleScan();
    this.#forgetAbandoned(new Set(step.abandoned));
    for (const { transaction, commitTs } of step.decisions) {
      const outcome = commitTs === 0 ? 'rolled back' : 'committed';
      env.log.write('warn', 'transaction decided by a recovery', {
        startTs: transaction.startTs,
        outcome,
      });
    }
  }

  #removeWaiting(regionId: number): void {
    const { regions } = this.#host;
    const peer = regions.peers.get(regionId);
    if (peer?.region.state === 'empty') regions.stopPeer(peer);
    regions.removePending(regionId);
  }

  #forgetAbandoned(peerIds: ReadonlySet<number>): void {
    const { regions, destroyer } = this.#host;
    for (const { regionId, peerId } of [...regions.pending.values()]) {
      if (peerIds.has(peerId)) destroyer.destroyPending(regionId);
    }
    for (const peer of [...regions.peers.values()]) {
      if (peer.region.state === 'empty' && peerIds.has(peer.region.peerId)) destroyer.destroyReplaced(peer);
    }
  }
}
