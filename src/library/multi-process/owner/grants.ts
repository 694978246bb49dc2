/**
 * The reservations of all members. A transaction that has had a conflict waits in the lines of the keys that it writes
 * (engine/concurrency/wait-lines.ts). During its grant, no other write changes what it has read or written, so its
 * retry commits.
 *
 * A grant is only advice, and every commit is validated as usual. These rules keep the writes moving:
 *
 * - A grant ends with its lease, because its member may be stopped. A member has at most one place in a line
 *   (member/places.ts), so it then stalls a key for one lease.
 * - A write waits only for the grants that had begun when it first had to wait, and it runs before the next grant
 *   begins.
 * - A commit with a grant waits only for older grants, so no cycle of waits can form.
 * - An older grant can therefore change what a younger one reads. The younger grant is announced to its member only
 *   after such *rivals*.
 */

import type { Clock, Timer } from '../../../base/env.js';
import type { EncodedRange } from '../../../base/key-range.js';
import { runSoon } from '../../../base/time/microtask.js';
import type { BatchOperation } from '../../../engine/batch.js';
import { CONTENDED_KEYS_MAX, leaseMsFor, type LinePlace, WaitLines } from '../../../engine/concurrency/wait-lines.js';
import { keyText } from '../../../engine/concurrency/write-set.js';
import { meetsSpans, mergeSpans, spanOf } from '../../../engine/encoded-ranges.js';
import { KIND_RANGE_DELETE } from '../../../engine/entry.js';
import { KeyBuffer } from '../../../engine/key.js';
import { linesOf } from '../grant-lines.js';
import type { KeySets } from '../operations.js';
import type { ConnectedMember, OpenRequest } from './connected-member.js';

/** The longest wait for rivals. It is bounded because the waiting grant already stalls other writes. */
const RIVALS_MS_MAX = leaseMsFor(0);

const textOf = (key: Uint8Array): string => keyText(key, 0, key.length);

export interface GrantRequest {
  readonly member: ConnectedMember;
  readonly openRequest: OpenRequest;
  readonly sets: KeySets;
  readonly coversAll: boolean;
  readonly leaseMs: number;
}

export class Grant {
  readonly member: ConnectedMember;
  readonly id: number;
  readonly bytes: number;
  /** Orders the grants by their beginning. */
  age = 0;
  /** True once its own member has been told that the grant holds back its writes. */
  isReported = false;
  timer: Timer | undefined = undefined;
  /** Set when the grant joins its lines. */
  place!: LinePlace;
  readonly lines: readonly string[];
  readonly leaseMs: number;
  readonly onGrant: () => void;
  /** The first keys that the transaction is expected to write. */
  readonly #written: readonly string[];
  readonly #coversAll: boolean;
  readonly #keys: ReadonlySet<string>;
  readonly #ranges: readonly EncodedRange[];

  constructor({ member, openRequest, sets, coversAll, leaseMs }: GrantRequest, onGrant: () => void) {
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

  /** True if the other grant is expected to write a key that this one covers. */
  dependsOn(other: Grant): boolean {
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

export class GrantTable {
  readonly #clock: Clock;
  readonly #lines: WaitLines;
  readonly #onEnd: () => void;
  /** The grants that have begun and not ended, oldest first. */
  readonly #current = new Set<Grant>();
  /** The current grants that have not been announced, each with the rivals that it still waits for. */
  readonly #rivals = new Map<Grant, Set<Grant>>();
  readonly #key = new KeyBuffer();
  /** The age of the next grant that begins. */
  nextAge = 1;

  /** `onEnd` must run the writes that have waited. */
  constructor(clock: Clock, onEnd: () => void) {
    this.#clock = clock;
    this.#lines = new WaitLines(clock);
    this.#onEnd = onEnd;
  }

  /** Calls `onGrant` later, when the transaction may run, unless the member has left by then. */
  request(request: GrantRequest, onGrant: () => void): void {
    this.#join(new Grant(request, onGrant));
  }

  #join(grant: Grant): void {
    // The grant begins in a microtask, after the scheduler has run the writes that waited for the previous grant.
    const start = (): void => runSoon(() => this.#begin(grant));
    grant.place = { age: this.#lines.nextAge(), keys: grant.lines, start, untilMs: Infinity };
    this.#lines.join(grant.place);
  }

  #begin(grant: Grant): void {
    const { member, place } = grant;
    if (member.isClosed) {
      this.#lines.release(place);
      return;
    }
    const rivals = [...this.#current].filter((older) => grant.dependsOn(older));
    grant.age = this.nextAge++;
    this.#current.add(grant);
    member.beginGrant(grant.bytes);
    if (rivals.length === 0) {
      this.#announce(grant);
    } else {
      this.#rivals.set(grant, new Set(rivals));
      grant.timer = this.#clock.setTimer(RIVALS_MS_MAX, () => this.#announce(grant));
    }
  }

  #announce(grant: Grant): void {
    this.#rivals.delete(grant);
    grant.timer?.cancel();
    grant.timer = this.#clock.setTimer(grant.leaseMs, () => this.end(grant));
    if (!grant.member.isClosed) grant.onGrant();
  }

  find(member: ConnectedMember, id: number): Grant | undefined {
    for (const grant of this.#current) if (grant.id === id && grant.member === member) return grant;
    return undefined;
  }

  end(grant: Grant | undefined): void {
    if (grant === undefined || !this.#current.delete(grant)) return;
    grant.timer?.cancel();
    grant.member.endGrant(grant.bytes);
    this.#rivals.delete(grant);
    this.#onEnd();
    this.#lines.release(grant.place);
    // Like a beginning, an announcement must follow the writes that have waited for the ended grant.
    if (this.#rivals.size > 0) runSoon(() => this.#announceAfter(grant));
  }

  #announceAfter(ended: Grant): void {
    for (const [grant, rivals] of this.#rivals) if (rivals.delete(ended) && rivals.size === 0) this.#announce(grant);
  }

  endAllOf(member: ConnectedMember): void {
    for (const grant of this.#current) if (grant.member === member) this.end(grant);
  }

  get isEmpty(): boolean {
    return this.#current.size === 0;
  }

  /** Returns a grant that is older than `age`, and that covers one of the operations. */
  findBlocker(operations: readonly BatchOperation[], age: number): Grant | undefined {
    if (this.#current.size === 0) return undefined;
    const key = this.#key;
    for (const operation of operations) {
      key.encode(operation.family, operation.key);
      const text = keyText(key.bytes, 0, key.length);
      for (const grant of this.#current) if (grant.age < age && grant.covers(operation, key, text)) return grant;
    }
    return undefined;
  }

  /**
   * Returns a written key for which another transaction has its grant. A commit of that key would overtake those that
   * wait in its line.
   */
  findHeld({ written }: KeySets): Uint8Array | undefined {
    return this.#lines.isEmpty ? undefined : written.find((key) => this.#lines.isHeld(textOf(key)));
  }
}
