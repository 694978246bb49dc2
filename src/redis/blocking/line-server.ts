/** What the two ways of serving blocked clients share. */
import type { Clock } from '../../base/env.js';
import type { Backend, CommitSignal } from '../backend.js';
import type { Bodies } from '../bodies.js';
import type { ClientPause } from '../session/client-pause.js';
import type { RedisError, Reply } from '../protocol/reply.js';
import type { WaitLine, WaitLines } from './wait-lines.js';
import type { Waiter } from './waiter.js';

export interface LineServer {
  /** The keys of these lines may have changed. A promise resolves when those who could be served are; it never rejects. */
  serve(lines: Iterable<WaitLine>): Promise<void> | undefined;
}

export interface ServingHost {
  readonly backend: Backend;
  readonly bodies: Bodies;
  readonly clock: Clock;
  readonly pause: ClientPause;
  readonly waitLines: WaitLines;
  errorReply(error: unknown): RedisError;
}

/** Takes a waiter out of all lines, and answers its client. */
export type FinishWait = (
  waiter: Waiter,
  reply: Reply | undefined,
  signal: CommitSignal | undefined,
) => void;
