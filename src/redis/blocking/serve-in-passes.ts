/**
 * Serves blocked clients on a cluster. A pass retries the waiters of one wait queue in order, in growing batches that
 * share one read and one write. Each queue has at most one running pass. Every change is followed by a pass that begins
 * after it, so no wake-up is lost.
 */

import { NO_EXPIRY } from '../backend.js';
import type { Work } from '../closure-runner.js';
import { keysOf } from '../key-positions.js';
import { setLongTimer } from '../long-timer.js';
import type { Reply } from '../protocol/reply.js';
import { retryProgram } from '../remote/programs.js';
import type { WaitQueue } from '../waiters/wait-queues.js';
import { NotServed, type Waiter } from '../waiters/waiter.js';
import type { FinishWait, WaitQueueServer, ServingHost } from './wait-queue-server.js';

const PORTION_FIRST = 16;
const PORTION_GROWTH = 4;
/**
 * The number of links in a chain of BLMOVEs that a writer waits for. Clients that keep blocking again can make the
 * chain endless.
 */
const CHAIN_LINKS_MAX = 4;
/**
 * The minimum delay between two checks of a key that should have expired. The cluster's clock may be behind the local
 * one.
 */
const EXPIRY_MS_MIN = 100;

/** Resolves when the pass has finished, with the passes that its writes have triggered. */
type Pass = Promise<{ readonly caused: readonly Pass[] }>;

type Attempt = Work<Reply | NotServed>;

export class ServeInPasses implements WaitQueueServer {
  readonly #host: ServingHost;
  readonly #finish: FinishWait;
  readonly #running = new Map<WaitQueue, Pass>();
  readonly #next = new Map<WaitQueue, Pass>();

  constructor(host: ServingHost, finish: FinishWait) {
    this.#host = host;
    this.#finish = finish;
  }

  async serve(lines: Iterable<WaitQueue>): Promise<void> {
    let passes = Array.from(lines, (line) => this.#nextPass(line));
    for (let link = 0; link < CHAIN_LINKS_MAX && passes.length > 0; link++) {
      passes = (await Promise.all(new Set(passes))).flatMap(({ caused }) => caused);
    }
  }

  #nextPass(line: WaitQueue): Pass {
    const planned = this.#next.get(line);
    if (planned !== undefined) return planned;
    const pass: Pass = Promise.resolve(this.#running.get(line)).then(async () => {
      this.#next.delete(line);
      this.#running.set(line, pass);
      const caused: Pass[] = [];
      await this.#serveLine(line, caused);
      this.#running.delete(line);
      return { caused };
    });
    this.#next.set(line, pass);
    return pass;
  }

  async #serveLine(line: WaitQueue, caused: Pass[]): Promise<void> {
    const order = new PassOrder();
    let tries: Promise<NotServed | undefined>[] = [];
    let portion = PORTION_FIRST;
    // Waiters that arrive during this pass trigger a pass of their own.
    let left = line.waiters.size;
    for (const waiter of line.waiters) {
      // The queue of another of the waiter's keys may have an attempt in flight.
      while (waiter.trying !== undefined) await waiter.trying;
      if (left-- === 0 || this.#host.pause.mode !== 'none') break;
      if (waiter.ending !== undefined) continue;
      const result = this.#run(waiter, order.next(waiter, line.key), line, caused);
      tries.push((waiter.trying = this.#settle(waiter, result)));
      if (tries.length < portion) continue;
      if (!(await this.#isMoreToServe(line, tries))) return;
      tries = [];
      portion *= PORTION_GROWTH;
    }
    await this.#isMoreToServe(line, tries);
  }

  async #isMoreToServe(line: WaitQueue, tries: Promise<NotServed | undefined>[]): Promise<boolean> {
    const last = (await Promise.all(tries)).findLast((result) => result !== undefined);
    if (last === undefined) return true;
    this.#awaitExpiry(line, last.expiresAt);
    return line.wants(last.type);
  }

  /** Schedules a pass for the key's expiry. Expiry is not a write, so no watch reports it. */
  #awaitExpiry(line: WaitQueue, expiresAt: number): void {
    const { clock } = this.#host;
    line.expiry?.cancel();
    if (expiresAt === NO_EXPIRY || line.needingKey === 0) return;
    const delayMs = Math.max(EXPIRY_MS_MIN, expiresAt - clock.nowMs());
    line.expiry = setLongTimer(clock, delayMs, () => void this.#nextPass(line));
  }

  /** Handles the result of an attempt. Resolves to undefined if the client was served. */
  async #settle(waiter: Waiter, tried: Promise<Reply | NotServed>): Promise<NotServed | undefined> {
    const result = await tried.catch((error: unknown) =>
      error instanceof NotServed ? error : this.#host.errorReply(error),
    );
    waiter.trying = undefined;
    if (!(result instanceof NotServed)) {
      this.#finish(waiter, result, undefined);
      return undefined;
    }
    if (waiter.ending !== undefined) this.#finish(waiter, waiter.ending.reply, undefined);
    return result;
  }

  async #run(waiter: Waiter, work: Attempt, line: WaitQueue, caused: Pass[]): Promise<Reply | NotServed> {
    const { backend, bodies } = this.#host;
    const { client, command, args } = waiter;
    return bodies.run<Reply | NotServed, Reply | NotServed>(
      client,
      work,
      (body, remote) => backend.update(keysOf(command, args, client.db) as never, body, line, remote),
      (ready) => {
        for (const other of ready) if (other !== line) caused.push(this.#nextPass(other));
        return undefined;
      },
    );
  }
}

/**
 * Preserves FIFO order within one pass over a wait queue on a cluster. The attempts of a pass may read different
 * snapshots, so an element can arrive between two of them. A later waiter must then leave the element for the next
 * pass, which that write triggers.
 */
export class PassOrder {
  /**
   * For each class of competing waiters (Waiter.rivalry), the position of the first one whose latest run found nothing.
   */
  readonly #firstUnserved = new Map<string | undefined, number>();
  #count = 0;

  /**
   * Returns the attempt of the next waiter. The attempts must run, and rerun, in the order of these calls. Those that a
   * leader runs in one call need not know of each other, because no element can arrive between them.
   */
  next(waiter: Waiter, key: Buffer): Attempt {
    const { rivalry } = waiter;
    const position = this.#count++;
    const isBehind = (): boolean => (this.#firstUnserved.get(rivalry) ?? Infinity) < position;
    const record = (result: Reply | NotServed): void => {
      const isFirst = !isBehind() && result instanceof NotServed && waiter.ending === undefined;
      if (isFirst && rivalry !== undefined) this.#firstUnserved.set(rivalry, position);
    };
    return {
      run: (keyspace) => {
        if (!isBehind()) this.#firstUnserved.delete(rivalry);
        // Passes over different keys race with each other, but a client must get the first of its keys that is ready.
        const result = waiter.tryKey(keyspace, waiter.preferredKey(keyspace, key), isBehind());
        record(result);
        return result;
      },
      program: retryProgram(waiter, key, isBehind, record),
    };
  }
}
