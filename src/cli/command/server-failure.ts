/** Ends the process of a server that cannot go on, so that its service manager restarts it. */

import type { NokvError } from '../../base/errors.js';
import { harmless } from '../../base/text/harmless-text.js';
import { exitStatusOf } from './exit-status.js';

/** The disk of a failed server may hang. The process then exits after this time without closing the rest. */
const STOP_MS_MAX = 5_000;

export interface Served {
  /** Resolves with the reason when the server cannot go on. It never rejects. */
  readonly failed: Promise<NokvError>;
  stop(): Promise<void>;
}

/**
 * Runs `serve`, and then stops the server. @throws the reason if the server fails first; otherwise what `serve` or
 * `stop` throws
 */
export async function serveUntilFailure(served: Served, serve: () => Promise<void>): Promise<void> {
  let failure: NokvError | void;
  try {
    failure = await Promise.race([serve(), served.failed]);
  } catch (error) {
    await served.stop();
    throw error;
  }
  if (failure === undefined) return served.stop();
  const { code, message } = failure;
  setTimeout(() => {
    process.stderr.write(`Error: ${harmless(message)} [${code}]\n`);
    process.exit(exitStatusOf(code));
  }, STOP_MS_MAX).unref();
  // Closing a failed database fails too, and that error would hide the reason.
  await served.stop().catch(() => undefined);
  throw failure;
}
