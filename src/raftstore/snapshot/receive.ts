/**
 * The follower's side of a Raft snapshot transfer (see send.ts). The receiver pulls the SST files from the leader's store piece
 * by piece, and hands them to the installer when all have arrived. Until then the replica is unchanged.
 *
 * Messages may be lost, so the receiver repeats a pull that gets no answer. A store receives one snapshot at a time. Offers for
 * other regions are queued, and expire at about the time when their leaders abandon them.
 */
import type { Env, FsFile } from '../../base/env.js';
import { writeWhole } from '../../log/write-whole.js';
import type { Transport } from '../../rpc/services.js';
import type { SnapshotChunk } from '../../rpc/messages/peer.js';
import type { Message } from '../../raft/core/index.js';
import { clearDirectory } from './clear-directory.js';
import type { SnapshotInstaller } from './install.js';
import { decodeTicket } from './ticket.js';
import type { Peer } from '../peer.js';
import type { RegionMeta } from '../region/metadata.js';

/** An unanswered pull is repeated after this many ticks. */
const RETRY_TICKS = 10;
/** A transfer without progress is abandoned after this many ticks, or after IMPATIENT_TICKS if other offers are queued. */
const SILENT_TICKS = 100;
const IMPATIENT_TICKS = 30;

/** A snapshot that a leader has offered, and the progress of its transfer. */
interface Incoming {
  readonly peer: Peer;
  /** The id of the sending store. */
  readonly store: number;
  /** The random id that the sender gave this snapshot. Every pull and chunk carries it. */
  readonly ticket: number;
  /** The leader's region metadata at the snapshot's index. */
  readonly region: RegionMeta;
  readonly paths: string[];
  /** The byte offset of the next chunk in the current file. */
  at: number;
  handle: FsFile | undefined;
  /** Ticks since the last pull. */
  ticks: number;
  /** Ticks since the last progress or, for a queued offer, since its arrival. */
  silentTicks: number;
  isInstalling: boolean;
}

export interface SnapshotReceiverHost {
  readonly env: Pick<Env, 'fs' | 'log'>;
  readonly transport: Transport;
  /** The scratch directory for the received files, inside the workdir. */
  readonly directory: string;
  readonly installer: SnapshotInstaller;
}

export class SnapshotReceiver {
  readonly #host: SnapshotReceiverHost;
  #incoming: Incoming | undefined;
  /** The queued offers in order of arrival, at most one per region. */
  #waiting: Incoming[];

  constructor(host: SnapshotReceiverHost) {
    this.#host = host;
    this.#incoming = undefined;
    this.#waiting = [];
    clearDirectory(host.env.fs, host.directory);
  }

  get isInstalling(): boolean {
    return this.#incoming?.isInstalling === true;
  }

