/**
 * The cost of a request, by which a node limits the work that it admits, and a client the work that it sends to a node.
 */

import { KIB, MIB } from '../../base/limits.js';
import type { Call, Failure, Result } from './messages/calls.js';
import { isBulkCall } from './messages/ingest.js';
import { type Condition, isPlainWrite, type RowOperation, type WriteCall } from './messages/kv.js';
import type { PrewriteCall } from './messages/txn.js';

/** The work of a request without any payload, as an equivalent number of bytes. */
const REQUEST_COST = KIB;
const SCAN_COST = 12 * KIB;
/** The work for each key of a request. */
const KEY_COST = 64;

/**
 * The cost of the writes, and of the reads, that a node admits at a time. It fits into the send buffer of a Raft
 * connection.
 */
export const NODE_COST_MAX = 16 * MIB;
/**
 * The cost that one client sends to a region at a time. It is below the budget of a node, so that it causes no refusals
 * by itself.
 */
export const CLIENT_COST_MAX = 12 * MIB;

/**
 * The `details.queue` of a NOKV_BUSY with which a node reports overload. Other causes, such as a leader transfer, have
 * none.
 */
const OVERLOADED_QUEUE = 'requests';

/** The byte of the column family `lock` (engine/key.ts). */
const FAMILY_LOCK = 0x20;

/**
 * A transaction holds locks or reservations while it waits for these calls. `resolve` includes commits, rollbacks and
 * heartbeats.
 */
const TRANSACTION_STEPS: ReadonlySet<Call['kind']> = new Set([
  'timestamp',
  'region-timestamp',
  'resolve',
  'validate',
  'reserve',
]);

export function sizeOfOperations(operations: readonly RowOperation[]): number {
  return operations.reduce((sum, one) => sum + one.key.length + (one.type === 'put' ? one.value.length : 0), 0);
}

/** Returns the size of the rows in a result, with an overhead of `rowBytes` for each. */
export function sizeOfResult(result: Result, rowBytes: number): number {
  const { kind } = result;
  if (kind === 'backup') return result.table?.content.length ?? 0;
  if (kind === 'execute') return result.output?.length ?? 0;
  let bytes = 0;
  if (kind === 'get') {
    for (const found of result.values) if (found !== undefined) bytes += rowBytes + found.value.length;
  } else if (kind === 'scan' || kind === 'changes') {
    for (const { key, value } of result.rows) bytes += rowBytes + key.length + (value?.length ?? 0);
  }
  return bytes;
}

/** `bytes` is the size of the call's payload. */
export function costOf(call: Call, bytes: number): number {
  if (call.kind === 'scan') return bytes + SCAN_COST;
  if (call.kind === 'get') return bytes + REQUEST_COST + KEY_COST * call.keys.length;
  const keys = call.kind === 'write' || call.kind === 'prewrite' ? call.operations.length : 0;
  return bytes + REQUEST_COST + KEY_COST * keys;
}

/**
 * True for the calls that keep a lock, a reservation or a snapshot alive, or that end one. Other calls may be waiting
 * for that end, so these calls never wait in a queue of the client, and a node admits them beyond its budgets. They
 * need no flow control, because only a caller that holds something sends them, and a client limits its callers that
 * take turns (client/write/grant-slots.ts).
 */
export function isKeepAlive(call: Call): boolean {
  if (call.kind === 'write' || call.kind === 'prewrite') return hasGrant(call) || isOnLease(call.conditions[0]);
  // A read of no keys renews a hold on a snapshot (client/history-hold.ts).
  if (call.kind === 'get') return call.keys.length === 0 || call.hasGrant === true;
  if (call.kind === 'scan') return call.hasGrant === true;
  return TRANSACTION_STEPS.has(call.kind);
}

/**
 * True for the write of a reservation's holder. A plain write names a holder only to claim its rows after it has met a
 * lock. One range lock can stop any number of plain writes, so they remain under flow control.
 */
const hasGrant = (call: WriteCall | PrewriteCall): boolean =>
  call.holder !== undefined && (call.kind === 'prewrite' || !isPlainWrite(call));

/**
 * A renewal or a release of a lock begins with a condition on the lease row, whose key ends in `ff 'l'`
 * (locks/lock-rows.ts). An acquisition does not. Recognizing the row needs no field in the request.
 */
function isOnLease(condition: Condition | undefined): boolean {
  if (condition?.family !== FAMILY_LOCK) return false;
  return condition.key.at(-2) === 0xff && condition.key.at(-1) === 0x6c;
}

/** True for the calls that bring a node new work. Admission control may delay or refuse them. */
export function isNewWork(call: Call): boolean {
  const { kind } = call;
  const isWork =
    kind === 'get' ||
    kind === 'write' ||
    kind === 'scan' ||
    kind === 'prewrite' ||
    kind === 'execute' ||
    isBulkCall(call);
  return isWork && !isKeepAlive(call);
}

/** True for new work that only reads, and therefore waits for neither replication nor a sync. */
export const isReadWork = (call: Call): boolean =>
  call.kind === 'execute' ? call.isReadOnly : call.kind === 'get' || call.kind === 'scan';

export const isOverload = ({ code, details }: Failure): boolean =>
  code === 'NOKV_BUSY' && details['queue'] === OVERLOADED_QUEUE;

/** The refusal of a request that has had no effect. */
export const BUSY: Failure = {
  code: 'NOKV_BUSY',
  message: 'Cannot accept the request: too many requests are in progress',
  hint: 'Retry after a moment, or send fewer requests at once',
  isRetryable: true,
  details: { queue: OVERLOADED_QUEUE },
};

export const RESPONSES_UNREAD: Failure = {
  ...BUSY,
  message: 'Cannot accept the request: the client has not read earlier responses yet',
};
