/**
 * Whole copies of regions for members that need entries which the log has no more. The rows as of one moment are written to tables, which
 * the other store pulls in pieces; when it has installed them, the leader goes on with the entries behind. One copy at a time, and of that
 * one part: the next is written when the tables of the last one are gone.
 */
import type { Env, FsFile } from '../../base/env.js';
import { KIB } from '../../base/limits.js';
import type { ClusterDb } from '../../engine/region/cluster-db.js';
import { OUTGOING_DIRECTORY } from '../../engine/files/file-names.js';
import type { RegionExport } from '../../engine/region/region-export.js';
import type { Transport } from '../../rpc/services.js';
import type { PieceNote, PieceState, PullNote } from '../../rpc/messages/peer.js';
import { Snapshot } from '../../raft/core/index.js';
import { encodeTicket } from './ticket.js';
import { clearDirectory } from './clear-directory.js';
import type { RegionRow } from '../region/metadata.js';
import type { Peer } from '../peer.js';

const PIECE_BYTES = 256 * KIB;
/** Nobody has asked for so long: the other store is gone. */
const SILENT_TICKS = 100;
/** After a copy that came to nothing. */
const REST_TICKS = 20;
/** After one that this disk had no room for. */
const FULL_REST_TICKS = 300;
const NO_ROOM = 'the disk has no room for a part of a copy: free some space';
const NO_DATA = new Uint8Array(0);

interface Offer {
  readonly ticket: number;
  readonly peer: Peer;
  /** Of the member that needs it; 0: the message has not gone yet. */
  peerId: number;
  /** undefined until the moment is held. */
  rows: RegionExport | undefined;
  /** Of the present part; undefined while they are being written. */
  files: readonly string[] | undefined;
  /** How many there were before them. */
  earlier: number;
  silentTicks: number;
  open: { readonly file: number; readonly handle: FsFile } | undefined;
}

export interface CopyHost {
  /** From which version on a region keeps what was overwritten. */
  historyOf(row: RegionRow): number;
  readonly env: Pick<Env, 'fs' | 'log' | 'random'>;
  readonly db: ClusterDb;
  readonly transport: Transport;
}

export class CopySender {
  readonly #host: CopyHost;
  readonly #directory: string;
  #offer: Offer | undefined;
  /** No new copy before so many ticks have passed. */
  #restTicks: number;
  /** The export, also of an offer that was given up. */
  #exporting: Promise<void> | undefined;
  /** The export was ended: clients need the rest of the disk. */
  #isFull: boolean;

