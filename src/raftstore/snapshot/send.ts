/**
 * Raft snapshots bring a follower up to date when the leader's log no longer has the entries that it needs. This file is the
 * leader's side.
 *
 * 1. The Raft core asks for a snapshot. The sender pins the engine's state, and returns a ticket that the core sends in MsgSnap
 *    (ticket.ts).
 * 2. The sender exports the region's data to SST files, one part at a time. It deletes the files of a part before it writes the
 *    next, so the transfer needs little disk space.
 * 3. The follower pulls the files piece by piece (receive.ts), installs them (install.ts), and reports that it is done.
 * 4. The sender reports the result to the core, which continues with the entries after the snapshot.
 *
 * A store sends one snapshot at a time.
 */
import type { Env, FsFile } from '../../base/env.js';
import { KIB } from '../../base/limits.js';
import type { ClusterDb } from '../../engine/region/cluster-db.js';
import { OUTGOING_DIRECTORY } from '../../engine/files/file-names.js';
import type { RegionExport } from '../../engine/region/region-export.js';
import type { Transport } from '../../rpc/services.js';
import type { SnapshotChunk, ChunkState, SnapshotPull } from '../../rpc/messages/peer.js';
import { Snapshot } from '../../raft/core/index.js';
import { encodeTicket } from './ticket.js';
import { clearDirectory } from './clear-directory.js';
import type { RegionMeta } from '../region/metadata.js';
import type { Peer } from '../peer.js';

const CHUNK_BYTES = 256 * KIB;
/** The transfer is abandoned if the follower has not pulled for this long. */
const SILENT_TICKS = 100;
/** The pause after a failed transfer. */
const BACKOFF_TICKS = 20;
/** The pause after an export for which the disk had too little free space. */
const DISK_FULL_BACKOFF_TICKS = 300;
const DISK_FULL = 'the disk has too little space to export a snapshot: free some space';
const NO_DATA = new Uint8Array(0);

interface Offer {
  readonly ticket: number;
  readonly peer: Peer;
  /** The peer id of the follower, or 0 until the core has sent the snapshot message. */
  peerId: number;
  /** The pinned state of the engine. Undefined until the export has started. */
  rows: RegionExport | undefined;
  /** The files of the current part. Undefined while they are being written. */
  files: readonly string[] | undefined;
  /** The number of files in earlier parts. */
  earlierFiles: number;
  silentTicks: number;
  open: { readonly file: number; readonly handle: FsFile } | undefined;
}

export interface SnapshotSenderHost {
  /** The oldest timestamp at which the region must stay readable. The snapshot includes the versions that such reads need. */
  gcSafePointOf(region: RegionMeta): number;
  readonly env: Pick<Env, 'fs' | 'log' | 'random'>;
  readonly db: ClusterDb;
  readonly transport: Transport;
}

export class SnapshotSender {
  readonly #host: SnapshotSenderHost;
  readonly #directory: string;
  #offer: Offer | undefined;
  /** Ticks until the next snapshot may start. */
  #backoffTicks: number;
  /** The running export. It may outlive an abandoned offer. */
  #exporting: Promise<void> | undefined;
  /** True if the export was cancelled to leave the remaining disk space to client writes. */
  #isDiskFull: boolean;

