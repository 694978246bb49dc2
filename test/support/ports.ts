/** Ports for the servers of a test file. The drivers, which run without vitest, import port-blocks.ts directly. */

import { join } from 'node:path';
import { beforeAll, vi } from 'vitest';
import { FIRST_PORT, reserve } from './port-blocks.js';

export { freePort, freePorts } from './port-blocks.js';

const LANES = 8;
const timeout = 600_000;

/** For a test file that needs the default ports. Such files take turns, also across checkouts. */
export function reserveDefaultPorts(): void {
  beforeAll(async () => {
    const reservation = await vi.waitUntil(() => reserve(FIRST_PORT - 1), { timeout });
    return () => reservation.close();
  }, timeout);
}

/**
 * For a test file whose clusters choose their own ports. Its child processes search only a share of the ports
 * (port-lane.cjs), or they could take the port of another file's stopped node.
 */
export function reserveClusterPorts(): void {
  beforeAll(async () => {
    let lane = 0;
    const reserveNext = () => {
      lane = (lane + 1) % LANES;
      return reserve(FIRST_PORT - 2 - lane);
    };
    const reservation = await vi.waitUntil(reserveNext, { timeout });
    const preload = JSON.stringify(join(import.meta.dirname, 'port-lane.cjs'));
    vi.stubEnv('TEST_PORT_LANE', `${lane}/${LANES}`);
    vi.stubEnv('NODE_OPTIONS', `${process.env['NODE_OPTIONS'] ?? ''} --require ${preload}`);
    return () => reservation.close();
  }, timeout);
}
