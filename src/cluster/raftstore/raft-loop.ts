/**
 * The Raft loop of a store. The released counter `turns` counts its iterations.
 *
 * Client requests (request-router.ts), peer messages (peer-messages.ts) and ticks (store.ts) only queue work on a peer
 * and mark the peer as due. The store then runs an iteration, which batches everything that has arrived since the
 * previous iteration:
 *
 * 1. Each due peer proposes its queued writes (rounds.ts), and issues one ReadIndex for all its queued reads.
 * 2. The store takes each peer's Ready. It sends the Raft messages, and collects the log entries of all peers in one
 *    log record. A leader may send appends before its own sync (`asyncStorageWrites`); only acknowledgements wait.
 * 3. The store writes that record and starts a sync (lifecycle/log-syncer.ts). While the log rotates, the record waits
 *    and grows.
 * 4. The applier writes the committed entries of all peers to the engine as one batch (applier.ts), concurrently with
 *    later iterations.
 *
 * A leader answers plain writes when they are committed. It defers their apply while further rounds follow and no
 * request needs the rows.
 *
 * A peer acknowledges a vote or an entry only after its record is synced, and applies an entry only when it is durable
 * in the local log.
 *
 * While the log rotates, a leader therefore delays its appends. Otherwise its followers would commit entries that the
 * leader cannot apply yet, and every read would wait for them. To Raft this is a slow network. The delay ends if the
 * rotation hangs, because a follower must catch up before it can take over.
 */

import { assert, checksInvariants } from '../../base/assert.js';
import type { Env } from '../../base/env.js';
import {
  HardState,
  isLocalTarget,
  LOCAL_APPEND_THREAD,
  type Message,
  MSG_APP,
  MSG_APP_RESP,
  MSG_HEARTBEAT_RESP,
  MSG_SNAP,
  MSG_VOTE_RESP,
} from '../../raft/core/index.js';
import type { RaftLogStore } from '../../raft/log/raft-log-store.js';
import type { PeerMessage } from '../rpc/messages/peer.js';
import type { Transport } from '../rpc/services.js';
import type { Applier } from './applier.js';
import type { WriteStall } from './fitness/write-stall.js';
import type { LogSyncer } from './lifecycle/log-syncer.js';
import type { LogTruncator } from './lifecycle/log-truncation.js';
import type { Peer } from './peer.js';
import type { Regions } from './regions.js';
import type { Reply } from './responses.js';
import { Rounds } from './rounds.js';
import type { SnapshotInstaller } from './snapshot/install.js';
import type { SnapshotSender } from './snapshot/send.js';

export interface RaftLoopHost {
  readonly env: Pick<Env, 'clock' | 'simulation'>;
  readonly log: RaftLogStore;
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
  /** True from the start of the store until it is closed or has failed. */
  isRunning(): boolean;
  /** The reply to every request once the store has stopped. Undefined while it runs. */
  stoppedReply(): Reply | undefined;
  /** Stops the store until its next start. */
  fail(error: unknown): void;
}

/**
 * Handling a Ready can produce the next one. This limit per peer and iteration keeps one peer from starving the others.
 */
const READYS_MAX = 8;

/**
 * True for a follower's response to a ReadIndex request. An apply in the same iteration would delay it, and with it the
 * read.
 */
const confirmsRead = ({ type, context }: Message): boolean => type === MSG_HEARTBEAT_RESP && context.length > 0;

export class RaftLoop {
  readonly #host: RaftLoopHost;
  readonly #state: StoreState;
  /** The peers that the next iteration processes. */
  #due = new Set<Peer>();
  #isScheduled = false;
  readonly #rounds: Rounds;
  /**
   * The number of the last iteration that has answered writes before their apply, or 0 if that apply has been started.
   */
  #answeredInIteration = 0;
  /** True if a peer of this iteration needs its answered entries applied. */
  #needsApply = false;
  /**
   * The appends that wait for the end of a rotation, with their store ids, in the order in which each leader has sent
   * them.
   */
  readonly #delayed = new Map<Peer, [number, PeerMessage][]>();