  /** Handles a MsgSnap. The offer replaces an earlier one for the same region. */
  receiveOffer(store: number, peer: Peer, { snapshot }: Message): void {
    if (snapshot === undefined) return;
    const { ticket, region } = decodeTicket(snapshot.data);
    const known = [this.#incoming, ...this.#waiting];
    if (known.some((one) => one?.ticket === ticket)) return;
    const incoming: Incoming = {
      peer,
      store,
      ticket,
      region,
      paths: [],
      at: 0,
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
    if (!this.isInstalling && this.#incoming?.region.regionId === region.regionId) this.#end();
    this.#beginNext();
  }

  /** Starts the first queued offer whose range overlaps neither another region on this store nor data that is being deleted. */
  #beginNext(): void {
    if (this.#incoming !== undefined) return;
    const next = this.#waiting.find(({ region }) => this.#host.installer.isRangeFree(region));
    if (next === undefined) return;
    this.#waiting = this.#waiting.filter((one) => one !== next);
    next.silentTicks = 0;
    const { directory, env } = this.#host;
    clearDirectory(env.fs, directory);
    env.fs.makeDirectory(directory);
    this.#incoming = next;
    this.#pull(next, false);
  }

  /**
   * Handles the answer to a pull. The state `gone` means that the sender has abandoned the snapshot, and `waits` that it is still
   * exporting the files. Duplicate and delayed chunks are ignored.
   */
  receiveChunk(store: number, note: SnapshotChunk): void {
    const incoming = this.#incoming;
    if (incoming === undefined || incoming.isInstalling) return;
    if (store !== incoming.store || note.ticket !== incoming.ticket) return;
    if (note.state === 'gone') {
      this.#end();
      return;
    }
    const isNext = note.file === fileOf(incoming) && note.at === incoming.at;
    if (note.state === 'waits' || isNext) incoming.silentTicks = 0;
    if (note.state === 'waits' || !isNext) return;
    try {
      this.#writeChunk(incoming, note);
    } catch (error) {
      this.#abort(error);
    }
  }

  tick(): void {
    this.#waiting = this.#waiting.filter((one) => ++one.silentTicks <= SILENT_TICKS);
    this.#beginNext();
    const incoming = this.#incoming;
    if (incoming === undefined || incoming.isInstalling) return;
    const silentTicks = this.#waiting.length > 0 ? IMPATIENT_TICKS : SILENT_TICKS;
    if (++incoming.silentTicks > silentTicks) this.#end();
    else if (++incoming.ticks >= RETRY_TICKS) this.#pull(incoming, false);
  }

  close(): void {
    this.#incoming?.handle?.close();
    this.#incoming = undefined;
    this.#waiting = [];
  }

  /**
   * Writes a chunk, then pulls the next one or starts the installation, which verifies and syncs the files. `files` is the number
   * of files, plus one while the sender has more to export. A chunk with `file >= files` has no data and only marks the end.
   */
  #writeChunk(incoming: Incoming, { files, file, fileBytes, data }: SnapshotChunk): void {
    if (file < files) {
      const { fs } = this.#host.env;
      if (incoming.handle === undefined) {
        const path = fs.join(this.#host.directory, `${incoming.ticket}-${file}.sst`);
        incoming.handle = fs.open(path, 'create');
        incoming.paths.push(path);
      }
      writeWhole(incoming.handle, data, 0, data.length, incoming.at);
      incoming.at += data.length;
      if (incoming.at >= fileBytes) {
        incoming.handle.close();
        incoming.handle = undefined;
        incoming.at = 0;
      }
    }
    if (incoming.handle === undefined && incoming.paths.length >= files) {
      void this.#install(incoming);
    } else this.#pull(incoming, false);
  }

  async #install(incoming: Incoming): Promise<void> {
    const { peer, region, paths } = incoming;
    incoming.isInstalling = true;
    try {
      const isInstalled = await this.#host.installer.install(peer, region, paths);
      const { regionId, applied } = region;
      const event = isInstalled ? 'snapshot installed' : 'snapshot no longer needed';
      this.#host.env.log.write('info', event, { region: regionId, applied });
      if (this.#incoming === incoming) this.#end();
      this.#pull(incoming, true);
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
    clearDirectory(this.#host.env.fs, this.#host.directory);
  }

  /**
   * Requests the next chunk. With `isDone` it instead tells the sender that the snapshot is installed or not needed, which the
   * sender reports to Raft as a success. No message reports a failure: the sender times out, and the leader offers a new
   * snapshot.
   */
  #pull(incoming: Incoming, isDone: boolean): void {
    incoming.ticks = 0;
    const { ticket, at, store, region } = incoming;
    const file = fileOf(incoming);
    const note = { regionId: region.regionId, ticket, file, at, isDone };
    this.#host.transport.send(store, { kind: 'pull', note });
  }
}

/** The index of the file that is being received, or else of the next one. */
function fileOf({ paths, handle }: Incoming): number {
  return paths.length - (handle === undefined ? 0 : 1);
}
