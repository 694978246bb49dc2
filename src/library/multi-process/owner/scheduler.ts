/**
 * Runs the requests of each member in their order. A write that waits for a reservation holds back only its own
 * member's later requests.
 *
 * The write queue stalls all writes alike, when it has no room or an ingest holds it. The scheduler then runs nothing
 * until that stall has ended. At most one request therefore waits inside the queue, and no other write can come between
 * its checks and its entries.
 */

import type { WriteQueue } from '../../../engine/write/write-queue.js';
import type { ConnectedMember, Step } from './connected-member.js';

export class Scheduler {
  readonly #queue: WriteQueue;
  /** The members with waiting steps. Those that have waited longest come first. */
  readonly #waiting = new Set<ConnectedMember>();
  #isRunning = false;
  #mustRunAgain = false;
  #isStalled = false;

  constructor(queue: WriteQueue) {
    this.#queue = queue;
  }

  add(member: ConnectedMember, step: Step, isUrgent: boolean): void {
    if (this.#waiting.size === 0 && this.#mayRun() && step.run()) return;
    const isBlocked = member.ordered.first !== undefined && !isUrgent;
    if (isUrgent) member.urgent.push(step);
    else member.ordered.push(step);
    this.#waiting.add(member);
    if (!isBlocked) this.run();
  }

  /** Drops the steps of a member that has left. */
  remove(member: ConnectedMember): void {
    this.#waiting.delete(member);
  }

  /** Runs all steps that need not wait. Call it whenever a reservation has ended. */
  run(): void {
    this.#mustRunAgain = true;
    if (this.#isRunning) return;
    this.#isRunning = true;
    try {
      while (this.#mustRunAgain) {
        this.#mustRunAgain = false;
        for (const member of this.#waiting) if (member.urgent.length > 0) this.#runUrgent(member);
        for (const member of this.#waiting) if (!this.#runOrdered(member)) break;
      }
    } finally {
      this.#isRunning = false;
    }
  }

  #runUrgent(member: ConnectedMember): void {
    member.urgent = member.urgent.filter((step) => !this.#mayRun() || !step.run());
  }

  /** Returns false if the write queue has stalled. */
  #runOrdered(member: ConnectedMember): boolean {
    for (let step = member.ordered.first; step !== undefined; step = member.ordered.first) {
      if (!this.#mayRun()) {
        // The other members go first after the stall.
        if (this.#waiting.delete(member)) this.#waiting.add(member);
        return false;
      }
      if (!step.run()) return true;
      member.ordered.shift();
    }
    if (member.urgent.length === 0) this.#waiting.delete(member);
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