  /** The fields of `host` are read only when they are needed, so the caller may still be constructing them. */
  constructor(host: RaftLoopHost, state: StoreState) {
    this.#host = host;
    this.#state = state;
    this.#rounds = new Rounds(host, () => this.wake());
  }

  /** Includes the peer in the next iteration. The caller must also call `wake`. */
  markDue(peer: Peer): void {
    this.#due.add(peer);
  }

  wakeFor(peer: Peer): void {
    this.#due.add(peer);
    this.wake();
  }

  /** Schedules an iteration for the next turn of the event loop, unless one is scheduled already. */
  wake(): void {
    if (this.#isScheduled || this.#state.isClosed()) return;
    this.#isScheduled = true;
    void this.#host.env.clock.nextTurn().then(() => {
      this.#isScheduled = false;
      this.#iterate();
    });
  }

  #iterate(): void {
    if (!this.#state.isRunning()) return;
    this.#state.counters.turns++;
    const due = this.#due;
    this.#due = new Set();
    try {
      if (this.#delayed.size > 0 && !this.#delaysAppends) this.#sendDelayed();
      this.#rounds.beginIteration(due);
      for (const peer of due) this.#process(peer);
      this.#rounds.endIteration();
      const { log, stall } = this.#host;
      if (log.hasRecord && !log.isRotating) this.#state.counters.records++;
      stall.writeRecord(log);
    } catch (error) {
      this.#state.fail(error);
      return;
    }
    this.#host.syncer.sync();
    this.#startApply();
    if (this.#host.truncator.mustRotate) this.wakeAfter(this.#host.truncator.rotate());
  }

  #startApply(): void {
    const { applier, env } = this.#host;
    const mayDefer = this.#rounds.isInFlight || env.simulation?.knob('defersWhenIdle', 0) === 1;
    const isIdle = this.#answeredInIteration > 0 && !mayDefer;
    if (this.#needsApply || (isIdle && this.#answeredInIteration < this.#state.counters.turns)) {
      [this.#needsApply, this.#answeredInIteration] = [false, 0];
      applier.flush();
      return;
    }
    // The responses are written at the end of the next iteration of the event loop, and need not wait for the apply.
    if (isIdle) void env.clock.nextTurn().then(() => this.wake());
    else if (this.#answeredInIteration > 0) env.simulation?.reach('apply of an answered write is deferred');
    applier.kick();
  }

  #process(peer: Peer): void {
    if (!this.#isActive(peer)) return;
    this.#rounds.propose(peer);
    const { node } = peer;
    if (peer.problem !== '') return;
    for (let i = 0; node.hasReady(); i++) {
      if (i === READYS_MAX) {
        this.#due.add(peer);
        this.wake();
        return;
      }
      const ready = peer.takeReady();
      // No client waits for a follower's apply. While entries or reads keep arriving, it applies them in fewer and
      // larger batches.
      const mayWait = !peer.isLeader && (ready.entries.length > 0 || ready.messages.some(confirmsRead));
      for (const message of ready.messages) this.#dispatch(peer, message, mayWait);
      if (ready.readStates.length > 0) peer.requests.onReadStates(ready.readStates);
    }
    this.#needsApply ||= peer.requests.needsApply;
  }

  /** False if the peer has been destroyed or replaced, or is paused. */
  #isActive(peer: Peer): boolean {
    return !this.isPaused(peer) && this.#host.regions.isCurrent(peer);
  }

  /** A paused peer gets no ticks, messages or iterations. */
  isPaused(peer: Peer): boolean {
    return this.#host.installer.isInstallingFor(peer) || this.#host.regions.isFrozen(peer);
  }

  /** Resolves when the applier has no more entries of the peer, or the store has closed. */
  async drained(peer: Peer): Promise<void> {
    this.#host.applier.drain(peer);
    while (this.#host.applier.hasWorkFor(peer) && !this.#state.isClosed()) await this.#host.env.clock.nextTurn();
  }

  #dispatch(peer: Peer, message: Message, mayApplyLater: boolean): void {
    if (checksInvariants(this.#host.env)) {
      const isAcknowledgement = message.type === MSG_APP_RESP || message.type === MSG_VOTE_RESP;
      assert(!isAcknowledgement, 'raft loop: an acknowledgement waits for the sync of its record');
    }
    if (message.to === LOCAL_APPEND_THREAD) this.#append(peer, message);
    else if (isLocalTarget(message.to)) this.#apply(peer, message, mayApplyLater);
    else this.send(peer, message);
  }

  /**
   * While the applier is busy, writes are answered only after their apply, so that a slow engine slows its writers
   * down.
   */
  #apply(peer: Peer, message: Message, mayWait: boolean): void {
    const { applier } = this.#host;
    peer.requests.onProgress('committedMs', message.entries.at(-1)?.index ?? 0);
    const isAnswered = !applier.isRunning && peer.requests.onCommitted(message.entries);
    if (isAnswered) this.#answeredInIteration = this.#state.counters.turns;
    applier.add(peer, message, mayWait || isAnswered);
  }

  send(peer: Peer, message: Message): void {
    const { regionId, epochVersion, confVersion } = peer.region;
    const storeId = peer.storeOf(message.to);
    if (storeId === 0) return;
    if (message.type === MSG_SNAP) this.#host.sender.sentTo(peer, message.to);
    const envelope = { regionId, epochVersion, confVersion, message };
    const payload: PeerMessage = { kind: 'raft', envelope };
    // An empty append must not overtake a delayed one, or the follower would reject it.
    const isDelayed = message.type === MSG_APP && this.#delayed.has(peer);
    if (isDelayed) {
      this.#delayed.get(peer)?.push([storeId, payload]);
    } else if (message.type === MSG_APP && message.entries.length > 0 && this.#delaysAppends) {
      this.#delayed.set(peer, [[storeId, payload]]);
    } else {
      this.#host.transport.send(storeId, payload);
    }
  }

  get #delaysAppends(): boolean {
    return this.#host.log.isRotating && !this.#host.stall.isLogFailing;
  }

  #sendDelayed(): void {
    for (const notes of this.#delayed.values()) {
      for (const [storeId, payload] of notes) this.#host.transport.send(storeId, payload);
    }
    this.#delayed.clear();
  }

  /**
   * Adds entries and hard state to the log record of this iteration. The responses wait until that record is synced.
   */
  #append(peer: Peer, message: Message): void {
    const { log } = peer;
    const { entries, term, vote, commit, responses } = message;
    const hardState = term + vote + commit === 0 ? undefined : new HardState(term, vote, commit);
    const isVoteNew = hardState !== undefined && (term !== log.hardState.term || vote !== log.hardState.vote);
    const needsSync = entries.length > 0 || isVoteNew;
    if (needsSync) {
      this.#host.log.append(peer.regionId, entries, hardState);
      peer.requests.onAppended(entries);
    } else if (hardState !== undefined) {
      // A commit index needs no record of its own, because a restart raises it to the applied index (regions.ts).
      log.hardState = hardState;
    }
    this.#host.syncer.expect(peer, responses, needsSync);
  }

  /** Delivers the messages that have waited for a sync or an apply. */
  respond(peer: Peer, responses: readonly Message[]): void {
    if (!this.#isActive(peer)) return;
    this.#due.add(peer);
    for (const message of responses) {
      // A leader acknowledges its own entries when they are durable.
      if (message.type === MSG_APP_RESP) peer.requests.onProgress('durableMs', message.index);
      if (message.to === peer.region.peerId) peer.step(message);
      else this.send(peer, message);
    }
  }

  /** Runs an iteration when upkeep of the Raft log has ended, because a rotation may have held a record back. */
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
