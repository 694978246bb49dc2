/**
 * Limits the connections that have not finished their TLS handshake. No client limit counts them yet, but each uses a
 * descriptor. When there are too many, the oldest is closed if it has had enough time, and otherwise the newest.
 */

import type { Server, Socket } from 'node:net';
import { performance } from 'node:perf_hooks';
import { descriptorLimit } from '../platform/descriptor-limit.js';

/** The share of the process's descriptors that pending handshakes may use. */
const SHARE = 1 / 8;
const COUNT_MIN = 16;
const COUNT_MAX = 4096;
/** A live client finishes its handshake within this time. */
const GIVEN_MS = 1000;

interface Waiting {
  readonly socket: Socket;
  readonly sinceMs: number;
}

export function limitHandshakes(server: Server): void {
  const countMax = Math.min(COUNT_MAX, Math.max(COUNT_MIN, Math.floor(descriptorLimit() * SHARE)));
  /** Oldest first, by the address of the client. */
  const all = new Map<string, Waiting>();
  server.on('connection', (socket: Socket) => {
    const name = nameOf(socket);
    all.set(name, { socket, sinceMs: performance.now() });
    socket.once('close', () => {
      if (all.get(name)?.socket === socket) all.delete(name);
    });
    if (all.size <= countMax) return;
    const [oldestName, oldest] = all.entries().next().value as [string, Waiting];
    const isStale = performance.now() - oldest.sinceMs > GIVEN_MS;
    all.delete(isStale ? oldestName : name);
    (isStale ? oldest.socket : socket).destroy();
  });
  server.on('secureConnection', (socket: Socket) => all.delete(nameOf(socket)));
}

function nameOf({ remoteAddress, remotePort }: Socket): string {
  return `${remoteAddress ?? ''} ${remotePort ?? 0}`;
}
