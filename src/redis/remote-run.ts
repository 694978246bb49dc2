/**
 * The interface through which a cluster backend runs a command closure at the leader of its region instead of in the
 * gateway. A function cannot travel, so the gateway describes the closure as a program (programs.ts), and gets back the
 * outcome of its one run. Both are trees of reply values, which the backend transports without interpreting them. See
 * docs/internals/leader-execution.md.
 */

import type { Reply } from './protocol/reply.js';
import type { Script } from './script.js';

export interface RemoteRequest {
  readonly program: Reply;
  /** The approximate size of the program. */
  readonly bytes: number;
  readonly isReadOnly: boolean;
  readonly mayPublish: boolean;
  /** The scripts that the program names by their SHA-1. The backend sends them if the leader lacks them. */
  readonly scripts: readonly Script[];
}

/** The gateway from which programs come. */
export interface RemoteOrigin {
  /** Describes the gateway's settings and listeners for the programs of one call. */
  context(mayPublish: boolean): Reply;
  /** The time limit of a script in a worker thread. */
  readonly workerScriptMsMax: number;
  /** Counts the commands that the scripts of one call have run. */
  count(statistics: Reply): void;
}

/**
 * Submits each command of a read group as a request of `caller`, before it returns. The promise replaces the result of
 * the closure.
 */
export type Divide<T> = (caller: object) => Promise<T>;

export interface RemoteRun<T> {
  readonly origin: RemoteOrigin;
  /** Where the closure may run, apart from the gateway's thread. */
  readonly isForLeader: boolean;
  readonly isForWorker: boolean;
  /** True if all commands only read, so the gateway may fetch their keys before it runs them. */
  readonly isReadOnly: boolean;
  /** True if one of the commands runs a script or a function. */
  readonly hasScript: boolean;
  /** The number of arguments that one run has to handle. It is 0 for a read that can continue in steps. */
  readonly argumentCount: number;
  /**
   * Only a blocking pop has this function. It returns true once the wait has ended, for example because the client has
   * left. The program must then not be sent any more. The closure may still run in the gateway, where it takes nothing.
   */
  readonly isWithdrawn?: (() => boolean) | undefined;
  /** Only a read group has this function (session/read-groups.ts). */
  readonly divide?: Divide<T> | undefined;
  /**
   * Called before each attempt, when all earlier closures of the client have finished or are part of the same attempt.
   * Returns undefined if the closure has to run in the gateway, for example because it exceeds `bytesMax`. The default
   * is the limit of a leader.
   */
  describe(bytesMax?: number): RemoteRequest | undefined;
  /** Takes the outcome in place of a run of the closure. It returns or throws what that run would have. */
  accept(outcome: Reply): T;
}

/**
 * Thrown at a leader to give a program up. The program then has no effect there, and its closure runs in the gateway.
 */
export const ABANDONED = new Error('the command cannot run at the leader');
