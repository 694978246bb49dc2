/**
 * The event loop of a store.
 *
 * Client requests (request-router.ts), peer messages (peer-messages.ts) and ticks (store.ts) only queue work on a peer and mark the peer
 * as due. The store then runs a turn, which batches everything that has arrived since the previous turn:
 *
 * 1. Each due peer proposes its queued writes, and issues one ReadIndex for all its queued reads.
 * 2. The store takes each peer's Ready. It sends the Raft messages, and collects the log entries of all peers in one log record.
 * 3. The store writes that record and starts a sync (lifecycle/log-syncer.ts).
 * 4. The applier writes the committed entries of all peers to the engine as one batch (applier.ts), concurrently with later turns.
 *
 * A peer acknowledges a vote or an entry only after its record is synced, and applies an entry only when it is durable in the local log.
 */
import type { Env } from '../base/env.js';
import type { Transport } from '../rpc/services.js';
import {
  HardState,
  isLocalTarget,
  LOCAL_APPEND_THREAD,
  type Message,
  MSG_SNAP,
} from '../raft/core/index.js';
import type { RaftLog } from '../raft/log/raft-log.js';
import type { Applier } from './applier.js';
import type { WriteStall } from './fitness/write-stall.js';
import type { LogSyncer } from './lifecycle/log-syncer.js';
import type { LogTruncator } from './lifecycle/log-truncation.js';
import type { Peer } from './peer.js';
import type { Regions } from './regions.js';
import type { Reply } from './responses.js';
import type { SnapshotInstaller } from './snapshot/install.js';
import type { SnapshotSender } from './snapshot/send.js';

export interface TurnsHost {
  readonly env: Pick<Env, 'clock'>;
  readonly log: RaftLog;
  readonly transport: Transport;
  readonly regions: Regions;
  readonly syncer: LogSyncer;
  readonly applier: Applier;
  readonly truncator: LogTruncator;
  readonly stall: WriteStall;
  readonly sender: SnapshotSender;
  readonly installer: SnapshotInstaller;
}

/** The state of the store, which its components consult and may end. */
export interface StoreState {
  readonly counters: { turns: number; records: number };
  isClosed(): boolean;
  /** True until the store is closed or has failed. */
  isRunning(): boolean;
  /** The reply to every request once the store has stopped. Undefined while it runs. */
  stoppedReply(): Reply | undefined;
  /** Stops the store until its next start. */
  fail(error: unknown): void;
}

/** Handling a Ready can produce the next one. This limit per peer and turn keeps one peer from starving the others. */
const READYS_MAX = 8;

export class Turns {
  readonly #host: TurnsHost;
  readonly #state: StoreState;
  /** The peers that the next turn processes. */
  #due = new Set<Peer>();
  #isTurnScheduled = false;

  /** The fields of `host` are read only when they are needed, so the caller may still be constructing them. */
  constructor(host: TurnsHost, state: StoreState) {
    this.#host = host;
    this.#state = state;
  }

  /** Includes the peer in the next turn. The caller must also call `wake`. */
  markDue(peer: Peer): void {
    this.#due.add(peer);
  }

  wakeFor(peer: Peer): void {
    this.#due.add(peer);
    this.wake();
  }

  /** Schedules a turn for the next iteration of the event loop, unless one is scheduled already. */
  wake(): void {
    if (this.#isTurnScheduled || this.#state.isClosed()) return;
    this.#isTurnScheduled = true;
    void this.#host.env.clock.nextTurn().then(() => {
      this.#isTurnScheduled = false;
      this.#turn();
    });
  }

  #turn(): void {
    if (!this.#state.isRunning() || this.#host.truncator.isRotating) return;
    this.#state.counters.turns++;
    const due = this.#due;
    this.#due = new Set();
    try {
      for (const peer of due) this.#turnOf(peer);
      if (this.#host.log.hasRecord) this.#state.counters.records++;
      this.#host.stall.writeRecord(this.#host.log);
    } catch (error) {
      this.#state.fail(error);
      return;
    }
    this.#host.syncer.sync();
    this.#host.applier.kick();
    if (this.#host.truncator.mustRotate) this.wakeAfter(this.#host.truncator.rotate());
  }

  #turnOf(peer: Peer): void {
    if (!this.#isActive(peer)) return;
    peer.requests.propose();
    const { node } = peer;
    if (peer.problem !== '') return;
    for (let i = 0; node.hasReady(); i++) {
      if (i === READYS_MAX) {
        this.#due.add(peer);
        this.wake();
        return;
      }
      const ready = peer.takeReady();
      // No client waits for a follower's apply. While entries keep arriving, it applies them in fewer and larger batches.
      const mayWait = !peer.isLeader && ready.entries.length > 0;
      for (const message of ready.messages) this.#dispatch(peer, message, mayWait);
      if (ready.readStates.length > 0) peer.requests.onReadStates(ready.readStates);
    }
  }

  /** False if the peer has been destroyed or replaced, or is paused. */
  #isActive(peer: Peer): boolean {
    return !this.isPaused(peer) && this.#host.regions.isCurrent(peer);
  }

  /** A paused peer gets no ticks, messages or turns. */
  isPaused(peer: Peer): boolean {
    return this.#host.installer.isInstallingFor(peer) || this.#host.regions.isFrozen(peer);
  }

  /** Resolves when the applier has no more entries of the peer, or the store has closed. */
  async drained(peer: Peer): Promise<void> {
    this.#host.applier.drain(peer);
    while (this.#host.applier.hasWorkFor(peer) && !this.#state.isClosed())
      await this.#host.env.clock.nextTurn();
  }

  #dispatch(peer: Peer, message: Message, mayApplyLater: boolean): void {
    if (message.to === LOCAL_APPEND_THREAD) this.#append(peer, message);
    else if (isLocalTarget(message.to)) this.#host.applier.add(peer, message, mayApplyLater);
    else this.send(peer, message);
  }

  send(peer: Peer, message: Message): void {
    const { regionId, rangeVersion, memberVersion } = peer.region;
    const storeId = peer.storeOf(message.to);
    if (storeId === 0) return;
    if (message.type === MSG_SNAP) this.#host.sender.sentTo(peer, message.to);
    const envelope = { regionId, rangeVersion, memberVersion, message };
    this.#host.transport.send(storeId, { kind: 'raft', envelope });
  }

  /** Adds entries and hard state to the log record of this turn. The responses wait until that record is synced. */
  #append(peer: Peer, message: Message): void {
    const { log } = peer;
    const { entries, term, vote, commit, responses } = message;
    const hardState = term + vote + commit === 0 ? undefined : new HardState(term, vote, commit);
    const isVoteNew =
      hardState !== undefined && (term !== log.hardState.term || vote !== log.hardState.vote);
    if (entries.length > 0 || hardState !== undefined) {
      this.#host.log.append(peer.regionId, entries, hardState);
      peer.requests.onAppended(entries);
    }
    this.#host.syncer.expect(peer, responses, entries.length > 0 || isVoteNew);
  }

  /** Delivers the messages that have waited for a sync or an apply. */
  respond(peer: Peer, responses: readonly Message[]): void {
    if (!this.#isActive(peer)) return;
    this.#due.add(peer);
    for (const message of responses) {
      if (message.to === peer.region.peerId) peer.step(message);
      else this.send(peer, message);
    }
  }

  /** Runs a turn when upkeep of the Raft log has ended, because turns pause during a rotation. */
  wakeAfter(work: Promise<void>): void {
    work.then(
      () => {
        this.wake();
      },
      (error: unknown) => {
        this.#host.stall.onUpkeepError(error);
        this.wake();
      },
    );
  }
}
