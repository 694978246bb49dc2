/**
 * The follower's side of a Raft snapshot transfer (see send.ts). The receiver pulls the SST files from the leader's
 * store piece by piece, and hands them to the installer when all have arrived. Until then the replica is unchanged.
 *
 * The receiver keeps a window of pulls in flight (pull-window.ts). Messages may be lost, so it goes back to the first
 * missing chunk when nothing arrives. A store receives one snapshot at a time, and queues the other offers.
 */

import type { Env, FsFile } from '../../../base/env.js';
import { NokvError } from '../../../base/errors.js';
import { writeWhole } from '../../../base/files/write-whole.js';
import { MIB } from '../../../base/limits.js';
import type { Message } from '../../../raft/core/index.js';
import type { SnapshotChunk } from '../../rpc/messages/peer.js';
import type { Transport } from '../../rpc/services.js';
import type { DiskSpace } from '../fitness/disk-space.js';
import type { Peer } from '../peer.js';
import type { RegionMeta } from '../region/metadata.js';
import type { SafePointFloor } from '../txn/safe-point-floor.js';
import type { SnapshotInstaller } from './install.js';
import { CHUNK_BYTES, KEEPALIVE_OFFSET, PullWindow } from './pull-window.js';
import { ScratchDirectory } from './scratch-directory.js';
import { decodeTicket } from './ticket.js';

/** An unanswered pull is repeated after this many ticks. */
const RETRY_TICKS = 10;
/** A transfer or a queued offer is abandoned when its sender has not answered for this many ticks. */
const SILENT_TICKS = 100;
/** The limit for a transfer if other offers are queued and the connection to the sender is broken. */
const IMPATIENT_TICKS = 30;
/**
 * An installation keeps its sender waiting for this many ticks per MiB. One that hangs must not block the sender's
 * other snapshots.
 */
const INSTALL_TICKS_PER_MIB = 10;

/** A snapshot that a leader has offered, and the progress of its transfer. */
interface Incoming {
  readonly peer: Peer;
  /** The id of the sending store. */
  readonly store: number;
  /** The random id that the sender gave this snapshot. Every pull and chunk carries it. */
  readonly ticket: number;
  /** The leader's region metadata at the snapshot's index. */
  readonly region: RegionMeta;
  /** The term of the leader that has offered the snapshot. */
  readonly term: number;
  /** The floor that this store must have before it installs the snapshot, or 0. */
  readonly floor: number;
  readonly paths: string[];
  /** The size of all files so far. */
  bytes: number;
  /** The byte offset of the next chunk in the current file. */
  at: number;
  /** The offset in the current file up to which chunks have been requested. */
  requested: number;
  handle: FsFile | undefined;
  /** Ticks since the last pull. */
  ticks: number;
  /** Ticks since the last progress or, for a queued offer, since the last answer to a keepalive. */
  silentTicks: number;
  isInstalling: boolean;
}

export interface SnapshotReceiverHost {
  readonly env: Pick<Env, 'fs' | 'log'>;
  readonly transport: Transport;
  /** The scratch directory for the received files, inside the workdir. */
  readonly directory: string;
  readonly installer: SnapshotInstaller;
  readonly space: DiskSpace;
  readonly floor: SafePointFloor;
}

export class SnapshotReceiver {
  readonly #host: SnapshotReceiverHost;
  readonly #directory: ScratchDirectory;
  readonly #window = new PullWindow();
  #incoming: Incoming | undefined = undefined;
  /** The queued offers in order of arrival, at most one per region. */
  #waiting: Incoming[] = [];

  constructor(host: SnapshotReceiverHost) {
    this.#host = host;
    this.#directory = new ScratchDirectory(host.env.fs, host.directory);
    this.#directory.clear();
  }

