/**
 * The interface with which a large read works on its snapshot and sends its reply.
 *
 * A step is a short synchronous function. On a cluster it is aborted when it needs a row that has not been fetched, and
 * runs again. So it must read all its rows before it changes anything. Objects such as an opened collection stay valid
 * across steps.
 */

import type { Clock } from '../../base/env.js';
import type { Snapshot } from '../backend.js';
import type { Keyspace } from '../keyspace/keyspace.js';
import { ROW_BYTES } from '../keyspace/memory-guard.js';
import type { BulkArray, Reply, ReplyHeader, ReplyPart } from '../protocol/reply.js';

/**
 * The time that one step aims for. A command on a cluster takes several turns of the event loop, and may wait for a
 * step in each.
 */
const STEP_MS = 2;
/** Portions start small and grow gradually, because the size of the elements is not known in advance. */
const PORTION_FIRST = 16;
const PORTION_GROWTH = 4;

/**
 * Grants one step per turn of the event loop, so that other clients wait no longer beside many large reads than beside
 * one.
 */
export class StepPacer {
  readonly #clock: Clock;
  #last = Promise.resolve();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  next(): Promise<void> {
    return (this.#last = this.#last.then(() => this.#clock.nextTurn()));
  }
}

export interface StepsHost {
  readonly clock: Clock;
  readonly stepBytes: number;
  /** Resolves when the next step may run. It rejects if the read is cancelled. */
  nextTurn(): Promise<void>;
  /** Resolves when the part has been written to the client's output. It rejects if the read is cancelled. */
  send(part: ReplyPart): Promise<void>;
}

export class Steps {
  /** The keyspace at the snapshot. It may be read only within a step. */
  readonly keyspace: Keyspace;
  /** The most elements that one step handles. */
  readonly portionMax: number;
  readonly #snapshot: Snapshot;
  readonly #host: StepsHost;
  /** The time or the bytes that the last step took, whichever is more, relative to what a step aims for. */
  #load = 0;

  constructor(host: StepsHost, snapshot: Snapshot, keyspace: Keyspace) {
    this.keyspace = keyspace;
    this.portionMax = Math.ceil(host.stepBytes / ROW_BYTES);
    this.#snapshot = snapshot;
    this.#host = host;
  }

  /** Runs one step, in a later turn. */
  async run<T>(step: () => T): Promise<T> {
    const { clock, stepBytes } = this.#host;
    for (;;) {
      await this.#host.nextTurn();
      const [startMs, startBytes] = [clock.monotonicMs(), this.keyspace.rowBytes];
      try {
        const result = step();
        const bytes = this.keyspace.rowBytes - startBytes;
        this.#load = Math.max((clock.monotonicMs() - startMs) / STEP_MS, bytes / stepBytes);
        this.#snapshot.endStep?.();
        return result;
      } catch (error) {
        if (this.#snapshot.fetchMissing === undefined) throw error;
        await this.#snapshot.fetchMissing(error);
      }
    }
  }

  /** Covers [0, count) with steps, and yields their results. Each range is sized by the cost of the previous one. */
  async *portions<T>(count: number, step: (from: number, to: number) => T): AsyncGenerator<T> {
    for (let from = 0, size = PORTION_FIRST; from < count;) {
      const to = Math.min(from + Math.min(size, this.portionMax), count);
      const result = await this.run(step.bind(undefined, from, to));
      size = Math.ceil((to - from) / Math.max(this.#load, 1 / PORTION_GROWTH));
      from = to;
      yield result;
    }
  }

  /** Like `portions`, for steps without a result. */
  async each(count: number, step: (from: number, to: number) => void): Promise<void> {
    for await (const _ of this.portions(count, step)) continue;
  }

  /** Like `portions`, but joins the results in memory. */
  async collect<T>(count: number, step: (from: number, to: number) => readonly T[]): Promise<T[]> {
    const all: T[] = [];
    for await (const portion of this.portions(count, step)) for (const one of portion) all.push(one);
    return all;
  }

  /** Sends a reply that is complete. */
  answer(reply: Reply): Promise<void> {
    return this.#host.send({ header: undefined, items: [reply] });
  }

  /**
   * Sends an aggregate whose items are read by `portions`. The header goes with the first portion, so that an early
   * failure can still be answered with an error.
   */
  async stream(
    header: ReplyHeader,
    count: number,
    step: (from: number, to: number) => readonly Reply[] | BulkArray,
  ): Promise<void> {
    let unsent: ReplyHeader | undefined = header;
    for await (const items of this.portions(count, step)) {
      await this.#host.send({ header: unsent, items });
      unsent = undefined;
      // The read retains nothing of a portion, so the memory that other clients take meanwhile must not count against
      // it.
      this.keyspace.resetMemoryGuard();
    }
    if (unsent !== undefined) await this.#host.send({ header, items: [] });
  }
}
