/** The interfaces that the embedded and the cluster strategy for serving blocked clients share. */

import type { Clock } from '../../base/env.js';
import type { Backend, CommitSignal } from '../backend.js';
import type { ClientPause } from '../client/client-pause.js';
import type { ClosureRunner } from '../closure-runner.js';
import type { RedisError, Reply } from '../protocol/reply.js';
import type { WaitQueue, WaitQueues } from '../waiters/wait-queues.js';
import type { Waiter } from '../waiters/waiter.js';

export interface WaitQueueServer {
  /**
   * Retries the waiters in these queues, whose keys may have changed. The promise resolves once all possible waiters
   * are served, and never rejects.
   */
  serve(lines: Iterable<WaitQueue>): Promise<void> | undefined;
}

export interface ServingHost {
  readonly backend: Backend;
  readonly bodies: ClosureRunner;
  readonly clock: Clock;
  readonly pause: ClientPause;
  readonly waitLines: WaitQueues;
  errorReply(error: unknown): RedisError;
}

/** Removes a waiter from all wait queues, and answers its client. */
export type FinishWait = (waiter: Waiter, reply: Reply | undefined, signal: CommitSignal | undefined) => void;
