/** Enforces the rule that no asynchronous call syncs on the calling thread. */

import type { MemFs } from '../../src/tools/sim/env/mem-fs.js';

/**
 * Makes such a sync throw an error that the engine does not handle, unless the test already observes them. Returns
 * `fs`.
 */
export function forbidHostSyncs(fs: MemFs): MemFs {
  fs.onHostSync ??= (path) => {
    throw new Error(`The sync of ${path} blocks the application's thread`);
  };
  return fs;
}
