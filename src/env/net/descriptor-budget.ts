/**
 * Keeps incoming connections from using up the file descriptors of the process. All listeners share one budget, and a
 * connection beyond it is closed at once. The rest of the descriptors are a reserve for files, worker threads and
 * outgoing connections.
 */

import type { Server, Socket } from 'node:net';
import { performance } from 'node:perf_hooks';
import { readOpenFilesMax } from '../node-host.js';
import { descriptorLimit } from '../platform/descriptor-limit.js';

/** Clients must leave half of the descriptors free, within these bounds. */
const RESERVE_MIN = 64;
const RESERVE_MAX = 256;
/**
 * Connections may use this share of that reserve, so that other nodes still get in, and surplus clients can be told why
 * they do not.
 */
const LENT_SHARE = 1 / 4;
/** An operator can change the limit of a running process, so it is read again after this time. */
const LIMIT_FRESH_MS = 250;
/** The process counts as short of descriptors for this long after it has closed a connection. */
const SHORTAGE_MS = 30_000;

let limit: number | undefined;
let limitReadMs = Number.NEGATIVE_INFINITY;
let refusedMs = Number.NEGATIVE_INFINITY;
let accepted = 0;

const reserveOf = (descriptors: number): number => Math.min(RESERVE_MAX, Math.max(RESERVE_MIN, descriptors / 2));

function currentLimit(): number {
  const nowMs = performance.now();
  if (limit === undefined || nowMs - limitReadMs > LIMIT_FRESH_MS) {
    limitReadMs = nowMs;
    limit = readOpenFilesMax() ?? limit ?? descriptorLimit();
  }
  return limit;
}

/** The number of clients that the servers of this process may admit together. */
export function clientsRoom(): number {
  const descriptors = currentLimit();
  return Math.max(1, Math.floor(descriptors - reserveOf(descriptors)));
}

/** Counts an accepted socket until it closes. Returns false, and closes the socket, if the budget is used up. */
export function admitSocket(socket: Socket): boolean {
  if (accepted >= clientsRoom() + LENT_SHARE * reserveOf(currentLimit())) {
    refusedMs = performance.now();
    socket.destroy();
    return false;
  }
  accepted++;
  socket.once('close', () => accepted--);
  return true;
}

/** Subjects all connections of a TLS or HTTP server to the budget. */
export function budgetConnections(server: Server): void {
  server.on('connection', admitSocket);
}

/** True if the budget has recently been used up. */
export function isShortOfDescriptors(): boolean {
  return performance.now() - refusedMs < SHORTAGE_MS;
}
