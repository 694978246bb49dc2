/** Serves blocked clients of an embedded store: right after the body that changed their key, before any other command. */
import type { Reply } from '../protocol/reply.js';
import type { FinishWait, LineServer, ServingHost } from './line-server.js';
import type { WaitLine } from './wait-lines.js';
import { NotServed, type Waiter } from './waiter.js';

export class ServeAtOnce implements LineServer {
  readonly #host: ServingHost;
  readonly #finish: FinishWait;
  /** Lines still to serve. It grows meanwhile: BLMOVE fills another key. */
  readonly #ready: Set<WaitLine>;
  #isServing: boolean;

  constructor(host: ServingHost, finish: FinishWait) {
    this.#host = host;
    this.#finish = finish;
    this.#ready = new Set();
    this.#isServing = false;
  }

  serve(lines: Iterable<WaitLine>): undefined {
    for (const line of lines) this.#ready.add(line);
    if (this.#isServing) return;
    this.#isServing = true;
    try {
      for (const line of this.#ready) {
        this.#serveLine(line);
        // Only now: what its own waiters wrote to the key, those behind them have seen.
        this.#ready.delete(line);
      }
    } finally {
      this.#isServing = false;
    }
  }

  #serveLine(line: WaitLine): void {
    const exhausted = new Set<string | undefined>();
    for (const waiter of line.waiters) {
      if (exhausted.has(waiter.rivalry)) continue;
      const result = this.#try(waiter, line);
      if (!(result instanceof NotServed)) this.#finish(waiter, result, this.#host.bodies.waitsFor);
      else if (!line.wants(result.type)) return;
      else if (waiter.rivalry !== undefined) exhausted.add(waiter.rivalry);
    }
  }

  #try(waiter: Waiter, { key }: WaitLine): Reply | NotServed {
    try {
      return this.#host.bodies.runAtOnce(waiter.client, (keyspace) => waiter.tryKey(keyspace, key));
    } catch (error) {
      return error instanceof NotServed ? error : this.#host.errorReply(error);
    }
  }
}
