/**
 * Tracks the clients that wait in a blocking command, and begins and ends their waits. When a key changes, the commands
 * in its wait queue run again, each in a closure of its own (serve-at-once.ts, serve-in-passes.ts).
 */

import { runSoon } from '../../base/time/microtask.js';
import { ALL_KEYS, type CommitSignal, type CommitWaiter } from '../backend.js';
import { setLongTimer } from '../long-timer.js';
import type { Reply } from '../protocol/reply.js';
import { rowKeyOf } from '../rows/row-keys.js';
import type { WaitQueue } from '../waiters/wait-queues.js';
import type { Waiter, WaitingClient } from '../waiters/waiter.js';
import { ServeAtOnce } from './serve-at-once.js';
import { ServeInPasses } from './serve-in-passes.js';
import type { WaitQueueServer, ServingHost } from './wait-queue-server.js';

interface Wait {
  readonly waiter: Waiter;
  readonly lines: readonly WaitQueue[];
}

export class BlockedClients implements CommitWaiter {
  readonly #host: ServingHost;
  readonly #server: WaitQueueServer;
  readonly #waits = new Map<WaitingClient, Wait>();
  /** The newest commit that waiting clients depend on. */
  #signal: CommitSignal | undefined = undefined;

  constructor(host: ServingHost) {
    const Server = host.backend.updateAtOnce === undefined ? ServeInPasses : ServeAtOnce;
    this.#host = host;
    this.#server = new Server(host, (waiter, reply, signal) => this.#finish(waiter, reply, signal));
  }

  has(client: WaitingClient): boolean {
    return this.#waits.has(client);
  }

  waiterOf(client: WaitingClient): Waiter | undefined {
    return this.#waits.get(client)?.waiter;
  }

  /** True if a client waits for one of these row keys. */
  awaitsAny(rows: readonly Uint8Array[] | typeof ALL_KEYS): boolean {
    return rows !== ALL_KEYS && rows.some((row) => this.#host.waitLines.find(row) !== undefined);
  }

  /** Returns the wait queue of each key for which a client waits. */
  awaitedKeys(): WaitQueue[] {
    return [...this.#host.waitLines.all()];
  }

  /** Begins a wait. `signal` is the pending commit of any writes that the command has seen. */
  add(waiter: Waiter, signal: CommitSignal | undefined): void {
    const { backend, clock, waitLines } = this.#host;
    const { client, blocked } = waiter;
    const lines = waitLines.add(waiter);
    this.#waits.set(client, { waiter, lines });
    if (blocked.timeoutMs > 0) {
      // A timeout reports that the keys have no elements, which may rest on a pop that is not committed yet.
      waiter.timer = setLongTimer(clock, blocked.timeoutMs, () => {
        const signal = backend.commitOf?.(lines.map(({ db, key }) => rowKeyOf(db, key)));
        this.#end(waiter, blocked.timeoutReply, signal);
      });
    }
    this.#dependOn(signal);
    // On a cluster, the keys may have changed since the command read them.
    if (backend.updateAtOnce === undefined) void this.serve(lines);
  }

  /** Ends a wait with a reply, by default the timeout reply. Returns false if the client is not blocked. */
  unblock(client: WaitingClient, reply?: Reply): boolean {
    const waiter = this.#waits.get(client)?.waiter;
    if (waiter !== undefined) this.#end(waiter, reply ?? waiter.blocked.timeoutReply);
    return waiter !== undefined;
  }

  /** Ends a wait, if there is one, without a reply. */
  cancel(client: WaitingClient): void {
    const waiter = this.#waits.get(client)?.waiter;
    if (waiter !== undefined) this.#end(waiter, undefined);
  }

  /**
   * See WaitQueueServer.serve. It does nothing during CLIENT PAUSE, so `serveAll` must be called when the pause ends.
   */
  serve(lines: Iterable<WaitQueue>): Promise<void> | undefined {
    return this.#host.pause.mode === 'none' ? this.#server.serve(lines) : undefined;
  }

  serveAll(): void {
    void this.serve(this.awaitedKeys());
  }

  onExpired(row: Uint8Array): void {
    const line = this.#host.waitLines.find(row);
    if (line !== undefined) runSoon(() => void this.serve([line]));
  }

  onCommitted(): void {
    this.#signal = undefined;
  }

  /** The failed commit has undone its pops, so waiting clients may now find elements. */
  onCommitFailed(): void {
    this.#signal = undefined;
    runSoon(() => this.serveAll());
  }

  #dependOn(signal: CommitSignal | undefined): void {
    if (signal === undefined || signal === this.#signal) return;
    this.#signal = signal;
    signal.notify(this);
  }

  #end(waiter: Waiter, reply: Reply | undefined, signal?: CommitSignal): void {
    waiter.ending ??= { reply };
    if (waiter.trying === undefined) this.#finish(waiter, reply, signal);
  }

  #finish(waiter: Waiter, reply: Reply | undefined, signal: CommitSignal | undefined): void {
    const { client } = waiter;
    const wait = this.#waits.get(client);
    // The wait may be over already: a keyspace event of the closure that serves a client can get that client
    // disconnected.
    if (wait?.waiter !== waiter) return;
    this.#waits.delete(client);
    this.#host.waitLines.remove(waiter, wait.lines);
    waiter.ending = { reply };
    waiter.timer?.cancel();
    this.#dependOn(signal);
    client.onUnblocked(reply, signal);
  }
}
