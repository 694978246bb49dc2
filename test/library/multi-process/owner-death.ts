/** Kills the owner of a `LocalMachine`, whose threads share one disk. */

import type { LocalMachine, Process } from './local-machine.js';

/**
 * From this call on, the owner that `host` has started changes no file, and reaches none of the `members`. The promise
 * resolves when its lock is free. No other process may write files meanwhile.
 */
export async function killOwner(machine: LocalMachine, host: Process, members: readonly Process[]): Promise<void> {
  const fault = machine.fs.injectFault({ errno: 'EIO', times: Infinity });
  for (const { end } of members) end?.destroy();
  host.stopOwner?.();
  await machine.quiet();
  fault.cancel();
}
