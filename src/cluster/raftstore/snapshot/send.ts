/**
 * Raft snapshots bring a follower up to date when the leader's log no longer has the entries that it needs. This file
 * is the leader's side.
 *
 * 1. The Raft core asks for a snapshot. The sender pins the engine's state, and returns a ticket that the core sends in
 *    MsgSnap (ticket.ts).
 * 2. The sender exports the region's data to SST files, one part at a time. It builds a part in memory, and drops it
 *    before it builds the next. The transfer therefore works on a full disk (engine/external/export-history.ts has the
 *    one exception).
 * 3. The follower pulls the files piece by piece (receive.ts), installs them (install.ts), and reports that it is done.
 * 4. The sender reports the result to the core, which continues with the entries after the snapshot. The leader keeps
 *    those entries until the follower has caught up (catch-up.ts).
 *
 * A store sends one snapshot at a time, at a limited rate. Its other leaders take their turns in the order in which
 * they asked.
 */

import { EMPTY_BYTES } from '../../../base/bytes/bytes.js';
import type { Env, FsFile } from '../../../base/env.js';
import { hasCode } from '../../../base/errors.js';
import { MIB } from '../../../base/limits.js';
import type { ExportedTable } from '../../../engine/external/export-history.js';
import { OUTGOING_DIRECTORY } from '../../../engine/files/file-names.js';
import { MemoryFile } from '../../../engine/files/memory-file.js';
import type { ClusterDb } from '../../../engine/region/cluster-db.js';
import type { RegionExport } from '../../../engine/region/region-export.js';
import { Snapshot } from '../../../raft/core/index.js';
import type { SnapshotChunk, ChunkState, SnapshotPull } from '../../rpc/messages/peer.js';
import type { SnapshotStatus } from '../../rpc/messages/status.js';
import { snapshotRateOf } from '../../rpc/messages/steering.js';
import type { Transport } from '../../rpc/services.js';
import type { Peer, RaftTimes } from '../peer.js';
import type { RegionMeta } from '../region/metadata.js';
import type { Regions } from '../regions.js';
import { CatchUps, type Retention } from './catch-up.js';
import { CHUNK_BYTES, KEEPALIVE_OFFSET, WINDOW_CHUNKS_MAX } from './pull-window.js';
import { ScratchDirectory } from './scratch-directory.js';
import { SendFailures } from './send-failures.js';
import { encodeTicket } from './ticket.js';
import { TransferMeter } from './transfer-meter.js';

/** The default limit on the bytes of snapshots that a store sends per second. */
const SNAPSHOT_RATE = 100 * MIB;
/** The transfer is abandoned if the follower has not pulled for this long. */
const SILENT_TICKS = 100;
/** The pause after a failed transfer. */
const BACKOFF_TICKS = 20;
/** The pause after an export for which the disk had too little free space. */
const DISK_FULL_BACKOFF_TICKS = 300;
/** The time that a prompted leader has to ask for its snapshot, before the leader of the previous one may ask again. */
const PROMPT_TICKS = 5;
/** The most snapshots that a status lists. */
const LISTED_MAX = 64;

interface Offer {
  readonly ticket: number;
  readonly peer: Peer;
  /** The peer id of the follower, or 0 until the core has sent the snapshot message. */
  peerId: number;
  readonly toStore: number;
  readonly meter: TransferMeter;
  /** The pinned state of the engine. Undefined until the export has started. */
  rows: RegionExport | undefined;
  /** The files of the current part. Undefined while they are being built. */
  files: readonly ExportedTable[] | undefined;
  /** The number of files in earlier parts. */
  earlierFiles: number;
  silentTicks: number;
  readonly retention: Retention;
  /** The pulls that wait for the export or for the rate limit, oldest first. */
  pulls: { readonly store: number; readonly pull: SnapshotPull }[];
  open: { readonly file: number; readonly handle: FsFile } | undefined;
}

export interface SnapshotSenderHost {
  readonly regions: Pick<Regions, 'cluster' | 'floor' | 'gcSafePointOf' | 'logShare' | 'schedule' | 'space' | 'store'>;
  readonly options: { readonly times: RaftTimes; readonly snapshotRate?: number | undefined };
  readonly env: Pick<Env, 'clock' | 'fs' | 'log' | 'random'>;
  readonly db: ClusterDb;
  readonly transport: Transport;
  /** See `Applier.visibleRegionOf`. */
  readonly visibleRegionOf: (peer: Peer) => RegionMeta;
}

