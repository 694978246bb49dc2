/**
 * A file whose appearance asks a detached process to stop. It replaces SIGTERM where that signal is missing or unsafe
 * to send.
 */

import { existsSync } from 'node:fs';

/** The variable in which the parent process names the file. */
export const STOP_FILE_VARIABLE = 'NOKV_INTERNAL_STOP_FILE';

const POLL_MS = 200;

/** Calls `onStop` repeatedly while the stop file of this process exists. Returns the function that ends the watch. */
export function watchStopFile(onStop: () => void): () => void {
  const path = process.env[STOP_FILE_VARIABLE];
  if (path === undefined) return () => undefined;
  const timer = setInterval(() => {
    if (existsSync(path)) onStop();
  }, POLL_MS).unref();
  return () => clearInterval(timer);
}
