/** Ports for the servers of a test file. The drivers, which run without vitest, import port-blocks.ts directly. */
import { beforeAll, vi } from 'vitest';
import { FIRST_PORT, reserve } from './port-blocks.js';

export { freePort, freePorts } from './port-blocks.js';

/** For a test file whose clusters choose their own ports. Such files take turns, or one would take the port of another's stopped node. */
export function reserveDefaultPorts(): void {
  const timeout = 600_000;
  beforeAll(async () => {
    await vi.waitUntil(() => reserve(FIRST_PORT - 1), { timeout });
  }, timeout);
}