  constructor(host: SnapshotSenderHost) {
    this.#host = host;
    this.#directory = host.env.fs.join(host.db.db.workdir, OUTGOING_DIRECTORY);
    this.#offer = undefined;
    this.#backoffTicks = 0;
    this.#exporting = undefined;
    this.#isDiskFull = false;
    clearDirectory(host.env.fs, this.#directory);
  }

  /**
   * Starts a snapshot for the Raft core of a leader. Returns undefined if the store cannot send one now; the core asks again
   * later.
   */
  offer(peer: Peer): Snapshot | undefined {
    if (this.#offer !== undefined || this.#exporting !== undefined || this.#backoffTicks > 0)
      return;
    const region = peer.region;
    if (!this.#host.db.hasRoomToSpare) {
      this.#backOff(region.regionId, DISK_FULL, DISK_FULL_BACKOFF_TICKS);
      return;
    }
    const ticket = 1 + this.#host.env.random.u32();
    const offer: Offer = {
      ticket,
      peer,
      peerId: 0,
      rows: undefined,
      files: undefined,
      earlierFiles: 0,
      silentTicks: 0,
      open: undefined,
    };
    this.#offer = offer;
    this.#exporting = this.#writePart(offer);
    return new Snapshot(
      region.applied,
      region.appliedTerm,
      region.members,
      encodeTicket({ ticket, region }),
    );
  }

  /** Records the follower to which the core has sent the snapshot message. */
  sentTo(peerId: number): void {
    if (this.#offer !== undefined) this.#offer.peerId = peerId;
  }

  /**
   * True while a snapshot of this leader is in transfer. Its log must not be truncated, because the follower needs the later
   * entries.
   */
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
    if (pull.isDone) this.#end(true);
    else this.#answerPull(fromStore, pull, offer);
  }

  #answerPull(fromStore: number, pull: SnapshotPull, offer: Offer): void {
    const { files, earlierFiles, rows } = offer;
    if (files === undefined) {
      this.#answer(fromStore, pull, 'waits');
      return;
    }
    const total = earlierFiles + files.length;
    const path = files[pull.file - earlierFiles];
    const isMore = rows?.isMore === true;
    // While more parts will follow, announce one file too many, so that the follower keeps pulling.
    if (path !== undefined) {
      this.#sendChunk(fromStore, pull, offer, path, isMore ? total + 1 : total);
    } else if (pull.file < total) {
      this.#end(false);
    } else if (!isMore) {
      this.#answer(fromStore, pull, 'data', { files: total, fileBytes: 0, data: NO_DATA });
    } else {
      offer.files = undefined;
      offer.earlierFiles = total;
      offer.open?.handle.close();
      offer.open = undefined;
      this.#exporting = this.#writePart(offer);
      this.#answer(fromStore, pull, 'waits');
    }
  }

  tick(): void {
    if (this.#backoffTicks > 0) this.#backoffTicks--;
    if (this.#exporting !== undefined && !this.#isDiskFull && !this.#host.db.hasRoomToSpare) {
      this.#isDiskFull = true;
      this.#host.db.endExports();
    }
    if (this.#offer !== undefined && ++this.#offer.silentTicks > SILENT_TICKS) this.#end(false);
  }

  /** Abandons the transfer, and resolves when the export has stopped writing. Call it before the engine closes. */
  async close(): Promise<void> {
    this.#end(false);
    this.#host.db.endExports();
    await this.#exporting;
  }

  async #writePart(offer: Offer): Promise<void> {
    const region = offer.peer.region;
    const { env, db } = this.#host;
    try {
      clearDirectory(env.fs, this.#directory);
      offer.rows ??= await db.beginExport(
        region.start,
        region.end,
        this.#host.gcSafePointOf(region),
      );
      if (this.#offer !== offer) return;
      const files = await offer.rows.write(this.#directory);
      if (this.#offer === offer) offer.files = files;
    } catch (error) {
      if (this.#offer === offer) this.#end(false);
      if (this.#isDiskFull) this.#backOff(region.regionId, DISK_FULL, DISK_FULL_BACKOFF_TICKS);
      else this.#backOff(region.regionId, String(error), BACKOFF_TICKS);
    } finally {
      if (this.#offer !== offer) {
        offer.rows?.close();
        clearDirectory(env.fs, this.#directory);
      }
      this.#exporting = undefined;
      this.#isDiskFull = false;
    }
  }

  #backOff(regionId: number, reason: string, ticks: number): void {
    this.#host.env.log.write('warn', 'cannot send snapshot', { region: regionId, reason });
    this.#backoffTicks = ticks;
  }

  #sendChunk(
    fromStore: number,
    pull: SnapshotPull,
    offer: Offer,
    path: string,
    files: number,
  ): void {
    try {
      if (offer.open?.file !== pull.file) {
        offer.open?.handle.close();
        offer.open = undefined;
        offer.open = { file: pull.file, handle: this.#host.env.fs.open(path, 'read') };
      }
      const { handle } = offer.open;
      const fileBytes = handle.size();
      const length = Math.max(0, Math.min(CHUNK_BYTES, fileBytes - pull.at));
      const data = new Uint8Array(length);
      const count = length === 0 ? 0 : handle.read(data, 0, length, pull.at);
      const piece = { files, fileBytes, data: data.subarray(0, count) };
      this.#answer(fromStore, pull, 'data', piece);
    } catch (error) {
      this.#host.env.log.write('warn', 'cannot send snapshot', { reason: String(error) });
      this.#end(false);
    }
  }

  #answer(
    store: number,
    { regionId, ticket, file, at }: SnapshotPull,
    state: ChunkState,
    piece: Pick<SnapshotChunk, 'files' | 'fileBytes' | 'data'> = {
      files: 0,
      fileBytes: 0,
      data: NO_DATA,
    },
  ): void {
    const note = { regionId, ticket, state, file, at, ...piece };
    this.#host.transport.send(store, { kind: 'piece', note });
  }

  #end(isDone: boolean): void {
    const offer = this.#offer;
    if (offer === undefined) return;
    this.#offer = undefined;
    offer.open?.handle.close();
    // If an export is running, `#writePart` releases the pinned state when it ends.
    if (this.#exporting === undefined) offer.rows?.close();
    if (!isDone) this.#backoffTicks = BACKOFF_TICKS;
    if (offer.peerId !== 0) offer.peer.reportSnapshot(offer.peerId, isDone);
    if (offer.files !== undefined) clearDirectory(this.#host.env.fs, this.#directory);
  }
}
