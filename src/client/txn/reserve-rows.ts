/**
 * The client's side of reservations (raftstore/write/reservations.ts). A reservation is only advice, so this file ignores failures: the
 * caller then goes on without its turn, and its own calls report an outage.
 */
import type { Clock } from '../../base/env.js';
import { hasCode, TimeoutError } from '../../base/errors.js';
import { containsKey } from '../../raftstore/region/contains.js';
import type { Result } from '../../rpc/messages/calls.js';
import type { Unchanged } from '../../rpc/messages/kv.js';
import { type ReserveCall, type RowKey, STILL_WAITING } from '../../rpc/messages/txn.js';
import type { Route } from '../routing/routes.js';
import type { Write, WritePart } from './split-write.js';

/** The interval between the renewals of a reservation, and the number of reads that each of them names. */
const RENEW_MS = 500;
const RENEWED_READS_MAX = 100;

export interface ReserveHost {
  readonly clock: Pick<Clock, 'monotonicMs' | 'sleep'>;
  split(write: Write): readonly WritePart[] | undefined;
  isClosed(): boolean;
  /** Sends a call, and sends it again after any lock that it meets has ended. It takes at most the client's `timeoutMs`. */
  send(call: ReserveCall, route: Route, endMs: number): Promise<Result>;
  /** Like `send`, but rejects when the call meets a lock. */
  sendOnce(call: ReserveCall, route: Route, endMs: number): Promise<Result>;
}

export interface ReserveRequest extends Pick<ReserveCall, 'holder' | 'leaseMs' | 'reads'> {
  /** The monotonic time at which the transaction first waited for a turn. */
  readonly sinceMs: number;
  /** These rows are reserved instead of `reads` if the user may not write all of those. */
  readonly written: readonly RowKey[];
  /** If true, the lease is renewed until the reservation is released. */
  readonly isRenewed: boolean;
}

/** Names a row in a reservation, which ignores the other fields of a read. */
export function asRead({ family, key }: RowKey): Unchanged {
  return { family, rows: { key }, since: 0, expiresAt: 0 };
}

/**
 * Waits in the leaders' queues until the rows are reserved, or until the monotonic time `endMs`. Resolves to a function that ends the
 * reservation, and never rejects.
 */
export async function reserveRows(
  host: ReserveHost,
  request: ReserveRequest,
  endMs: number,
): Promise<() => void> {
  const write = { conditions: [], unchanged: request.reads, operations: [] };
  // All clients reserve regions in the same order, so that they do not wait for each other in a cycle.
  const parts = (host.split(write) ?? []).toSorted((a, b) => a.route.regionId - b.route.regionId);
  for (const { route, unchanged } of parts) {
    let failure = await waitForTurn(host, request, route, unchanged, endMs);
    if (hasCode(failure, 'NOKV_DENIED')) {
      const written = request.written.filter(({ key }) => containsKey(route, key)).map(asRead);
      if (written.length > 0) failure = await waitForTurn(host, request, route, written, endMs);
    }
    if (failure instanceof TimeoutError) break;
  }
  const release = (): void => {
    const untilMs = host.clock.monotonicMs() + request.leaseMs;
    for (const { route } of parts)
      host.send(callOf(host, request, []), route, untilMs).catch(() => undefined);
  };
  return request.isRenewed ? renewUntilReleased(host, request, parts, release) : release;
}

/** Repeats the call for as long as the leader reports a line. Resolves to the error of the last call, if it has failed. */
async function waitForTurn(
  host: ReserveHost,
  request: ReserveRequest,
  route: Route,
  reads: readonly Unchanged[],
  endMs: number,
): Promise<unknown> {
  try {
    while (host.clock.monotonicMs() < endMs) {
      const result = await host.send(callOf(host, request, reads), route, endMs);
      if (result.kind !== 'write' || result.unmet !== STILL_WAITING) break;
    }
    return undefined;
  } catch (error) {
    return error;
  }
}

/** Returns a function that stops the renewals and then calls `release`. */
function renewUntilReleased(
  host: ReserveHost,
  request: ReserveRequest,
  parts: readonly WritePart[],
  release: () => void,
): () => void {
  const state = { isOver: false, renewing: Promise.resolve() as Promise<unknown> };
  // A renewal names only the first reads, which it reserves again at a new leader. It is refused once the holder has locked them.
  const renew = ({ route, unchanged }: WritePart): Promise<Result> => {
    const call = callOf(host, request, unchanged.slice(0, RENEWED_READS_MAX));
    return host.sendOnce(call, route, host.clock.monotonicMs() + request.leaseMs);
  };
  void (async () => {
    for (;;) {
      await host.clock.sleep(RENEW_MS);
      if (state.isOver || host.isClosed()) return;
      await (state.renewing = Promise.allSettled(parts.map(renew)));
    }
  })();
  return () => {
    state.isOver = true;
    // A renewal that overtook the release would reserve its rows again.
    void state.renewing.then(release);
  };
}

function callOf(
  { clock }: ReserveHost,
  { holder, leaseMs, sinceMs }: ReserveRequest,
  reads: readonly Unchanged[],
): ReserveCall {
  const waitedMs = Math.round(clock.monotonicMs() - sinceMs);
  return { kind: 'reserve', holder, leaseMs, waitedMs, reads };
}