  /**
   * The index of the snapshot that this peer is receiving or waiting for, or Infinity. A repair needs the log from
   * there on.
   */
  indexFor(peer: Peer): number {
    const offer = [this.#incoming, ...this.#waiting].find((one) => one?.peer === peer);
    return offer?.region.applied ?? Number.POSITIVE_INFINITY;
  }

  get isInstalling(): boolean {
    return this.#incoming?.isInstalling === true;
  }

  /**
   * Handles a MsgSnap. The offer replaces an earlier one for the same region. A transfer from an earlier leader goes on
   * if it has delivered data, because a snapshot holds only committed state, and the new leader can usually continue
   * from its log.
   */
  receiveOffer(store: number, peer: Peer, { snapshot, term }: Message): void {
    if (snapshot === undefined) return;
    const { ticket, region, floor } = decodeTicket(snapshot.data);
    const known = [this.#incoming, ...this.#waiting];
    if (known.some((one) => one?.ticket === ticket)) return;
    const incoming: Incoming = {
      peer,
      store,
      ticket,
      region,
      term,
      floor,
      paths: [],
      bytes: 0,
      at: 0,
      requested: 0,
      handle: undefined,
      ticks: 0,
      silentTicks: 0,
      isInstalling: false,
    };
    if (peer.coversSnapshot(region)) {
      this.#pull(incoming, true);
      return;
    }
    const isOther = (one: Incoming): boolean => one.region.regionId !== region.regionId;
    this.#waiting = [...this.#waiting.filter(isOther), incoming];
    const running = this.#incoming;
    if (running !== undefined && !running.isInstalling && !isOther(running)) {
      if (running.store === store || running.paths.length === 0) this.#end();
    }
    this.#beginNext();
  }

  /** Starts the first queued offer that the installer can use. */
  #beginNext(): void {
    if (this.#incoming !== undefined) return;
    const next = this.#waiting.find(({ peer, region }) => this.#host.installer.canUse(peer, region));
    if (next === undefined) return;
    this.#waiting = this.#waiting.filter((one) => one !== next);
    next.silentTicks = 0;
    const { directory, env } = this.#host;
    this.#incoming = next;
    try {
      this.#directory.clear();
      // On a full disk this fails, and the callers are a timer and a message handler.
      env.fs.makeDirectory(directory);
    } catch (error) {
      this.#abort(error);
      return;
    }
    if (this.#directory.isClearing) void this.#pullWhenCleared(next);
    else this.#pull(next, false);
  }

  async #pullWhenCleared(incoming: Incoming): Promise<void> {
    await this.#directory.cleared();
    if (this.#incoming === incoming) this.#pull(incoming, false);
  }

  /**
   * Handles the answer to a pull. The state `gone` means that the sender has abandoned the snapshot, and `waits` that
   * it is still exporting the files. Duplicate and delayed chunks are ignored.
   */
  receiveChunk(store: number, payload: SnapshotChunk): void {
    const isMeant = (one: Incoming): boolean => one.store === store && one.ticket === payload.ticket;
    const queued = this.#waiting.find(isMeant);
    if (queued !== undefined) queued.silentTicks = payload.state === 'gone' ? SILENT_TICKS : 0;
    const incoming = this.#incoming;
    if (incoming === undefined || incoming.isInstalling || !isMeant(incoming)) return;
    if (payload.state === 'gone') {
      this.#end();
      return;
    }
    const isNext = payload.file === fileOf(incoming) && payload.at === incoming.at;
    if (payload.state === 'waits' || isNext) incoming.silentTicks = 0;
    // The pulls of the ticks keep the offer alive while old files are being deleted, but their chunks cannot be stored
    // yet.
    if (payload.state === 'waits' || !isNext || this.#directory.isClearing) return;
    try {
      this.#writeChunk(incoming, payload);
    } catch (error) {
      this.#abort(error);
    }
  }

  tick(): void {
    this.#waiting = this.#waiting.filter((one) => ++one.silentTicks <= SILENT_TICKS);
    this.#window.tick();
    this.#beginNext();
    for (const queued of this.#waiting) this.#keepAlive(queued);
    const incoming = this.#incoming;
    if (incoming === undefined) return;
    if (incoming.isInstalling) {
      this.#keepSender(incoming);
      return;
    }
    keepPeer(incoming);
    const isImpatient = this.#waiting.length > 0 && !this.#host.transport.isConnected(incoming.store);
    if (++incoming.silentTicks > (isImpatient ? IMPATIENT_TICKS : SILENT_TICKS)) this.#end();
    else if (++incoming.ticks >= RETRY_TICKS) this.#pull(incoming, false);
  }

  /**
   * Keeps an offer alive that only waits for its turn. An offer whose range is not free must expire instead: the
   * overlapping replica may need a snapshot from the same sender.
   */
  #keepAlive(queued: Incoming): void {
    keepPeer(queued);
    if (++queued.ticks < RETRY_TICKS) return;
    queued.ticks = 0;
    if (this.#host.installer.canUse(queued.peer, queued.region)) this.#send(queued, KEEPALIVE_OFFSET, false);
  }

  /**
   * Verifying a large snapshot takes longer than the sender waits for a pull. The sender would then release the log
   * that the replica needs next, and export the region again.
   */
  #keepSender(incoming: Incoming): void {
    const ticks = ++incoming.silentTicks;
    const isDue = ticks % RETRY_TICKS === 0 && ticks <= (incoming.bytes / MIB) * INSTALL_TICKS_PER_MIB;
    if (isDue) this.#send(incoming, KEEPALIVE_OFFSET, false);
  }

  /** Abandons the transfer, and resolves when no file is being deleted. */
  async close(): Promise<void> {
    this.#incoming?.handle?.close();
    this.#incoming = undefined;
    this.#waiting = [];
    await this.#directory.cleared();
  }

  /**
   * Writes a chunk, then pulls the next one or starts the installation, which verifies and syncs the files. `files` is
   * the number of files, plus one while the sender has more to export. A chunk with `file >= files` has no data and
   * only marks the end.
   */
  #writeChunk(incoming: Incoming, { files, file, fileBytes, data }: SnapshotChunk): void {
    if (file < files) {
      this.#mustHaveRoom(incoming, data.length);
      const { fs } = this.#host.env;
      if (incoming.handle === undefined) {
        const path = fs.join(this.#host.directory, `${incoming.ticket}-${file}.sst`);
        incoming.handle = fs.open(path, 'create');
        incoming.paths.push(path);
      }
      writeWhole(incoming.handle, data, 0, data.length, incoming.at);
      incoming.at += data.length;
      incoming.bytes += data.length;
      this.#window.countChunk();
      if (incoming.at >= fileBytes) {
        incoming.handle.close();
        incoming.handle = undefined;
        incoming.at = 0;
      }
    }
    if (incoming.handle === undefined && incoming.paths.length >= files) {
      void this.#install(incoming);
    } else if (incoming.handle === undefined) {
      this.#pull(incoming, false);
    } else {
      this.#fillWindow(incoming, fileBytes);
    }
  }

  #mustHaveRoom({ peer, region, bytes }: Incoming, chunkBytes: number): void {
    const { space } = this.#host;
    // The snapshot has the current configuration, and the peer has the range whose data will be replaced.
    const { confState, stores } = region;
    if (space.takesSnapshot({ ...peer.region, confState, stores }, bytes, chunkBytes)) return;
    const message = `Cannot receive the snapshot, because it would use the reserve: ${space.description}`;
    throw new NokvError('NOKV_NO_SPACE', message, { retryable: true });
  }

  /** Requests further chunks of the current file. */
  #fillWindow(incoming: Incoming, fileBytes: number): void {
    incoming.ticks = 0;
    const end = Math.min(fileBytes, incoming.at + this.#window.bytes);
    incoming.requested = Math.max(incoming.requested, incoming.at);
    for (; incoming.requested < end; incoming.requested += CHUNK_BYTES) {
      this.#send(incoming, incoming.requested, false);
    }
  }

  async #install(incoming: Incoming): Promise<void> {
    const { peer, region, floor, paths } = incoming;
    incoming.isInstalling = true;
    try {
      // Without the floor, the replica would answer reads below it with missing rows.
      if (floor > this.#host.floor.value) await this.#host.floor.raiseTo(floor);
      const outcome = await this.#host.installer.install(peer, region, paths, incoming);
      const isInstalled = outcome === 'installed';
      const { regionId, applied } = region;
      this.#host.env.log.write('info', `snapshot ${outcome}`, { region: regionId, applied });
      if (this.#incoming === incoming) this.#end();
      if (isInstalled) this.#host.space.onSnapshotInstalled();
      this.#pull(incoming, true);
      // A later leader that has offered a snapshot meanwhile now probes the replica again, and continues from its log
      // if it can.
      const later = this.#waiting.find((one) => one.peer === peer);
      if (isInstalled && later !== undefined) {
        this.#waiting = this.#waiting.filter((one) => one !== later);
        this.#pull(later, true);
      }
      this.#beginNext();
    } catch (error) {
      if (this.#incoming === incoming) this.#abort(error);
    }
  }

  #abort(error: unknown): void {
    const peer = this.#incoming?.peer;
    const reason = error instanceof Error ? error.message : String(error);
    peer?.recordSnapshotFailure(reason);
    const region = peer?.regionId;
    this.#host.env.log.write('warn', 'cannot install snapshot', { region, reason: String(error) });
    this.#end();
  }

  #end(): void {
    if (this.#incoming === undefined) return;
    this.#incoming.handle?.close();
    this.#incoming = undefined;
    this.#directory.clear();
  }

  /**
   * Requests the next chunk. With `isDone` it instead tells the sender that the snapshot is installed or not needed,
   * which the sender reports to Raft as a success. No message reports a failure: the sender times out, and the leader
   * offers a new snapshot.
   */
  #pull(incoming: Incoming, isDone: boolean): void {
    incoming.ticks = 0;
    incoming.requested = incoming.at + CHUNK_BYTES;
    this.#send(incoming, incoming.at, isDone);
  }

  #send(incoming: Incoming, at: number, isDone: boolean): void {
    const { ticket, store, region } = incoming;
    const file = fileOf(incoming);
    const payload = { regionId: region.regionId, ticket, file, at, isDone };
    this.#host.transport.send(store, { kind: 'pull', payload });
  }
}

/**
 * A store stops an uninitialized peer that hears from no leader (lifecycle/destroy.ts). The peer must outlast its
 * transfer.
 */
function keepPeer({ peer }: Incoming): void {
  if (peer.region.state !== 'live') peer.recordLeaderContact();
}

/** The index of the file that is being received, or else of the next one. */
function fileOf({ paths, handle }: Incoming): number {
  return paths.length - (handle === undefined ? 0 : 1);
}
