/** Waits until a cluster is healthy, for `nokv cluster health`. */

import type { Clock } from '../../base/env.js';
import { NokvError, type NokvErrorCode } from '../../base/errors.js';
import { Poller } from '../../base/time/poll.js';

const POLL_MS = 200;
/**
 * A survey fails with one of these codes if no node answers. Other errors, such as a wrong secret, say nothing about
 * health.
 */
export const NO_ANSWER: readonly NokvErrorCode[] = ['NOKV_IO', 'NOKV_BUSY', 'NOKV_TIMEOUT'];

/**
 * Repeats `findProblem` until it returns '' or `waitMs` has passed. Returns the last problem, or ''.
 * @throws (rejects) NokvError if the nodes refuse the caller
 */
export async function awaitHealth(findProblem: () => Promise<string>, clock: Clock, waitMs: number): Promise<string> {
  const poller = new Poller(clock, { timeoutMs: waitMs, delayMs: POLL_MS });
  for (; ; await poller.sleep()) {
    const problem = await findProblem().catch((error: unknown) => {
      if (!(error instanceof NokvError) || !NO_ANSWER.includes(error.code)) throw error;
      return `no node answers (${error.message})`;
    });
    if (problem === '' || poller.isOver) return problem;
  }
}
