/**
 * Repairs corrupt replicas in place, without PD and without a configuration change (docs/internals/repair.md).
 *
 * 1. The engine quarantines a corrupt file, and finds the keys that it cannot read (engine/region/salvager.ts). The
 *    file stays in the tree.
 * 2. A replica is corrupt while it overlaps such keys or a lost range, or while a file on which it has failed is in
 *    quarantine. It keeps voting and appending, because its Raft log is intact, but it is unfit to lead
 *    (admin/handover.ts).
 * 3. The replica asks the leader for a Raft snapshot.
 * 4. The installation of the snapshot replaces the region's rows, and with them the corrupt table. If the table has
 *    unreadable keys of other regions too, each of them needs a proof first (loss-proofs.ts). Those keys then become
 *    lost ranges, until the snapshots of their regions clear them (lost-rows.ts).
 */

import type { Env } from '../../../base/env.js';
import { CorruptionError, IoError } from '../../../base/errors.js';
import { directorySync } from '../../../base/files/sync-steps.js';
import type { EncodedRange } from '../../../base/key-range.js';
import { rangesMeet } from '../../../engine/encoded-ranges.js';
import { CORRUPT_DIRECTORY } from '../../../engine/files/file-names.js';
import type { ClusterDb } from '../../../engine/region/cluster-db.js';
import { encodedRangeOf } from '../../../engine/region/lost-ranges.js';
import type { Loss, QuarantinedFile } from '../../../engine/region/salvager.js';
import { Message, MSG_SNAP } from '../../../raft/core/index.js';
import type { Failure } from '../../rpc/messages/calls.js';
import type { RepairMessage } from '../../rpc/messages/peer.js';
import type { Transport } from '../../rpc/services.js';
import type { Peer } from '../peer.js';
import type { Regions } from '../regions.js';
import type { SnapshotInstaller } from '../snapshot/install.js';
import { ScratchDirectory } from '../snapshot/scratch-directory.js';
import type { SnapshotSender } from '../snapshot/send.js';
import { LossProofs } from './loss-proofs.js';

/** A corrupt replica repeats its request for a snapshot at this interval. */
const REQUEST_TICKS = 5;
const DATA_FILE = /\.(?:sst|vlog)$/;

export interface RepairHost {
  readonly env: Pick<Env, 'fs' | 'log'>;
  readonly db: ClusterDb;
  readonly regions: Regions;
  readonly transport: Transport;
  readonly sender: SnapshotSender;
  readonly installer: SnapshotInstaller;
  send(leader: Peer, message: Message): void;
  /** Stops the store. */
  onFailure(error: unknown): void;
}

export class Repair {
  readonly proofs: LossProofs;
  readonly #host: RepairHost;
  /** Holds the salvaged files until the repair has ended, in case that no healthy replica is left. */
  readonly #directory: ScratchDirectory;
  /**
   * The quarantined file on which a request has failed, by region id. The salvage tells only later which keys are
   * affected.
   */
  readonly #suspects = new Map<number, QuarantinedFile>();
  /** The ids of the regions whose local replica is corrupt. */
  #corrupt: ReadonlySet<number> = new Set();
  /** For each local leader, a follower that waits for its snapshot. */
  readonly #requests = new Map<Peer, number>();
  #ticks = 0;

  constructor(host: RepairHost) {
    const { env, db } = host;
    this.#host = host;
    this.#directory = new ScratchDirectory(env.fs, env.fs.join(db.db.workdir, CORRUPT_DIRECTORY));
    this.proofs = new LossProofs(host.regions, db.salvager);
    if (db.lost.isEmpty) this.#directory.clear();
    db.salvager.listener = {
      mayLose: ({ file, ranges }) => this.#obstacleTo(ranges) === '' && this.proofs.cover(file, ranges),
      recordLosses: (losses) => this.#recordLosses(losses),
      onUnrecoverable: (error) => {
        host.onFailure(error);
      },
    };
  }

  /**
   * Takes any CorruptionError of the store's files. A corrupt table or value-log segment is repaired, and a file that
   * has been replaced meanwhile is ignored. Corruption in the manifest, the WAL or the Raft log stops the store.
   */
  onCorruption(error: CorruptionError): void {
    this.#host.db.salvager.report(error);
  }

  /**
   * Stops serving this store's replica of a region, and fetches it again from the leader. `reason` says what is wrong
   * with it.
   */
  replace(regionId: number, reason: string): void {
    const { db, regions } = this.#host;
    const region = regions.peers.get(regionId)?.region;
    if (region?.state !== 'live' || db.lost.errorIn(region) !== undefined) return;
    const error = new CorruptionError(reason, { file: db.db.workdir, offset: 0 });
    db.lost.add([encodedRangeOf(region)], error, true);
    // If the write fails, the range is still repaired unless the store restarts first. The next comparison then finds
    // it again.
    db.lost.save().catch(() => undefined);
    this.#refresh();
  }

