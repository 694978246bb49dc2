/**
 * Serves blocked clients of a cluster. A pass tries the waiters of one line in their order, in growing portions that share a
 * read and a write. One pass of a line runs at a time. Every change is followed by a pass that begins after it, so no wake-up
 * is lost.
 */
import { NO_EXPIRY } from '../backend.js';
import { keysOf } from '../key-positions.js';
import { setLongTimer } from '../long-timer.js';
import type { Reply } from '../protocol/reply.js';
import type { FinishWait, LineServer, ServingHost } from './line-server.js';
import { PassOrder, type TryBody } from './pass-order.js';
import type { WaitLine } from './wait-lines.js';
import { NotServed, type Waiter } from './waiter.js';

const PORTION_FIRST = 16;
const PORTION_GROWTH = 4;
/** A writer waits for so many links of a chain of BLMOVE. Clients that block again and again can make it endless. */
const CHAIN_LINKS_MAX = 4;
/** Between two looks at a key that should have expired: the clock of the cluster may be behind ours. */
const EXPIRY_MS_MIN = 100;

/** Resolves when it is over, to the passes that its writes have caused. */
type Pass = Promise<{ readonly caused: readonly Pass[] }>;

export class ServeInPasses implements LineServer {
  readonly #host: ServingHost;
  readonly #finish: FinishWait;
  readonly #running: Map<WaitLine, Pass>;
  readonly #next: Map<WaitLine, Pass>;

  constructor(host: ServingHost, finish: FinishWait) {
    this.#host = host;
    this.#finish = finish;
    this.#running = new Map();
    this.#next = new Map();
  }

  async serve(lines: Iterable<WaitLine>): Promise<void> {
    let passes = Array.from(lines, (line) => this.#nextPass(line));
    for (let link = 0; link < CHAIN_LINKS_MAX && passes.length > 0; link++) {
      passes = (await Promise.all(new Set(passes))).flatMap(({ caused }) => caused);
    }
  }

  #nextPass(line: WaitLine): Pass {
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

  async #serveLine(line: WaitLine, caused: Pass[]): Promise<void> {
    const order = new PassOrder();
    let tries: Promise<NotServed | undefined>[] = [];
    let portion = PORTION_FIRST;
    // Those who come meanwhile have a pass of their own.
    let left = line.waiters.size;
    for (const waiter of line.waiters) {
      // The line of another of its keys is trying it.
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

  async #isMoreToServe(line: WaitLine, tries: Promise<NotServed | undefined>[]): Promise<boolean> {
    const last = (await Promise.all(tries)).findLast((result) => result !== undefined);
    if (last === undefined) return true;
    this.#awaitExpiry(line, last.expiresAt);
    return line.wants(last.type);
  }

  /** Expiry is no write, so no watch tells of it. */
  #awaitExpiry(line: WaitLine, expiresAt: number): void {
    const { clock } = this.#host;
    line.expiry?.cancel();
    if (expiresAt === NO_EXPIRY || line.needingKey === 0) return;
    const delayMs = Math.max(EXPIRY_MS_MIN, expiresAt - clock.nowMs());
    line.expiry = setLongTimer(clock, delayMs, () => void this.#nextPass(line));
  }

  /** undefined: it was answered. */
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

  async #run(
    waiter: Waiter,
    work: TryBody,
    line: WaitLine,
    caused: Pass[],
  ): Promise<Reply | NotServed> {
    const { backend, bodies } = this.#host;
    const { client, command, args } = waiter;
    return bodies.run<Reply | NotServed, Reply | NotServed>(
      client,
      work,
      (body) => backend.update(keysOf(command, args, client.db) as never, body, line),
      (ready) => {
        for (const other of ready) if (other !== line) caused.push(this.#nextPass(other));
        return undefined;
      },
    );
  }
}
