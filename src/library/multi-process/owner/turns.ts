/**
 * The reservations of all members. A transaction that has had a conflict waits in the lines of the keys that it writes
 * (engine/concurrency/wait-lines.ts). During its turn, no other write changes what it has read or written, so its retry
 * commits.
 *
 * A turn is only advice, and every commit is validated as usual. These rules keep the writes moving:
 *
 * - A turn ends with its lease, because its member may be stopped. A member has at most one place in a line
 *   (member/places.ts), so it then stalls a key for one lease.
 * - A write waits only for the turns that had begun when it first had to wait, and it runs before the next turn begins.
 * - A commit with a turn waits only for older turns, so no cycle of waits can form.
 * - An older turn can therefore change what a younger one reads. The younger turn is granted to its member only after
 *   such *rivals*.
 */

import type { Clock, Timer } from '../../../base/env.js';
import type { EncodedRange } from '../../../base/key-range.js';
import { runSoon } from '../../../base/time/microtask.js';
import type { BatchOperation } from '../../../engine/batch.js';
import {
  CONTENDED_KEYS_MAX,
  leaseMsFor,
  type Turn as LinePlace,
  WaitLines,
} from '../../../engine/concurrency/wait-lines.js';
import { keyText } from '../../../engine/concurrency/write-set.js';
import { meetsSpans, mergeSpans, spanOf } from '../../../engine/encoded-ranges.js';
import { KIND_RANGE_DELETE } from '../../../engine/entry.js';
import { KeyBuffer } from '../../../engine/key.js';
import type { KeySets } from '../operations.js';
import { linesOf } from '../turn-lines.js';
import type { OpenRequest, ConnectedMember } from './connected-member.js';

/** The longest wait for rivals. It is bounded because the waiting turn already stalls other writes. */
const RIVALS_MS_MAX = leaseMsFor(0);

const textOf = (key: Uint8Array): string => keyText(key, 0, key.length);

export interface TurnRequest {
  readonly member: ConnectedMember;
  readonly openRequest: OpenRequest;
  readonly sets: KeySets;
  readonly coversAll: boolean;
  readonly leaseMs: number;
}

export class Turn {
  readonly member: ConnectedMember;
  readonly id: number;
  readonly bytes: number;
  /** Orders the turns by their beginning. */
  age = 0;
  /** True once its own member has been told that the turn holds back its writes. */
  isReported = false;
  timer: Timer | undefined = undefined;
  /** Set when the turn joins its lines. */
  place!: LinePlace;
  readonly lines: readonly string[];
  readonly leaseMs: number;
  readonly onGrant: () => void;
  /** The first keys that the transaction is expected to write. */
  readonly #written: readonly string[];
  readonly #coversAll: boolean;
  readonly #keys: ReadonlySet<string>;
  readonly #ranges: readonly EncodedRange[];