  /** Handles a request that has failed on corrupt data. Returns true if another replica can probably answer it. */
  onFailedRequest(peer: Peer, { details }: Pick<Failure, 'details'>): boolean {
    const [file, offset] = [String(details['file']), Number(details['offset'])];
    // Other errors come from a lost range or from a row that does not decode, and say nothing about a file.
    if (/\.(?:sst|vlog|rlog)$/.test(file)) {
      const error = new CorruptionError(String(details['what']), { file, offset });
      const quarantined = this.#host.db.salvager.report(error);
      if (quarantined !== undefined) this.#suspects.set(peer.regionId, quarantined);
    }
    if (peer.corruption === '') this.#refresh();
    if (peer.corruption === '' && !DATA_FILE.test(file)) return false;
    return !peer.isLeader || this.#hasSuccessor(peer);
  }

  receive(fromStore: number, { regionId, peerId }: RepairMessage): void {
    const peer = this.#host.regions.peers.get(regionId);
    if (peer?.region.stores.get(peerId) === fromStore) this.#requests.set(peer, peerId);
  }

  tick(): void {
    const { db } = this.#host;
    this.#serveRequests();
    if (db.lost.isEmpty && db.salvager.files.size + this.#corrupt.size === 0) return;
    if (++this.#ticks % REQUEST_TICKS !== 0) return;
    this.#forgetUnowned();
    this.#reloadLocks();
    this.#refresh();
  }

  /** Resolves when no kept file is being deleted. */
  idle(): Promise<void> {
    return this.#directory.cleared();
  }

  #serveRequests(): void {
    const { fitness } = this.#host.regions;
    for (const [leader, peerId] of this.#requests) {
      const storeId = leader.storeOf(peerId);
      const isStarved = (fitness.spareBytesOf(storeId) ?? Infinity) !== Infinity;
      const isWanted = isStarved || fitness.isReplicaUnfit(storeId, leader.regionId);
      const isDue = isWanted && leader.isLeader && leader.corruption === '';
      if (!isDue || this.#offerSnapshot(leader, peerId)) this.#requests.delete(leader);
    }
  }

  /**
   * Offers a Raft snapshot, unless one is in transfer. The Raft core is not involved, and keeps replicating to the
   * follower. Returns false if the store cannot start a snapshot now.
   */
  #offerSnapshot(leader: Peer, peerId: number): boolean {
    const { sender } = this.#host;
    if (sender.isSending(leader)) return true;
    const message = new Message(MSG_SNAP, peerId);
    message.from = leader.region.peerId;
    message.term = leader.term;
    message.snapshot = sender.offer(leader, peerId);
    if (message.snapshot !== undefined) this.#host.send(leader, message);
    return message.snapshot !== undefined;
  }

  /** Finds the corrupt replicas, and takes the next step for each. */
  #refresh(): void {
    const { db, regions } = this.#host;
    for (const [regionId, { fileNumber }] of this.#suspects) {
      if (!db.salvager.files.has(fileNumber)) this.#suspects.delete(regionId);
    }
    const corrupt = new Set<number>();
    const waiting = this.proofs.waitingRegions();
    for (const peer of this.#livePeers()) {
      peer.corruption = this.#corruptionOf(peer);
      if (peer.corruption === '') continue;
      corrupt.add(peer.regionId);
      regions.alarms.raise('corrupt-replica', peer.corruption, peer.regionId);
      regions.fitness.setReplicaUnfit(peer.regionId, true);
      const isWanted = db.corruptionIn(peer.region) !== undefined && this.#obstacleAt(peer) === '';
      if (isWanted && !waiting.has(peer.regionId)) this.requestSnapshot(peer);
    }
    for (const regionId of this.#corrupt) {
      if (corrupt.has(regionId)) continue;
      regions.alarms.clear('corrupt-replica', regionId);
      regions.fitness.setReplicaUnfit(regionId, false);
    }
    if (this.#corrupt.size > 0 && db.lost.isEmpty) this.#directory.clear();
    this.#corrupt = corrupt;
  }

  #livePeers(): Peer[] {
    return [...this.#host.regions.peers.values()].filter(({ region }) => region.state === 'live');
  }

  #corruptionOf(peer: Peer): string {
    const error = this.#host.db.corruptionIn(peer.region) ?? this.#suspects.get(peer.regionId)?.error;
    if (error === undefined) return '';
    const obstacle = this.#obstacleAt(peer);
    return obstacle === '' ? error.message : `${error.message}; it is not repaired, because ${obstacle}`;
  }

