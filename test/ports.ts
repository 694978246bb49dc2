/**
 * Ports for the servers of one test file. They stay free while a server is down: they lie below the ports that the system
 * hands out, and each process reserves a block of them by listening on its first port.
 */
import { createServer } from 'node:net';
import { beforeAll, vi } from 'vitest';
import { isFree } from '../src/env/node-processes.js';

const FIRST_PORT = 12_000;
const BLOCK_PORTS = 32;
const BLOCKS = 200;

function reserve(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer().unref();
    server.once('error', () => resolve(false));
    server.listen(port, '127.0.0.1', () => resolve(true));
  });
}

async function* reservedPorts(): AsyncGenerator<number, never> {
  for (let i = 0; i < BLOCKS; i++) {
    const first = FIRST_PORT + ((process.pid + i) % BLOCKS) * BLOCK_PORTS;
    if (!(await reserve(first))) continue;
    for (let port = first + 1; port < first + BLOCK_PORTS; port++) {
      if (await isFree(port)) yield port;
    }
  }
  throw new Error('All ports for tests are in use');
}

const ports = reservedPorts();

/** Never the same one twice. */
export async function freePort(): Promise<number> {
  return (await ports.next()).value;
}

export function freePorts(count: number): Promise<number[]> {
  return Promise.all(Array.from({ length: count }, freePort));
}

/** For a test file whose clusters choose their own ports. Such files take turns: one would take the port of another's stopped node. */
export function reserveDefaultPorts(): void {
  const timeout = 600_000;
  beforeAll(async () => {
    await vi.waitUntil(() => reserve(FIRST_PORT - 1), { timeout });
  }, timeout);
}
