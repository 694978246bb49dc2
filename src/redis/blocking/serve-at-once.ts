/**
 * Serves blocked clients on the embedded backend, directly after the closure that changed their key and before any
 * other command.
 */

import type { Reply } from '../protocol/reply.js';
import type { WaitQueue } from '../waiters/wait-queues.js';
import { NotServed, type Waiter } from '../waiters/waiter.js';
import type { FinishWait, WaitQueueServer, ServingHost } from './wait-queue-server.js';

export class ServeAtOnce implements WaitQueueServer {
  readonly #host: ServingHost;
  readonly #finish: FinishWait;
  /** The wait queues that remain to be served. The set can grow while serving, because BLMOVE pushes to another key. */
  readonly #ready = new Set<WaitQueue>();
  #isServing = false;

  constructor(host: ServingHost, finish: FinishWait) {
    this.#host = host;
    this.#finish = finish;
  }

  serve(lines: Iterable<WaitQueue>): undefined {
    for (const line of lines) this.#ready.add(line);
    if (this.#isServing) return;
    this.#isServing = true;
    try {
      for (const line of this.#ready) {
        this.#serveLine(line);
        // Remove the queue only now. If one of its waiters wrote to the key, the later waiters have seen that, so no
        // second pass is needed.
        this.#ready.delete(line);
      }
    } finally {
      this.#isServing = false;
    }
  }

  #serveLine(line: WaitQueue): void {
    const exhausted = new Set<string | undefined>();
    for (const waiter of line.waiters) {
      if (exhausted.has(waiter.rivalry)) continue;
      const result = this.#try(waiter, line);
      if (!(result instanceof NotServed)) this.#finish(waiter, result, this.#host.bodies.waitsFor);
      else if (!line.wants(result.type)) return;
      else if (waiter.rivalry !== undefined) exhausted.add(waiter.rivalry);
    }
  }

  #try(waiter: Waiter, { key }: WaitQueue): Reply | NotServed {
    try {
      return this.#host.bodies.runAtOnce(waiter.client, (keyspace) => waiter.tryKey(keyspace, key));
    } catch (error) {
      return error instanceof NotServed ? error : this.#host.errorReply(error);
    }
  }
}
