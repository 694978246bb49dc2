/**
 * Sends the change requests of all watches of a client. Long polls would occupy the slots of ordinary calls, so they
 * have their own CallQueue on the same connections. The requests that start a watch or run a round have another one,
 * and never wait for a poll to end.
 */

import type { Env } from '../../../base/env.js';
import { ClosedError, hasCode, lacksDescriptors, NokvError } from '../../../base/errors.js';
import { KIB, MIB } from '../../../base/limits.js';
import { type ChangesCall, type ChangesResult, PASS_LOCKS } from '../../../cluster/rpc/messages/changes.js';
import type { Caller } from '../../../cluster/rpc/net/caller.js';
import { type ClusterCalls, resultOf } from '../cluster-calls.js';
import { CallQueue } from '../routing/call-queue.js';
import { lockOf } from '../routing/lock-resolver.js';
import type { Nodes } from '../routing/nodes.js';
import type { PendingCall } from '../routing/pending-call.js';

/** A watch, as far as WatchCalls needs to know it. */
export interface Watcher {
  /** The watch's requests in flight, each with the function that drops and rejects it. */
  readonly requests: Map<PendingCall, (reason: Error) => void>;
  /** Ends the watch, with an error if `reason` is defined. */
  stop(reason: Error | undefined): void;
}

/** The timeout of one request, including its long poll. */
const CALL_MS = 20_000;
/**
 * The limits on long polls and on the other requests, for all nodes together. A node accepts 4,096 requests per
 * connection, and ordinary calls count too. If nearly all of them go to one node, that node may refuse the excess as
 * overloaded.
 */
const POLLS_MAX = 3_000;
const FETCHES_MAX = 1_000;
/** The long-poll timeout. The short one applies when the polls exceed POLLS_MAX, so that they take turns. */
const WAIT_MS = 10_000;
const WAIT_MS_SHORT = 1_000;
/** The approximate limit on the changes that all watches of a client buffer. */
const BYTES_MAX = 64 * MIB;
/** The limit on the changes that one watch buffers. */
const PAGE_BYTES_MAX = MIB;
const PAGE_BYTES_MIN = 16 * KIB;
const RETRY_MS = 50;
/** All watches reuse one timestamp from PD for this long. */
const PRESENT_MS = 30_000;

export class WatchCalls {
  readonly #env: Env;
  readonly #calls: ClusterCalls;
  readonly nodes: Nodes;
  readonly #polls: CallQueue;
  readonly #fetches: CallQueue;
  readonly #watchers = new Set<Watcher>();
  /** The long polls that run or wait for a slot. */
  #pollCount = 0;
  #present: Promise<number> = Promise.resolve(0);
  #presentMs = -Infinity;

  constructor(env: Env, calls: ClusterCalls, nodes: Nodes) {
    this.#env = env;
    this.#calls = calls;
    this.nodes = nodes;
    this.#polls = new CallQueue(env, CALL_MS, POLLS_MAX);
    this.#fetches = new CallQueue(env, CALL_MS, FETCHES_MAX);
    this.#polls.attach(nodes);
    this.#fetches.attach(nodes);
  }

  get nowMs(): number {
    return this.#env.clock.monotonicMs();
  }

