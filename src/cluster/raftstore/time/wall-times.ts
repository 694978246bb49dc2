/**
 * Converts between the wall times of clients and the cluster time of a realigned cluster, which is ahead of them by a
 * fixed offset. Stored expiries and timestamps are always in cluster time, so nothing on disk changes and no expired
 * row returns. Pure. See docs/internals/placement-driver.md.
 *
 * A read snapshot with a version is not converted in either direction: it comes from a store or from a timestamp, and
 * clients only send it back. The caller of a digest converts its time itself (client/admin).
 */

import type { Call, Request, Result } from '../../rpc/messages/calls.js';
import type { RowOperation } from '../../rpc/messages/kv.js';
import type { Reply } from '../responses.js';

interface Expiring {
  readonly expiresAt: number;
}

/** Returns the request with its wall times converted to cluster time. */
export function toClusterTime(request: Request, offsetMs: number): Request {
  return offsetMs === 0 ? request : { ...request, call: shiftCall(request.call, offsetMs) };
}

/** Returns the reply with its cluster times converted to wall time. */
export function toWallTime(reply: Reply, offsetMs: number): Reply {
  if (offsetMs === 0 || reply.result === undefined) return reply;
  return { ...reply, result: shiftResult(reply.result, -offsetMs) };
}

function shiftCall(call: Call, byMs: number): Call {
  const shiftPut = (one: RowOperation): RowOperation => (one.type === 'put' ? shiftExpiry(one, byMs) : one);
  switch (call.kind) {
    case 'write':
    case 'prewrite': {
      const unchanged = call.unchanged?.map((read) => shiftExpiry(read, byMs));
      const operations = call.operations.map(shiftPut);
      return { ...call, operations, ...(unchanged === undefined ? {} : { unchanged }) };
    }
    case 'ingest':
      return { ...call, expiryShiftMs: byMs };
    case 'assemble':
      return shiftExpiry(call, byMs);
    case 'validate':
      return { ...call, unchanged: call.unchanged.map((read) => shiftExpiry(read, byMs)) };
    case 'get':
    case 'scan':
      if (call.at?.version !== 0) return call;
      return { ...call, at: { ...call.at, timeMs: shift(call.at.timeMs, byMs) } };
    default:
      return call;
  }
}

function shiftResult(result: Result, byMs: number): Result {
  switch (result.kind) {
    case 'get': {
      const values = result.values.map((value) => value && shiftExpiry(value, byMs));
      return { ...result, values, nowMs: shift(result.nowMs, byMs) };
    }
    case 'scan': {
      const rows = result.rows.map((row) => shiftExpiry(row, byMs));
      return { ...result, rows, nowMs: shift(result.nowMs, byMs) };
    }
    case 'changes':
      return { ...result, rows: result.rows.map((row) => shiftExpiry(row, byMs)) };
    default:
      return result;
  }
}

export function shiftExpiry<T extends Expiring>(row: T, byMs: number): T {
  return row.expiresAt === 0 ? row : { ...row, expiresAt: shift(row.expiresAt, byMs) };
}

/** The result is never 0, which means "does not expire". */
function shift(timeMs: number, byMs: number): number {
  return Math.min(Number.MAX_SAFE_INTEGER, Math.max(1, timeMs + byMs));
}