export class SnapshotSender {
  readonly catchUps: CatchUps;
  readonly #failures = new SendFailures();
  readonly #host: SnapshotSenderHost;
  readonly #directory: ScratchDirectory;
  #offer: Offer | undefined = undefined;
  /** Ticks until the next snapshot may start. */
  #backoffTicks = 0;
  /** The running export. It may outlive an abandoned offer. */
  #exporting: Promise<void> | undefined = undefined;
  /**
   * The leaders that asked for a snapshot while the sender was busy, in the order in which they first asked, with the
   * target store.
   */
  readonly #waiting = new Map<Peer, number>();
  /** The region of the latest offer, and the ticks for which it must leave the sender to a leader that has waited. */
  #lastRegionId = 0;
  #yieldTicks = 0;
  /** The bytes that the rate limit allows until the next tick. The last chunk may make the number negative. */
  #allowedBytes = 0;

  constructor(host: SnapshotSenderHost) {
    this.#host = host;
    const { fs } = host.env;
    this.#directory = new ScratchDirectory(fs, fs.join(host.db.db.workdir, OUTGOING_DIRECTORY));
    this.catchUps = new CatchUps({ ...host, budget: host.regions.logShare });
    this.#directory.clear();
  }

  /**
   * Starts a snapshot for the Raft core of a leader. Returns undefined if the store cannot send one now; the core asks
   * again later.
   */
  offer(peer: Peer, to: number): Snapshot | undefined {
    const toStore = peer.storeOf(to);
    // Behind another transfer, the snapshot counts as queued again.
    if (this.#offer === undefined) this.#failures.renew(peer, toStore);
    // A learner waits until the leader has recorded the floor. Any other peer gets the floor in the ticket, because the
    // leader may need that peer to commit the entry. That includes an outgoing voter of a joint configuration.
    const { floor } = this.#host.regions;
    if (floor.isAbove(peer.region) && peer.region.confState.learners.includes(to)) {
      this.#host.regions.schedule(peer);
      return;
    }
    // A follower may decline a snapshot until it has that of another region, so one leader must not take every turn.
    if (this.#isBusy || (this.#yieldTicks > 0 && peer.regionId === this.#lastRegionId)) {
      this.#waiting.set(peer, toStore);
      return;
    }
    const region = this.#regionToSend(peer, toStore);
    if (region === undefined) return;
    this.#waiting.delete(peer);
    [this.#lastRegionId, this.#yieldTicks] = [peer.regionId, 0];
    const ticket = 1 + this.#host.env.random.u32();
    const offer: Offer = {
      ticket,
      peer,
      peerId: 0,
      toStore,
      meter: new TransferMeter(this.#host.env.clock),
      rows: undefined,
      files: undefined,
      earlierFiles: 0,
      silentTicks: 0,
      retention: this.catchUps.begin(peer),
      pulls: [],
      open: undefined,
    };
    this.#offer = offer;
    this.#exporting = this.#buildPart(offer);
    return new Snapshot(
      region.applied,
      region.appliedTerm,
      region.confState,
      encodeTicket({ ticket, region, floor: floor.unrecordedBy(region) }),
    );
  }

  /**
   * Returns the metadata of the rows that an export would pin now. Returns undefined while a split, a merge or a
   * configuration change is being synced, because the leader does not act on those before they are durable.
   */
  #regionToSend(peer: Peer, toStore: number): RegionMeta | undefined {
    try {
      const region = this.#host.visibleRegionOf(peer);
      const { confVersion, epochVersion } = peer.region;
      const isSameEpoch = region.confVersion === confVersion && region.epochVersion === epochVersion;
      return isSameEpoch && region.state === 'live' ? region : undefined;
    } catch (error) {
      this.recordRefusal(peer, toStore, messageOf(error));
      return undefined;
    }
  }

  /** Records, for the status, why a leader may not send a snapshot to a store now. */
  recordRefusal(leader: Peer, toStore: number, problem: string): void {
    this.#failures.record(leader, toStore, problem);
  }

  /** Describes the snapshot in transfer, and then those that have failed or wait. */
  status(): readonly SnapshotStatus[] {
    const { space, store } = this.#host.regions;
    const listed: SnapshotStatus[] = [];
    const list = (leader: Peer, toStore: number, known: Partial<SnapshotStatus>): void => {
      const { regionId, region } = leader;
      if (listed.length === LISTED_MAX) return;
      if (listed.some((one) => one.regionId === regionId && one.toStore === toStore)) return;
      const problem = this.#failures.problemOf(leader, toStore);
      const nothing = { sentBytes: 0, totalBytes: space.bytesOf(region), bytesPerSecond: 0 };
      const fromStore = store.storeId;
      listed.push({ regionId, fromStore, toStore, phase: 'queued', ...nothing, problem, ...known });
    };
    if (this.#offer !== undefined) {
      const { peer, toStore, meter, rows, files } = this.#offer;
      const { sentBytes, bytesPerSecond } = meter;
      const rawBytes = space.bytesOf(peer.region);
      const totalBytes = Math.max(sentBytes, rows?.estimateBytes(rawBytes) ?? rawBytes);
      const phase = meter.phase(files === undefined);
      list(peer, toStore, { phase, sentBytes, totalBytes, bytesPerSecond });
    }
    for (const { leader, toStore } of this.#failures.all) list(leader, toStore, { phase: 'failed' });
    for (const [leader, toStore] of this.#waiting) if (leader.isLeader) list(leader, toStore, {});
    return listed;
  }

  /** Records the follower to which the core has sent the snapshot message. */
  sentTo(leader: Peer, peerId: number): void {
    if (this.#offer?.peer === leader) this.#offer.peerId = peerId;
    // The export has failed already. Without a report, the core would wait for this snapshot until the next election.
    else leader.reportSnapshot(peerId, false);
  }

  /** True while a snapshot of this leader is in transfer. */
  isSending(peer: Peer): boolean {
    return this.#offer?.peer === peer;
  }

  pull(fromStore: number, pull: SnapshotPull): void {
    const offer = this.#offer;
    if (offer?.ticket !== pull.ticket) {
      if (!pull.isDone) this.#answer(fromStore, pull, 'gone');
      return;
    }
    offer.silentTicks = 0;
    offer.meter.isHeld = pull.at === KEEPALIVE_OFFSET;
    if (pull.isDone) this.#end(true);
    else this.#enqueue(fromStore, pull, offer);
  }

  #enqueue(store: number, pull: SnapshotPull, offer: Offer): void {
    // A delayed pull may name a file of an earlier part, which the follower has received.
    if (pull.file < offer.earlierFiles) return;
    const { pulls } = offer;
    const isRepeated = pulls.some((one) => one.pull.file === pull.file && one.pull.at === pull.at);
    if (!isRepeated && pulls.length < 2 * WINDOW_CHUNKS_MAX) pulls.push({ store, pull });
    if (offer.files === undefined) this.#answer(store, pull, 'waits');
    else this.#answerPulls();
  }

  /** Answers the queued pulls as far as the export and the rate limit allow. */
  #answerPulls(): void {
    while (this.#offer?.files !== undefined && this.#allowedBytes > 0) {
      const next = this.#offer.pulls.shift();
      if (next === undefined) return;
      this.#answerPull(next.store, next.pull, this.#offer, this.#offer.files);
    }
  }

  #answerPull(fromStore: number, pull: SnapshotPull, offer: Offer, files: readonly ExportedTable[]): void {
    const { earlierFiles, rows } = offer;
    const total = earlierFiles + files.length;
    const table = files[pull.file - earlierFiles];
    const isMore = rows?.isMore === true;
    // While more parts will follow, announce one file too many, so that the follower keeps pulling.
    if (table !== undefined) {
      this.#sendChunk(fromStore, pull, offer, table, isMore ? total + 1 : total);
    } else if (!isMore) {
      if (pull.at !== KEEPALIVE_OFFSET) offer.meter.complete();
      this.#answer(fromStore, pull, 'data', { files: total, fileBytes: 0, data: EMPTY_BYTES });
    } else {
      offer.files = undefined;
      offer.earlierFiles = total;
      offer.pulls = [{ store: fromStore, pull }];
      offer.open?.handle.close();
      offer.open = undefined;
      this.#exporting = this.#buildPart(offer);
      this.#answer(fromStore, pull, 'waits');
    }
  }

  tick(): void {
    if (this.#backoffTicks > 0) this.#backoffTicks--;
    if (this.#yieldTicks > 0) this.#yieldTicks--;
    this.#failures.tick();
    if (this.#offer !== undefined) this.#tickOffer(this.#offer);
    const { snapshotRate: ownRate = SNAPSHOT_RATE, times } = this.#host.options;
    const snapshotRate = snapshotRateOf(this.#host.regions.cluster.record.steering) ?? ownRate;
    this.#allowedBytes = Math.min(0, this.#allowedBytes) + (snapshotRate * times.tickMs) / 1000;
    this.#answerPulls();
    this.#promptNext();
    this.catchUps.tick();
  }

  #tickOffer(offer: Offer): void {
    const { peer, toStore, meter } = offer;
    meter.tick();
    // An earlier failure is over once data flows, or once the receiver has queued the offer.
    if (meter.sentBytes > 0 || meter.isHeld) this.#failures.clear(peer, toStore);
    else this.#failures.renew(peer, toStore);
    if (++offer.silentTicks > SILENT_TICKS) this.#fail(offer, `store ${toStore} requests no data`);
  }

  /** Abandons the transfer, and keeps the reason for the status. */
  #fail({ peer, toStore }: Offer, problem: string): void {
    this.#failures.record(peer, toStore, problem);
    this.#end(false);
  }

  get #isBusy(): boolean {
    return this.#offer !== undefined || this.#exporting !== undefined || this.#backoffTicks > 0;
  }

  /** If the sender is free, lets the leader that has waited longest ask again. */
  #promptNext(): void {
    if (this.#isBusy) return;
    for (const peer of this.#waiting.keys()) {
      this.#waiting.delete(peer);
      if (!peer.isLeader) continue;
      if (peer.regionId !== this.#lastRegionId) this.#yieldTicks = PROMPT_TICKS;
      this.#prompt(peer);
      return;
    }
  }

  /**
   * Sends heartbeats at once. The core resumes the replication to a follower, or asks for its snapshot, only on a
   * response.
   */
  #prompt(leader: Peer): void {
    leader.callRaft(() => {
      leader.node.ping();
    });
    this.#host.regions.schedule(leader);
  }

  /** Abandons the transfer, and resolves when the export has stopped. Call it before the engine closes. */
  async close(): Promise<void> {
    this.#waiting.clear();
    this.#end(false);
    this.#host.db.endExports();
    await this.#exporting;
    await this.#directory.cleared();
  }

  async #buildPart(offer: Offer): Promise<void> {
    const region = offer.peer.region;
    const { env, db } = this.#host;
    try {
      this.#directory.clear();
      offer.rows ??= await db.beginExport(region.start, region.end, this.#host.regions.gcSafePointOf(region));
      // This wait comes second, because the export must pin the state in the turn of the offer.
      if (this.#directory.isClearing) await this.#directory.cleared();
      if (this.#offer !== offer) return;
      const files = await offer.rows.nextPart(this.#directory.path);
      if (this.#offer === offer) offer.files = files;
    } catch (error) {
      if (this.#offer === offer) this.#fail(offer, messageOf(error));
      const reason = String(error);
      env.log.write('warn', 'cannot send snapshot', { region: region.regionId, reason });
      const isDiskFull = hasCode(error, 'NOKV_NO_SPACE');
      this.#backoffTicks = isDiskFull ? DISK_FULL_BACKOFF_TICKS : BACKOFF_TICKS;
    } finally {
      if (this.#offer !== offer) {
        offer.rows?.close();
        this.#directory.clear();
      }
      this.#exporting = undefined;
    }
    this.#answerPulls();
  }

  #sendChunk(fromStore: number, pull: SnapshotPull, offer: Offer, table: ExportedTable, files: number): void {
    try {
      if (offer.open?.file !== pull.file) {
        offer.open?.handle.close();
        offer.open = undefined;
        const handle =
          typeof table === 'string'
            ? this.#host.env.fs.open(table, 'read')
            : new MemoryFile('a table of the snapshot', table);
        offer.open = { file: pull.file, handle };
      }
      const { handle } = offer.open;
      const fileBytes = handle.size();
      const length = Math.max(0, Math.min(CHUNK_BYTES, fileBytes - pull.at));
      const data = new Uint8Array(length);
      const count = length === 0 ? 0 : handle.read(data, 0, length, pull.at);
      this.#allowedBytes -= count;
      if (count > 0) offer.meter.countChunk(pull.file, pull.at + count);
      if (pull.file === files - 1 && pull.at + count === fileBytes) offer.meter.complete();
      const piece = { files, fileBytes, data: data.subarray(0, count) };
      this.#answer(fromStore, pull, 'data', piece);
    } catch (error) {
      this.#host.env.log.write('warn', 'cannot send snapshot', { reason: String(error) });
      this.#fail(offer, messageOf(error));
    }
  }

  #answer(
    store: number,
    { regionId, ticket, file, at }: SnapshotPull,
    state: ChunkState,
    piece: Pick<SnapshotChunk, 'files' | 'fileBytes' | 'data'> = {
      files: 0,
      fileBytes: 0,
      data: EMPTY_BYTES,
    },
  ): void {
    const payload = { regionId, ticket, state, file, at, ...piece };
    this.#host.transport.send(store, { kind: 'snapshot-chunk', payload });
  }

  #end(isDone: boolean): void {
    const offer = this.#offer;
    if (offer === undefined) return;
    this.#offer = undefined;
    offer.open?.handle.close();
    // If an export is running, `#buildPart` releases the pinned state when it ends.
    if (this.#exporting === undefined) offer.rows?.close();
    if (isDone) this.#failures.clear(offer.peer, offer.toStore);
    else this.#backoffTicks = BACKOFF_TICKS;
    if (offer.peerId !== 0) offer.peer.reportSnapshot(offer.peerId, isDone);
    if (offer.files !== undefined) this.#directory.clear();
    this.catchUps.endTransfer(offer.retention, isDone ? offer.peerId : 0);
    if (isDone && offer.peer.isLeader) this.#prompt(offer.peer);
    this.#promptNext();
  }
}

const messageOf = (error: unknown): string => (error instanceof Error ? error.message : String(error));
