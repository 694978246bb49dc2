/**
 * Questions for changes: they wait at the nodes until there is something. So they have a queue of their own, beside the calls of a client,
 * on the same connections.
 */
import type { Env } from '../../base/env.js';
import { ClosedError, hasCode, NokvError } from '../../base/errors.js';
import { KIB, MIB } from '../../base/limits.js';
import type { ChangesCall, ChangesResult } from '../../rpc/messages/changes.js';
import type { Caller } from '../../rpc/net/caller.js';
import { CallQueue } from '../routing/call-queue.js';
import { type ClusterCalls, resultOf } from '../routing/cluster-calls.js';
import { lockOf } from '../txn/lock-resolver.js';
import type { Nodes } from '../routing/nodes.js';
import { type PendingCall, WriteName } from '../routing/pending-call.js';

/** Somebody who asks, and can be told that it is over. */
export interface Questioner {
  /** Under way. */
  readonly questions: Map<PendingCall, (reason: Error) => void>;
  /** Ends it with an error; undefined: without. */
  stop(reason: Error | undefined): void;
}

/** Of a question with an answer. */
const CALL_MS = 20_000;
/** A node takes 4,096 of a connection, others included. */
const RUNNING_MAX = 3_000;
/** So long they wait; where not all of them can, for less, and take turns. */
const WAIT_MS = 10_000;
const WAIT_MS_SHORT = 1_000;
/** What all watchers of a client hold, about; */
const BYTES_MAX = 64 * MIB;
/** and each of them. */
const PAGE_BYTES_MAX = MIB;
const PAGE_BYTES_MIN = 16 * KIB;
const AGAIN_MS = 50;
/** A timestamp serves all watchers for so long. */
const PRESENT_MS = 30_000;

export class WatchCalls {
  readonly #env: Env;
  readonly #calls: ClusterCalls;
  readonly nodes: Nodes;
  readonly #queue: CallQueue;
  readonly #questioners: Set<Questioner>;
  #running: number;
  #present: Promise<number>;
  #presentMs: number;

  constructor(env: Env, calls: ClusterCalls, nodes: Nodes) {
    this.#env = env;
    this.#calls = calls;
    this.nodes = nodes;
    this.#queue = new CallQueue(env, CALL_MS, RUNNING_MAX);
    this.#queue.attach(nodes);
    this.#questioners = new Set();
    this.#running = 0;
    this.#present = Promise.resolve(0);
    this.#presentMs = -Infinity;
  }

  get nowMs(): number {
    return this.#env.clock.monotonicMs();
  }

  /** Until `leave`. @throws ClosedError */
  enter(questioner: Questioner): void {
    if (this.#calls.isClosed) throw new ClosedError('watch', 'client');
    this.#questioners.add(questioner);
  }

  leave(questioner: Questioner): void {
    this.#questioners.delete(questioner);
    for (const [pending, reject] of questioner.questions) {
      this.#queue.drop(pending);
      reject(new ClosedError('watch', 'client'));
    }
    questioner.questions.clear();
  }

  /** Bytes of an answer, when a watcher has so many questions at a time. */
  pageBytes(questions: number): number {
    const all = BYTES_MAX / Math.max(1, this.#questioners.size);
    return Math.max(PAGE_BYTES_MIN, Math.floor(Math.min(PAGE_BYTES_MAX, all) / questions));
  }

  /** A version of the last moments, for places where nothing changes; 0: a region with an order of its own needs none. */
  present(): Promise<number> {
    const { nowMs } = this;
    if (!this.nodes.routes.isSplit) return Promise.resolve(0);
    if (nowMs - this.#presentMs < PRESENT_MS) return this.#present;
    this.#presentMs = nowMs;
    this.#present = this.#calls.timestamps.next(0, nowMs + WAIT_MS_SHORT).catch(() => 0);
    return this.#present;
  }

  get waitMs(): number {
    return this.#running < RUNNING_MAX ? WAIT_MS : WAIT_MS_SHORT;
  }

  /** @throws (rejects) as a call of a client */
  async ask(
    questioner: Questioner,
    regionId: number,
    call: Omit<ChangesCall, 'kind'>,
    clocks?: ReadonlyMap<Caller, number>,
  ): Promise<ChangesResult> {
    const { questions } = questioner;
    let asked: PendingCall | undefined;
    this.#running++;
    try {
      const result = await new Promise<unknown>((resolve, reject) => {
        const what = {
          call: { kind: 'changes', ...call },
          name: 'watch',
          write: new WriteName(),
          bytes: 0,
          regionId,
          deadlineMs: Infinity,
          clocks,
        } as const;
        asked = this.#queue.start(what, resolve, reject);
        if (asked !== undefined) questions.set(asked, reject);
      });
      return resultOf('changes', result as ChangesResult);
    } finally {
      this.#running--;
      if (asked !== undefined) questions.delete(asked);
    }
  }

  /** Behind an error: resolves when it may go better. @throws (rejects) what nothing can be done about */
  async recover(error: unknown): Promise<void> {
    const isOver = !(error instanceof NokvError) || error instanceof ClosedError;
    if (isOver) throw error;
    const lock = lockOf(error);
    if (lock !== undefined) {
      const isSettled = await this.#calls.settleLock(lock).catch(() => false);
      if (!isSettled) await this.#env.clock.sleep(AGAIN_MS);
    } else if (hasCode(error, 'NOKV_EPOCH') || error.retryable || hasCode(error, 'NOKV_TIMEOUT')) {
      await Promise.race([this.nodes.refresh(), this.#env.clock.sleep(AGAIN_MS)]);
    } else throw error;
  }

  sleep(ms: number): Promise<void> {
    return this.#env.clock.sleep(ms);
  }

  /** Ends all watchers. */
  close(): void {
    for (const questioner of [...this.#questioners]) {
      questioner.stop(new ClosedError('watch', 'client'));
    }
    void this.#queue.close();
  }
}
