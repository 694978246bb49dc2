/**
 * The wait lines inside a member (engine/concurrency/wait-lines.ts). A transaction may request a grant from the owner
 * only while it holds its lines here, so the member has one place per key at the owner. A stopped member thus stalls a
 * key for one lease, however many of its transactions wait.
 *
 * A request for a grant stays unanswered while other transactions run, and their functions may await writes. Such
 * requests therefore have a window of their own, beside that of the ordered writes (requests.ts).
 */

import type { Clock } from '../../../base/env.js';
import { Fifo } from '../../../base/fifo.js';
import { runSoon } from '../../../base/time/microtask.js';
import type { Reservation } from '../../../engine/concurrency/reservation.js';
import { CONTENDED_KEYS_MAX, type LinePlace, WaitLines } from '../../../engine/concurrency/wait-lines.js';
import { mergeSpans } from '../../../engine/encoded-ranges.js';
import { linesOf } from '../grant-lines.js';
import type { KeySets } from '../operations.js';
import { type Request, type Requests, WINDOW_BYTES, WINDOW_REQUESTS } from './requests.js';

/**
 * A commit that also requests a grant waits inside the window of the writes. These limits leave most of that window
 * free.
 */
const COMMITS_MAX = WINDOW_REQUESTS / 8;
const COMMIT_BYTES_MAX = WINDOW_BYTES / WINDOW_REQUESTS;

const NO_WAIT = (): void => undefined;

export class Places {
  readonly #requests: Requests;
  readonly #lines: WaitLines;
  /** The places that have got their lines, and have not been left. */
  readonly #held = new Map<Reservation, LinePlace>();
  /** The requests that have got their lines, and wait for room in the window. */
  readonly #unsent = new Fifo<Request>();
  /**
   * The only place of the member. It joins its lines only when a second place appears, which saves that work in most
   * commits.
   */
  #lone: LinePlace | undefined = undefined;
  #inFlight = 0;
  #bytesInFlight = 0;

  constructor(clock: Clock, requests: Requests) {
    this.#requests = requests;
    this.#lines = new WaitLines(clock);
  }

  /**
   * Takes the lines of a commit if they are free. Returns true if the commit may then request a grant for its retry.
   */
  tryTake(reservation: Reservation, sets: KeySets<string>, valueBytes: number): boolean {
    if (this.#held.size >= COMMITS_MAX) return false;
    const { written, read, deleted, scanned } = sets;
    const ranges = deleted.length === 0 ? scanned : mergeSpans([...deleted, ...scanned]);
    let bytes = valueBytes;
    for (const key of written) bytes += key.length;
    for (const key of read) bytes += key.length;
    for (const { lower, upper } of ranges) bytes += lower.length + upper.length;
    if (bytes > COMMIT_BYTES_MAX) return false;
    const isSimple = ranges.length === 0 && written.length <= CONTENDED_KEYS_MAX;
    const keys = isSimple ? written : linesOf(written, ranges, false);
    const place = { age: 0, keys, start: NO_WAIT, untilMs: Infinity };
    this.#joinLone();
    if (this.#lines.isEmpty) this.#lone = place;
    else if (keys.some((key) => this.#lines.has(key))) return false;
    else this.#lines.join(place);
    this.#held.set(reservation, place);
    return true;
  }

  /**
   * Sends a deferred request for a grant once the reservation holds its lines. `written` has the keys that the request
   * lists as written.
   */
  enqueue(reservation: Reservation, written: readonly string[], request: Request): void {
    const begin = (): void => {
      // The request may have timed out meanwhile, or the member may have closed.
      if (request.isSettled) {
        this.#lines.release(place);
        return;
      }
      this.#held.set(reservation, place);
      this.#unsent.push(request);
      this.#sendWaiting();
    };
    const keys = linesOf(written, reservation.remembered.spans, reservation.coversAll);
    // The microtask puts the request right behind the commit that has freed the lines, so both share a round trip.
    const place: LinePlace = {
      age: reservation.lineAge,
      keys,
      start: () => runSoon(begin),
      untilMs: Infinity,
    };
    this.#joinLone();
    this.#lines.join(place);
  }

  #joinLone(): void {
    if (this.#lone !== undefined) this.#lines.join(this.#lone);
    this.#lone = undefined;
  }

  #sendWaiting(): void {
    while (this.#inFlight < WINDOW_REQUESTS && this.#bytesInFlight < WINDOW_BYTES) {
      const request = this.#unsent.shift();
      if (request === undefined) return;
      const onSettled = (): void => {
        this.#inFlight--;
        this.#bytesInFlight -= request.body.length;
        this.#sendWaiting();
      };
      this.#inFlight++;
      this.#bytesInFlight += request.body.length;
      request.promise.then(onSettled, onSettled);
      this.#requests.sendDeferred(request);
    }
  }

  /** Called when the owner has announced the grant. A function that hangs loses its place here as it does there. */
  startLease(reservation: Reservation): void {
    const place = this.#held.get(reservation);
    if (place !== undefined) place.untilMs = this.#lines.clock.monotonicMs() + reservation.leaseMs;
  }

  /** Does nothing if the reservation holds no lines. */
  leave(reservation: Reservation): void {
    const place = this.#held.get(reservation);
    if (place === undefined) return;
    this.#held.delete(reservation);
    if (place === this.#lone) this.#lone = undefined;
    else this.#lines.release(place);
  }
}
