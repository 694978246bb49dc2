/**
 * Lets a store confirm PD's leader itself, which saves the round trip in which the leader would ask a quorum
 * (docs/internals/placement-driver.md#the-witness).
 *
 * Together with its request for timestamps, the store asks another member, the witness, for its term. The leader
 * allocates the timestamps at once, and names its own term and the peer that it counts as that witness. If the witness
 * reports the same term and peer, a quorum was still in that term after the callers had arrived. No later leader had
 * been elected by then, so none had issued a higher timestamp. This is ReadIndex with the caller counting the
 * responses, and needs no clock.
 *
 * Two invariants hold:
 *
 * - No caller joins a request after the request or the question to its witness has been sent.
 * - Only a matching report releases unconfirmed timestamps. After any other outcome, the store repeats the request
 *   without a witness, and the leader asks a quorum.
 */

import type { Clock, Timer } from '../../../base/env.js';
import { hasFeature } from '../../../base/features.js';
import { Backoff } from '../../../base/time/backoff.js';
import { WITNESSED_VOTERS_MAX } from '../../raftstore/read/witness.js';
import { NEAR_MS } from '../../raftstore/rounds.js';
import type { Request, RpcResponse } from '../../rpc/messages/calls.js';
import type { TermResult, UnconfirmedResult } from '../../rpc/messages/pd.js';
import type { PendingRequest } from '../../rpc/net/client-connection.js';
import type { PdConnection } from './pd-connection.js';
import type { PdMembers } from './pd-members.js';

/** A member that has failed as a witness is not asked for this long. The pause doubles with each further failure. */
const PAUSE_MS_MIN = 200;
const PAUSE_MS_MAX = 10_000;
/** The shortest wait for a witness after the leader's response. */
const WAIT_MS_MIN = 2;

const TERM_REQUEST: Request = {
  leftMs: 1000,
  regionId: 0,
  rangeVersion: 0,
  term: 0,
  requestId: undefined,
  call: { kind: 'term' },
};
/** Stands for a refusal or a lost connection. It matches no response of a leader, whose term is at least 1. */
const NO_TERM: TermResult = { kind: 'term', term: 0, peerId: 0 };

/** Keeps a store from asking a member that has failed as a witness, because each failure delays the callers. */
class WitnessPause {
  readonly #clock: Clock;
  readonly #backoff = new Backoff(PAUSE_MS_MIN, PAUSE_MS_MAX);
  #untilMs: number = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get isActive(): boolean {
    return this.#clock.monotonicMs() < this.#untilMs;
  }

  /** Starts a pause. The questions that were in flight at its start count as one failure. */
  recordFailure(): void {
    if (!this.isActive) this.#untilMs = this.#clock.monotonicMs() + this.#backoff.nextMs();
  }

  recordSuccess(): void {
    this.#backoff.reset();
  }
}

/** Chooses the witnesses of one store. */
export class Witnesses {
  readonly #clock: Clock;
  readonly #pauses = new WeakMap<PdConnection, WitnessPause>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Asks the nearest fit member other than `leader` for its term. Returns undefined if there is none, if the two
   * would be no quorum, or if the leader is so near that the extra request would cost more than it saves.
   * @param onSend is called when the question is sent, and must keep later callers out of the request
   */
  ask(leader: PdConnection, { connections, voters }: PdMembers, onSend: () => void): WitnessQuestion | undefined {
    if (voters > WITNESSED_VOTERS_MAX || leader.roundTripMs <= NEAR_MS || !knowsWitnesses(leader)) return undefined;
    let nearest: PdConnection | undefined;
    for (const member of connections) {
      const isFit = member.isResponsive && member.storeId !== leader.storeId && knowsWitnesses(member);
      if (!isFit || this.#pauseOf(member).isActive) continue;
      if (nearest === undefined || distanceOf(member) < distanceOf(nearest)) nearest = member;
    }
    if (nearest === undefined) return undefined;
    const question = new WitnessQuestion(this.#clock, nearest, this.#pauseOf(nearest), onSend);
    nearest.send(question);
    return question;
  }

  #pauseOf(member: PdConnection): WitnessPause {
    return this.#pauses.getOrInsertComputed(member, () => new WitnessPause(this.#clock));
  }
}

/** A member stores only a cluster version that it supports, and an older member would close the connection. */
const knowsWitnesses = ({ record }: PdConnection): boolean => hasFeature('cluster', record.version, 'timestampWitness');

/** A member whose round trip is unknown counts as the nearest, so that the first question measures it. */
const distanceOf = ({ roundTripMs }: PdConnection): number => (Number.isFinite(roundTripMs) ? roundTripMs : 0);

/** The question to the witness of one request for timestamps. */
export class WitnessQuestion implements PendingRequest {
  /** The store id of the witness. */
  readonly storeId: number;
  readonly #clock: Clock;
  readonly #member: PdConnection;
  readonly #pause: WitnessPause;
  readonly #onSend: () => void;
  readonly #askedMs: number;
  #timer: Timer | undefined = undefined;
  #report: TermResult | undefined = undefined;
  #onReport: ((report: TermResult) => void) | undefined = undefined;

  constructor(clock: Clock, member: PdConnection, pause: WitnessPause, onSend: () => void) {
    this.storeId = member.storeId;
    this.#clock = clock;
    this.#member = member;
    this.#pause = pause;
    this.#onSend = onSend;
    this.#askedMs = clock.monotonicMs();
  }

  request(): Request {
    this.#onSend();
    return TERM_REQUEST;
  }

  onResponse({ result }: RpcResponse): void {
    this.#member.recordRoundTrip(this.#askedMs);
    this.#receive(result?.kind === 'term' ? result : NO_TERM);
  }

  onConnectionLost(): void {
    this.#receive(NO_TERM);
  }

  #receive(report: TermResult): void {
    // The leader may have confirmed itself because this member is no voter. `check` is then never called.
    if (report.term === 0) this.#pause.recordFailure();
    this.#timer?.cancel();
    this.#report = report;
    this.#onReport?.(report);
  }

  /**
   * Compares the leader's response with the report of the witness. Calls `onConfirmed` if they match, and `onDoubt` if
   * they differ or the witness takes twice as long as the leader. A late report can still call `onConfirmed` after
   * `onDoubt`, because the proof does not depend on time.
   */
  check(claim: UnconfirmedResult, onConfirmed: () => void, onDoubt: () => void): void {
    let isDecided = false;
    const doubt = (): void => {
      if (isDecided) return;
      isDecided = true;
      this.#pause.recordFailure();
      onDoubt();
    };
    this.#onReport = (report) => {
      // The terms of a PD that was rebuilt from empty disks start over, but its peer ids are new.
      const isMatch = report.term === claim.term && report.peerId === claim.witnessPeerId;
      if (!isMatch) return doubt();
      if (!isDecided) this.#pause.recordSuccess();
      isDecided = true;
      onConfirmed();
    };
    if (this.#report !== undefined) return this.#onReport(this.#report);
    const waitMs = Math.max(WAIT_MS_MIN, this.#clock.monotonicMs() - this.#askedMs);
    // After a pause of the process, timers fire before pending input is read, and that input may hold the report.
    this.#timer = this.#clock.setTimer(waitMs, () => void this.#clock.nextTurn().then(doubt));
  }
}