  constructor({ member, openRequest, sets, coversAll, leaseMs }: TurnRequest, onGrant: () => void) {
    this.leaseMs = leaseMs;
    this.onGrant = onGrant;
    this.member = member;
    this.id = openRequest.id;
    this.bytes = openRequest.bytes;
    const written = sets.written.map(textOf);
    this.#coversAll = coversAll;
    this.#keys = new Set([...written, ...sets.read.map(textOf)]);
    this.#ranges = mergeSpans([...sets.deleted, ...sets.scanned]);
    this.#written = written.slice(0, CONTENDED_KEYS_MAX);
    this.lines = linesOf(written, this.#ranges, coversAll);
  }

  /** True if the other turn is expected to write a key that this one covers. */
  dependsOn(other: Turn): boolean {
    if (this.#coversAll) return true;
    const ranges = this.#ranges;
    return other.#written.some(
      (text) =>
        this.#keys.has(text) ||
        (ranges.length > 0 && spanOf(ranges, Buffer.from(text, 'latin1'), 0, text.length) !== undefined),
    );
  }

  /** `key` holds the key of the operation, and `text` is its `keyText`. */
  covers({ kind, value }: BatchOperation, key: KeyBuffer, text: string): boolean {
    if (this.#coversAll) return true;
    if (kind !== KIND_RANGE_DELETE) {
      return this.#keys.has(text) || spanOf(this.#ranges, key.bytes, 0, key.length) !== undefined;
    }
    if (meetsSpans(this.#ranges, { lower: key.copy(), upper: value })) return true;
    const end = textOf(value);
    for (const reserved of this.#keys) if (reserved >= text && reserved < end) return true;
    return false;
  }
}

export class TurnTable {
  readonly #clock: Clock;
  readonly #lines: WaitLines;
  readonly #onEnd: () => void;
  /** The turns that have begun and not ended, oldest first. */
  readonly #current = new Set<Turn>();
  /** The current turns that have not been granted, each with the rivals that it still waits for. */
  readonly #rivals = new Map<Turn, Set<Turn>>();
  readonly #key = new KeyBuffer();
  /** The age of the next turn that begins. */
  nextAge = 1;

  /** `onEnd` must run the writes that have waited. */
  constructor(clock: Clock, onEnd: () => void) {
    this.#clock = clock;
    this.#lines = new WaitLines(clock);
    this.#onEnd = onEnd;
  }

  /** Calls `onGrant` later, when the transaction may run, unless the member has left by then. */
  request(request: TurnRequest, onGrant: () => void): void {
    this.#join(new Turn(request, onGrant));
  }

  #join(turn: Turn): void {
    // The turn begins in a microtask, after the scheduler has run the writes that waited for the previous turn.
    const start = (): void => runSoon(() => this.#begin(turn));
    turn.place = { age: this.#lines.nextAge(), keys: turn.lines, start, untilMs: Infinity };
    this.#lines.join(turn.place);
  }

  #begin(turn: Turn): void {
    const { member, place } = turn;
    if (member.isClosed) {
      this.#lines.release(place);
      return;
    }
    const rivals = [...this.#current].filter((older) => turn.dependsOn(older));
    turn.age = this.nextAge++;
    this.#current.add(turn);
    member.beginTurn(turn.bytes);
    if (rivals.length === 0) {
      this.#grant(turn);
    } else {
      this.#rivals.set(turn, new Set(rivals));
      turn.timer = this.#clock.setTimer(RIVALS_MS_MAX, () => this.#grant(turn));
    }
  }

  #grant(turn: Turn): void {
    this.#rivals.delete(turn);
    turn.timer?.cancel();
    turn.timer = this.#clock.setTimer(turn.leaseMs, () => this.end(turn));
    if (!turn.member.isClosed) turn.onGrant();
  }

  find(member: ConnectedMember, id: number): Turn | undefined {
    for (const turn of this.#current) if (turn.id === id && turn.member === member) return turn;
    return undefined;
  }

  end(turn: Turn | undefined): void {
    if (turn === undefined || !this.#current.delete(turn)) return;
    turn.timer?.cancel();
    turn.member.endTurn(turn.bytes);
    this.#rivals.delete(turn);
    this.#onEnd();
    this.#lines.release(turn.place);
    // Like a beginning, a grant must follow the writes that have waited for the ended turn.
    if (this.#rivals.size > 0) runSoon(() => this.#grantAfter(turn));
  }

  #grantAfter(ended: Turn): void {
    for (const [turn, rivals] of this.#rivals) if (rivals.delete(ended) && rivals.size === 0) this.#grant(turn);
  }

  endAllOf(member: ConnectedMember): void {
    for (const turn of this.#current) if (turn.member === member) this.end(turn);
  }

  get isEmpty(): boolean {
    return this.#current.size === 0;
  }

  /** Returns a turn that is older than `age`, and that covers one of the operations. */
  findBlocker(operations: readonly BatchOperation[], age: number): Turn | undefined {
    if (this.#current.size === 0) return undefined;
    const key = this.#key;
    for (const operation of operations) {
      key.encode(operation.family, operation.key);
      const text = keyText(key.bytes, 0, key.length);
      for (const turn of this.#current) if (turn.age < age && turn.covers(operation, key, text)) return turn;
    }
    return undefined;
  }

  /**
   * Returns a written key for which another transaction has its turn. A commit of that key would overtake those that
   * wait in its line.
   */
  findHeld({ written }: KeySets): Uint8Array | undefined {
    return this.#lines.isEmpty ? undefined : written.find((key) => this.#lines.isHeld(textOf(key)));
  }
}