  /** Registers a watch until `leave` is called. @throws ClosedError */
  enter(watcher: Watcher): void {
    if (this.#calls.isClosed) throw new ClosedError('watch', 'client');
    this.#watchers.add(watcher);
  }

  leave(watcher: Watcher): void {
    this.#watchers.delete(watcher);
    for (const abandon of watcher.requests.values()) abandon(new ClosedError('watch', 'client'));
    watcher.requests.clear();
  }

  /** Returns the size limit of one response, for a watch that has this many requests in flight. */
  pageBytes(requests: number): number {
    const all = BYTES_MAX / Math.max(1, this.#watchers.size);
    return Math.max(PAGE_BYTES_MIN, Math.floor(Math.min(PAGE_BYTES_MAX, all) / requests));
  }

  /**
   * Returns a recent timestamp from PD, to which idle feeds can advance. It is 0 if PD does not respond, or if the
   * cluster has a single region, which needs no timestamp.
   */
  present(): Promise<number> {
    const { nowMs } = this;
    if (!this.nodes.routes.isSplit) return Promise.resolve(0);
    if (nowMs - this.#presentMs < PRESENT_MS) return this.#present;
    this.#presentMs = nowMs;
    this.#present = this.#calls.timestamps.next(0, nowMs + WAIT_MS_SHORT).catch(() => 0);
    return this.#present;
  }

  /** How long a region may hold a request of a watch that polls this many regions. */
  waitMs(regions = 1): number {
    return this.#pollCount < POLLS_MAX && regions <= POLLS_MAX ? WAIT_MS : WAIT_MS_SHORT;
  }

  /**
   * Requests changes from the leader of a region. @throws (rejects) ClosedError if the watch has ended; the errors of
   * `CallQueue.run`
   */
  async fetch(
    watcher: Watcher,
    regionId: number,
    call: Omit<ChangesCall, 'kind'>,
    clocks?: ReadonlyMap<Caller, number>,
  ): Promise<ChangesResult> {
    // A watch that ends during a pause has no request that `leave` could reject, so its feed stops here.
    if (!this.#watchers.has(watcher)) throw new ClosedError('watch', 'client');
    const { requests } = watcher;
    let asked: PendingCall | undefined;
    const isPoll = call.after !== undefined && (call.upTo === 0 || call.upTo === PASS_LOCKS);
    const queue = isPoll ? this.#polls : this.#fetches;
    this.#pollCount += Number(isPoll);
    try {
      const result = await new Promise<unknown>((resolve, reject) => {
        const what = {
          call: { kind: 'changes', ...call },
          context: queue.begin('watch'),
          bytes: 0,
          regionId,
          clocks,
        } as const;
        const pending = (asked = queue.start(what, resolve, reject));
        if (pending === undefined) return;
        requests.set(pending, (reason) => {
          queue.drop(pending);
          reject(reason);
        });
      });
      return resultOf('changes', result as ChangesResult);
    } finally {
      this.#pollCount -= Number(isPoll);
      if (asked !== undefined) requests.delete(asked);
    }
  }

  /**
   * Prepares a retry after an error: resolves the lock that was met, or refreshes the routes. @throws (rejects) errors
   * that a retry cannot fix
   */
  async recover(error: unknown): Promise<void> {
    const isOver = !(error instanceof NokvError) || error instanceof ClosedError;
    if (isOver) throw error;
    const lock = lockOf(error);
    if (lock !== undefined) {
      const isSettled = await this.#calls.resolveLock(lock).catch(() => false);
      if (!isSettled) await this.#env.clock.sleep(RETRY_MS);
    } else if (isPassing(error)) {
      await Promise.race([this.nodes.refresh(), this.#env.clock.sleep(RETRY_MS)]);
    } else {
      throw error;
    }
  }

  sleep(ms: number): Promise<void> {
    return this.#env.clock.sleep(ms);
  }

  /** Ends all watches with ClosedError. */
  close(): void {
    for (const watcher of [...this.#watchers]) {
      watcher.stop(new ClosedError('watch', 'client'));
    }
    void this.#polls.close();
    void this.#fetches.close();
  }
}

/** True for an error that ends by itself, such as a stale route or a store without file descriptors. */
function isPassing(error: NokvError): boolean {
  if (error.retryable || lacksDescriptors(error)) return true;
  // A store that shuts down during a scan passes on the error of its engine, which is not marked as retryable.
  if (hasCode(error, 'NOKV_CLOSED')) return true;
  return hasCode(error, 'NOKV_EPOCH') || hasCode(error, 'NOKV_TIMEOUT');
}
