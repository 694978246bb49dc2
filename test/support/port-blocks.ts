/**
 * Hands out loopback ports that stay free while their server is down, so that a test can restart a node. They lie below
 * the range that the system assigns, and each process reserves a block of them by listening on the block's first port.
 */

import { createServer, type Server } from 'node:net';
import { isFree } from '../../src/env/node-processes.js';

export const FIRST_PORT = 12_000;
const BLOCK_PORTS = 32;
const BLOCKS = 200;

/** Listens on the port without keeping the process alive. Resolves to undefined if the port is taken. */
export function reserve(port: number): Promise<Server | undefined> {
  return new Promise((resolve) => {
    const server = createServer().unref();
    server.once('error', () => resolve(undefined));
    server.listen(port, '127.0.0.1', () => resolve(server));
  });
}

async function* reservedPorts(): AsyncGenerator<number, never> {
  for (let i = 0; i < BLOCKS; i++) {
    const first = FIRST_PORT + ((process.pid + i) % BLOCKS) * BLOCK_PORTS;
    if ((await reserve(first)) === undefined) continue;
    for (let port = first + 1; port < first + BLOCK_PORTS; port++) {
      if (await isFree(port)) yield port;
    }
  }
  throw new Error('All ports for tests are in use');
}

const ports = reservedPorts();

/** Never returns the same port twice. */
export async function freePort(): Promise<number> {
  return (await ports.next()).value;
}

export function freePorts(count: number): Promise<number[]> {
  return Promise.all(Array.from({ length: count }, freePort));
}