  constructor(host: CopyHost) {
    this.#host = host;
    this.#directory = host.env.fs.join(host.db.db.workdir, OUTGOING_DIRECTORY);
    this.#offer = undefined;
    this.#restTicks = 0;
    this.#exporting = undefined;
    this.#isFull = false;
    clearDirectory(host.env.fs, this.#directory);
  }

  /** Asked by the core of a leader. undefined: not now. */
  offer(peer: Peer): Snapshot | undefined {
    if (this.#offer !== undefined || this.#exporting !== undefined || this.#restTicks > 0) return;
    const { row } = peer;
    if (!this.#host.db.hasRoomToSpare) {
      this.#rest(row.regionId, NO_ROOM, FULL_REST_TICKS);
      return;
    }
    const ticket = 1 + this.#host.env.random.u32();
    const offer: Offer = {
      ticket,
      peer,
      peerId: 0,
      rows: undefined,
      files: undefined,
      earlier: 0,
      silentTicks: 0,
      open: undefined,
    };
    this.#offer = offer;
    this.#exporting = this.#writePart(offer);
    return new Snapshot(row.applied, row.appliedTerm, row.members, encodeTicket({ ticket, row }));
  }

  /** The offer has gone to this member. */
  sentTo(peerId: number): void {
    if (this.#offer !== undefined) this.#offer.peerId = peerId;
  }

  /** The entries behind a copy that is under way are needed soon. */
  isCopying(peer: Peer): boolean {
    return this.#offer?.peer === peer;
  }

  pull(fromStore: number, note: PullNote): void {
    const offer = this.#offer;
    if (offer?.ticket !== note.ticket) {
      if (!note.isDone) this.#answer(fromStore, note, 'gone');
      return;
    }
    offer.silentTicks = 0;
    if (note.isDone) this.#end(true);
    else this.#answerPull(fromStore, note, offer);
  }

  #answerPull(fromStore: number, note: PullNote, offer: Offer): void {
    const { files, earlier, rows } = offer;
    if (files === undefined) {
      this.#answer(fromStore, note, 'waits');
      return;
    }
    const total = earlier + files.length;
    const path = files[note.file - earlier];
    const isMore = rows?.isMore === true;
    // Who does not know how many there will be asks for another one.
    if (path !== undefined) {
      this.#answerPiece(fromStore, note, offer, path, isMore ? total + 1 : total);
    } else if (note.file < total) {
      this.#end(false);
    } else if (!isMore) {
      this.#answer(fromStore, note, 'data', { files: total, fileBytes: 0, data: NO_DATA });
    } else {
      offer.files = undefined;
      offer.earlier = total;
      offer.open?.handle.close();
      offer.open = undefined;
      this.#exporting = this.#writePart(offer);
      this.#answer(fromStore, note, 'waits');
    }
  }

  tick(): void {
    if (this.#restTicks > 0) this.#restTicks--;
    if (this.#exporting !== undefined && !this.#isFull && !this.#host.db.hasRoomToSpare) {
      this.#isFull = true;
      this.#host.db.endExports();
    }
    if (this.#offer !== undefined && ++this.#offer.silentTicks > SILENT_TICKS) this.#end(false);
  }

  /** Before the database closes: resolves when nothing is written any more. */
  async close(): Promise<void> {
    this.#end(false);
    this.#host.db.endExports();
    await this.#exporting;
  }

  async #writePart(offer: Offer): Promise<void> {
    const { row } = offer.peer;
    const { env, db } = this.#host;
    try {
      clearDirectory(env.fs, this.#directory);
      offer.rows ??= await db.beginExport(row.start, row.end, this.#host.historyOf(row));
      if (this.#offer !== offer) return;
      const files = await offer.rows.write(this.#directory);
      if (this.#offer === offer) offer.files = files;
    } catch (error) {
      if (this.#offer === offer) this.#end(false);
      if (this.#isFull) this.#rest(row.regionId, NO_ROOM, FULL_REST_TICKS);
      else this.#rest(row.regionId, String(error), REST_TICKS);
    } finally {
      if (this.#offer !== offer) {
        offer.rows?.close();
        clearDirectory(env.fs, this.#directory);
      }
      this.#exporting = undefined;
      this.#isFull = false;
    }
  }

  #rest(region: number, reason: string, ticks: number): void {
    this.#host.env.log.write('warn', 'no copy of a region', { region, reason });
    this.#restTicks = ticks;
  }

  #answerPiece(fromStore: number, note: PullNote, offer: Offer, path: string, files: number): void {
    try {
      if (offer.open?.file !== note.file) {
        offer.open?.handle.close();
        offer.open = undefined;
        offer.open = { file: note.file, handle: this.#host.env.fs.open(path, 'read') };
      }
      const { handle } = offer.open;
      const fileBytes = handle.size();
      const length = Math.max(0, Math.min(PIECE_BYTES, fileBytes - note.at));
      const data = new Uint8Array(length);
      const count = length === 0 ? 0 : handle.read(data, 0, length, note.at);
      const piece = { files, fileBytes, data: data.subarray(0, count) };
      this.#answer(fromStore, note, 'data', piece);
    } catch (error) {
      this.#host.env.log.write('warn', 'no copy of a region', { reason: String(error) });
      this.#end(false);
    }
  }

  #answer(
    store: number,
    { regionId, ticket, file, at }: PullNote,
    state: PieceState,
    piece: Pick<PieceNote, 'files' | 'fileBytes' | 'data'> = {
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
    // A part that is being written is let go of behind it.
    if (this.#exporting === undefined) offer.rows?.close();
    if (!isDone) this.#restTicks = REST_TICKS;
    if (offer.peerId !== 0) offer.peer.reportCopy(offer.peerId, isDone);
    if (offer.files !== undefined) clearDirectory(this.#host.env.fs, this.#directory);
  }
}
