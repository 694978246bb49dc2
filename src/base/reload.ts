/**
 * The list of things that this process reads again on SIGHUP, such as certificates. The command line installs the
 * signal handler, so a program that uses the library never gets one.
 */

import type { Log } from './env.js';
import { NokvError } from './errors.js';

interface Reloadable {
  readonly what: string;
  readonly reload: () => boolean;
}

// eslint-disable-next-line no-restricted-syntax -- A signal concerns the whole process, and so does this list.
const reloadables = new Set<Reloadable>();

/**
 * Registers `reload` for every SIGHUP, and returns the function that removes it. `reload` returns whether anything has
 * changed. If the new input is bad, it must throw and keep the old state. `what` names it in the log, so it must not
 * contain a secret.
 */
export function onReload(what: string, reload: () => boolean): () => void {
  const reloadable = { what, reload };
  reloadables.add(reloadable);
  return () => void reloadables.delete(reloadable);
}

/** Runs all registered functions, and logs the result of each. A failure does not stop the others. */
export function reloadAll(log: Log): void {
  if (reloadables.size === 0) log.write('info', 'SIGHUP ignored; send SIGTERM to stop');
  for (const { what, reload } of [...reloadables]) {
    try {
      log.write('info', 'reloaded', { what, is_changed: reload() });
    } catch (error) {
      const reason = error instanceof Error ? error.message : String(error);
      const hint = error instanceof NokvError ? error.hint : undefined;
      log.write('error', 'reload failed; the old settings stay in use', { what, reason, hint });
    }
  }
}
