/**
 * Runs the requests of each member in their order. A write that waits for a reservation holds back only its own member's later requests.
 *
 * The write queue stalls all writes alike, when it has no room or an ingest holds it. The scheduler then runs nothing until that stall
 * has ended. At most one request therefore waits inside the queue, and no other write can come between its checks and its entries.
 */
import type { WriteQueue } from '../../engine/write/write-queue.js';
import type { Peer, Step } from './peer.js';

export class Scheduler {
  readonly #queue: WriteQueue;
  /** The members with waiting steps. Those that have waited longest come first. */
  readonly #waiting = new Set<Peer>();
  #isRunning = false;
  #mustRunAgain = false;
  #isStalled = false;

  constructor(queue: WriteQueue) {
    this.#queue = queue;
  }

  add(peer: Peer, step: Step, isUrgent: boolean): void {
    if (this.#waiting.size === 0 && this.#mayRun() && step.run()) return;
    const isBlocked = peer.ordered.first !== undefined && !isUrgent;
    if (isUrgent) peer.urgent.push(step);
    else peer.ordered.push(step);
    this.#waiting.add(peer);
    if (!isBlocked) this.run();
  }

  /** Drops the steps of a member that has left. */
  remove(peer: Peer): void {
    this.#waiting.delete(peer);
  }

  /** Runs all steps that need not wait. Call it whenever a reservation has ended. */
  run(): void {
    this.#mustRunAgain = true;
    if (this.#isRunning) return;
    this.#isRunning = true;
    try {
      while (this.#mustRunAgain) {
        this.#mustRunAgain = false;
        for (const peer of this.#waiting) if (peer.urgent.length > 0) this.#runUrgent(peer);
        for (const peer of this.#waiting) if (!this.#runOrdered(peer)) break;
      }
    } finally {
      this.#isRunning = false;
    }
  }

  #runUrgent(peer: Peer): void {
    peer.urgent = peer.urgent.filter((step) => !this.#mayRun() || !step.run());
  }

  /** Returns false if the write queue has stalled. */
  #runOrdered(peer: Peer): boolean {
    for (let step = peer.ordered.first; step !== undefined; step = peer.ordered.first) {
      if (!this.#mayRun()) {
        // The other members go first after the stall.
        if (this.#waiting.delete(peer)) this.#waiting.add(peer);
        return false;
      }
      if (!step.run()) return true;
      peer.ordered.shift();
    }
    if (peer.urgent.length === 0) this.#waiting.delete(peer);
    return true;
  }

  #mayRun(): boolean {
    if (this.#isStalled) return false;
    const passed = this.#queue.untilPassed();
    if (passed === undefined) return true;
    this.#isStalled = true;
    void passed.then(() => {
      this.#isStalled = false;
      this.run();
    });
    return false;
  }
}
