/**
 * The client's side of reservations (raftstore/execute/reservations.ts). A reservation is only advice, so this file
 * ignores failures: the caller then goes on without its grant, and its own calls report an outage.
 */

import { hasCode, TimeoutError } from '../../../base/errors.js';
import { compareStarts, type RowRange } from '../../../base/key-range.js';
import type { Result } from '../../../cluster/rpc/messages/calls.js';
import type { Unchanged } from '../../../cluster/rpc/messages/kv.js';
import { type ReserveCall, type RowKey, STILL_WAITING } from '../../../cluster/rpc/messages/txn.js';
import { CallContext } from '../routing/call-context.js';
import type { RegionCalls } from '../routing/region-calls.js';
import type { Route } from '../routing/routes.js';
import type { GrantSlots } from './grant-slots.js';
import { splitWrite, type WritePart } from './split-write.js';

/** The interval between the renewals of a reservation, and the number of reads that each of them names. */
const RENEW_MS = 500;
const RENEWED_READS_MAX = 100;

export interface ReserveRequest extends Pick<ReserveCall, 'holder' | 'leaseMs' | 'reads'> {
  /** The monotonic time at which the application's call began. */
  readonly sinceMs: number;
  /**
   * In a region in which the user may not write all of `reads`, the first of these lists that the user may write is
   * reserved.
   */
  readonly fallbacks: readonly (readonly Unchanged[])[];
  /** The approximate size of the write and its reservation. */
  readonly bytes: number;
  /** If true, the lease is renewed until the reservation is released. */
  readonly isRenewed: boolean;
}

export interface Reserved {
  /**
   * True if a request has timed out, because of an outage or a lock that lasts. After other failures the caller just
   * has no grant.
   */
  readonly hasTimedOut: boolean;
  release(): void;
}

/** Names a row in a reservation, which ignores the other fields of a read. */
export function asRead({ family, key }: RowKey): Unchanged {
  return { family, rows: { key }, since: 0, expiresAt: 0 };
}

export function rangeAsRead({ family, start, end }: RowRange): Unchanged {
  return { family, rows: { start, end }, since: 0, expiresAt: 0 };
}

/**
 * Waits in the leaders' queues until the rows are reserved and free of locks, or until the monotonic time `endMs`.
 * Resolves to undefined if the call has not even got a slot by then (grant-slots.ts). It never rejects.
 */
export async function reserveRows(
  regions: RegionCalls,
  slots: GrantSlots,
  request: ReserveRequest,
  endMs: number,
): Promise<Reserved | undefined> {
  // The rows on which the call has lost come first.
  const [lostIn] = split(regions, request.reads.slice(0, 1));
  const freeSlot = await slots.take(lostIn?.route.regionId ?? 0, request.bytes, endMs);
  if (freeSlot === undefined) return undefined;
  // All clients reserve regions in key order, so that they do not wait for each other in a cycle.
  const parts = split(regions, request.reads).toSorted((a, b) => compareStarts(a.route.start, b.route.start));
  let hasTimedOut = false;
  for (const { route, unchanged } of parts) {
    let error = await waitForGrant(regions, request, route, unchanged, endMs);
    for (const fallback of request.fallbacks) {
      if (!hasCode(error, 'NOKV_DENIED')) break;
      const rows = split(regions, fallback).find((part) => part.route === route)?.unchanged ?? [];
      if (rows.length > 0) error = await waitForGrant(regions, request, route, rows, endMs);
    }
    hasTimedOut = error instanceof TimeoutError;
    if (hasTimedOut) break;
  }
  const release = (): void => {
    const untilMs = regions.nowMs() + request.leaseMs;
    for (const { route } of parts) {
      sendOnce(regions, callOf(regions, request, []), route, untilMs).catch(() => undefined);
    }
    freeSlot();
  };
  if (!request.isRenewed) return { hasTimedOut, release };
  return { hasTimedOut, release: renewUntilReleased(regions, request, parts, release) };
}

const split = ({ routes }: RegionCalls, unchanged: readonly Unchanged[]): readonly WritePart[] =>
  splitWrite(routes, { conditions: [], unchanged, operations: [] }) ?? [];

/**
 * Repeats the call for as long as the leader reports a line. Resolves to the error of the last call, if it has failed.
 */
async function waitForGrant(
  regions: RegionCalls,
  request: ReserveRequest,
  route: Route,
  reads: readonly Unchanged[],
  endMs: number,
): Promise<unknown> {
  try {
    while (regions.nowMs() < endMs) {
      const context = regions.queue.begin('reserve');
      context.deadlineMs = Math.min(context.deadlineMs, endMs);
      const result = await regions.send(context, callOf(regions, request, reads), 0, route);
      if (result.kind !== 'write' || result.unmet !== STILL_WAITING) break;
    }
    return undefined;
  } catch (error) {
    return error;
  }
}

/** Returns a function that stops the renewals and then calls `release`. */
function renewUntilReleased(
  regions: RegionCalls,
  request: ReserveRequest,
  parts: readonly WritePart[],
  release: () => void,
): () => void {
  const state = { isOver: false, renewing: Promise.resolve() as Promise<unknown> };
  // A renewal names only the first reads, which it reserves again at a new leader. It is refused once the holder has
  // locked them.
  const renew = ({ route, unchanged }: WritePart): Promise<Result> => {
    const call = callOf(regions, request, unchanged.slice(0, RENEWED_READS_MAX));
    return sendOnce(regions, call, route, regions.nowMs() + request.leaseMs);
  };
  void (async () => {
    for (;;) {
      await regions.env.clock.sleep(RENEW_MS);
      if (state.isOver || regions.queue.isClosed) return;
      await (state.renewing = Promise.allSettled(parts.map(renew)));
    }
  })();
  return () => {
    state.isOver = true;
    // A renewal that overtook the release would reserve its rows again.
    void state.renewing.then(release);
  };
}

/** Unlike `RegionCalls.send`, this rejects when the call meets a lock. */
const sendOnce = ({ env, queue }: RegionCalls, call: ReserveCall, route: Route, endMs: number): Promise<Result> =>
  queue.run(new CallContext(env, 'reserve', endMs), call, 0, route.regionId);

function callOf(
  regions: RegionCalls,
  { holder, leaseMs, sinceMs }: ReserveRequest,
  reads: readonly Unchanged[],
): ReserveCall {
  const waitedMs = Math.round(regions.nowMs() - sinceMs);
  return { kind: 'reserve', holder, leaseMs, waitedMs, reads };
}
