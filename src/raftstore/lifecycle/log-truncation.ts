/**
 * Keeps the raft log of a store short: new segments, truncation, removal of old ones. Every replica truncates for itself, and only what
 * is applied and durable in the engine; what a member that is behind may still need stays, up to a stated size.
 */
import type { ClusterDb } from '../../engine/region/cluster-db.js';
import type { LogPosition } from '../../log/record-log.js';
import type { RaftLog } from '../../raft/log/raft-log.js';
import { encodeLogRow, LOG_KEY } from '../region/store-rows.js';
import { systemPut } from '../applier.js';
import type { LogShare } from './log-share.js';
import type { Peer } from '../peer.js';

export class LogKeeper {
  readonly #db: ClusterDb;
  readonly #log: RaftLog;
  readonly #share: LogShare;
  readonly #isNeeded: (peer: Peer) => boolean;
  /** A segment is being changed: nothing may be written. */
  isRotating: boolean;
  #isTidying: boolean;

  /** `isNeeded`: what the replica has of its log must stay for a while. */
  constructor(
    db: ClusterDb,
    log: RaftLog,
    share: LogShare,
    isNeeded: (peer: Peer) => boolean = () => false,
  ) {
    this.#isNeeded = isNeeded;
    this.#db = db;
    this.#log = log;
    this.#share = share;
    this.isRotating = false;
    this.#isTidying = false;
  }

  /** The engine knows from now on that the log reaches to there. @throws IoError */
  async keepPosition(position: LogPosition): Promise<void> {
    await this.#db.db.commit([systemPut(LOG_KEY, encodeLogRow(position))], 'disk');
  }

  /** Begins another segment when this one is full. Nothing may be written until it resolves. @throws IoError */
  async rotate(): Promise<void> {
    this.isRotating = true;
    try {
      await this.#log.rotate((position) => this.keepPosition(position));
    } finally {
      this.isRotating = false;
    }
  }

  get isBusy(): boolean {
    return this.isRotating || this.#isTidying;
  }

  get mustRotate(): boolean {
    return this.#log.isSegmentFull && !this.#isTidying && !this.isRotating;
  }

  /** Truncates what may go, and removes segments that nothing needs. Comes to nothing while another call is under way. @throws IoError */
  async tidy(peers: Iterable<Peer>): Promise<void> {
    if (this.#isTidying || this.isRotating) return;
    const all = [...peers];
    this.#share.refresh(all.map(({ log }) => log));
    const due = all.filter((peer) => this.#truncationOf(peer) > peer.log.offset);
    if (due.length === 0 && !this.#log.isWasteful) return;
    this.#isTidying = true;
    try {
      if (due.length > 0) await this.#truncate(due);
      if (!this.isRotating) await this.#log.free();
    } finally {
      this.#isTidying = false;
    }
  }

  async #truncate(due: readonly Peer[]): Promise<void> {
    const applied = new Map(due.map((peer) => [peer, peer.row.applied]));
    // What is applied by now is durable after it.
    await this.#db.db.sync();
    if (this.isRotating) return;
    for (const [peer, through] of applied) {
      // Another region has taken it in meanwhile.
      if (!this.#log.knows(peer.regionId)) continue;
      const index = Math.min(through, this.#truncationOf(peer));
      this.#log.truncate(peer.regionId, index);
    }
    this.#log.write();
  }

  /** The last entry that need not be kept. */
  #truncationOf(peer: Peer): number {
    return this.#isNeeded(peer) ? 0 : this.#share.truncationOf(peer.log, peer.row.keepFrom);
  }
}