  /** Returns the obstacle to the repair of a file that has unreadable rows of this replica, or ''. */
  #obstacleAt({ region }: Peer): string {
    const range = encodedRangeOf(region);
    for (const { unreadable } of this.#host.db.salvager.files.values()) {
      const obstacle = unreadable.some((one) => rangesMeet(one, range)) ? this.#obstacleTo(unreadable) : '';
      if (obstacle !== '') return obstacle;
    }
    return '';
  }

  /**
   * Restarts a replica that could not read its locks (mvcc/lock-table.ts), once the file has left the quarantine. Its
   * range is lost in memory only, because nothing was dropped. If the locks are still unreadable, the new peer marks
   * the range again.
   */
  #reloadLocks(): void {
    const { db, installer, regions } = this.#host;
    const quarantined = new Set([...db.salvager.files.values()].map(({ error }) => error.file));
    const healed = db.lost.all.filter(
      ({ isStored, error }) => !isStored && DATA_FILE.test(error.file) && !quarantined.has(error.file),
    );
    if (healed.length === 0 || installer.isBusy) return;
    for (const peer of this.#livePeers()) {
      if (regions.isFrozen(peer) || !healed.some((lost) => rangesMeet(lost, encodedRangeOf(peer.region)))) continue;
      void installer.restart(peer, () => {
        db.lost.remove(encodedRangeOf(peer.region), healed);
      });
    }
  }

  /**
   * Asks the leader for a Raft snapshot. The leader serves corrupt replicas, and those that lack disk space
   * (starved-replicas.ts).
   */
  requestSnapshot(peer: Peer): void {
    const { db, transport } = this.#host;
    const { regionId, peerId } = peer.region;
    const storeId = peer.storeOf(peer.leader);
    if (peer.isLeader || storeId === 0) return;
    // An installation may have to rewrite a table that waits for its salvage, and would then fail after the whole
    // transfer.
    if ([...db.salvager.files.values()].some(({ unreadable }) => unreadable.length === 0)) return;
    transport.send(storeId, { kind: 'repair', payload: { regionId, peerId } });
  }

  /**
   * True if another voter is not known to be corrupt. It may be down or behind at the moment, but some follower has
   * every committed entry, so the client should wait for it.
   */
  #hasSuccessor(leader: Peer): boolean {
    const { fitness } = this.#host.regions;
    const { confState, peerId, regionId } = leader.region;
    return confState.voters.some((id) => id !== peerId && !fitness.isReplicaUnfit(leader.storeOf(id), regionId));
  }

  /** Returns why no snapshot can replace the unreadable rows in these ranges, or '' if one may. */
  #obstacleTo(lost: readonly EncodedRange[]): string {
    const alone = this.#livePeers().find(({ region }) => {
      if (region.confState.voters.some((id) => id !== region.peerId)) return false;
      return lost.some((range) => rangesMeet(range, encodedRangeOf(region)));
    });
    return alone === undefined ? '' : `region ${alone.regionId} has no other voter`;
  }

  async #recordLosses(losses: readonly Loss[]): Promise<void> {
    const { db } = this.#host;
    for (const { file, ranges } of losses) db.lost.add(ranges, file.error, true);
    this.#refresh();
    for (const { paths } of losses) await this.#keep(paths);
    await db.lost.save();
  }

  /** Links files into the directory of corrupt files. The repair goes on if the file system cannot do that. */
  async #keep(paths: readonly string[]): Promise<void> {
    const { fs, log } = this.#host.env;
    const directory = this.#directory.path;
    await this.#directory.cleared();
    try {
      fs.makeDirectory(directory);
      for (const path of paths) {
        const link = fs.join(directory, path.split(/[\\/]/).at(-1) ?? '');
        if (fs.stat(link) === undefined) fs.link(path, link);
      }
      await directorySync(fs, directory).sync();
      await directorySync(fs, this.#host.db.db.workdir).sync();
    } catch (error) {
      if (!(error instanceof IoError)) throw error;
      log.write('warn', 'cannot keep a corrupt file', { message: error.message });
    }
  }

  /** Forgets the lost ranges that overlap no replica. A replica that comes to such a range starts from a snapshot. */
  #forgetUnowned(): void {
    const { db } = this.#host;
    const owned = this.#livePeers().map(({ region }) => encodedRangeOf(region));
    const unowned = db.lost.all.filter((lost) => !owned.some((range) => rangesMeet(range, lost)));
    if (unowned.length === 0) return;
    db.lost.remove(encodedRangeOf({ start: undefined, end: undefined }), unowned);
    if (db.lost.isEmpty) this.#directory.clear();
  }
}
