/**
 * The permission that each RPC requires. The table must list every kind of call, and a kind that it does not list is
 * denied to all callers.
 * docs/internals/access-control.md gives the reasons for the entries.
 */

import { CATALOG_KEY } from '../../base/auth/catalog-codec.js';
import type { KeySet, Permissions } from '../../base/auth/permissions.js';
import { compareArrays } from '../../base/bytes/bytes.js';
import { containsKey, isEmptyRange, type RowRange } from '../../base/key-range.js';
import { isMarkerPutOf } from '../../cluster/raftstore/log-backup/log-marker.js';
import type { Call, Request } from '../../cluster/rpc/messages/calls.js';
import { type ClusterRecord, mergeRecords } from '../../cluster/rpc/messages/cluster-record.js';
import type { Unchanged, WriteCall } from '../../cluster/rpc/messages/kv.js';
import { TIMESTAMP_BATCH_MAX } from '../../cluster/rpc/messages/pd.js';
import { FAMILY_DEFAULT, FAMILY_LOCK, FAMILY_REPLICATED_SYSTEM, FAMILY_WRITE, ROW_FAMILIES } from '../../engine/key.js';

/** A permission that a caller lacks, worded to follow "needs". */
export type Need =
  | 'read access to these keys'
  | 'write access to these keys'
  | 'read access to all keys'
  | 'write access to all keys'
  | 'the role monitor'
  | 'the role admin'
  | 'the cluster secret'
  | 'a permission that does not exist';

/** Returns undefined if the caller may make the call. `record` is the node's cluster record. */
type Rule<C> = (call: C, caller: Permissions, record: ClusterRecord) => Need | undefined;

const anyUser: Rule<Call> = () => undefined;
const monitor = (_: Call, { isMonitor }: Permissions): Need | undefined => (isMonitor ? undefined : 'the role monitor');
const admin = (_: Call, { isAdmin }: Permissions): Need | undefined => (isAdmin ? undefined : 'the role admin');
const peer: Rule<Call> = (_, { isPeer }) => (isPeer ? undefined : 'the cluster secret');

const readsAll = (_: Call, { readable }: Permissions): Need | undefined =>
  readable.isAll ? undefined : 'read access to all keys';
const writesAll = (_: Call, { writable }: Permissions): Need | undefined =>
  writable.isAll ? undefined : 'write access to all keys';

const toRead = (isAllowed: boolean): Need | undefined => (isAllowed ? undefined : 'read access to these keys');
const toWrite = (isAllowed: boolean): Need | undefined => (isAllowed ? undefined : 'write access to these keys');

const readsRange: Rule<RowRange> = (range, caller) => toRead(hasRange(caller, caller.readable, range));

const RULES: { readonly [C in Call as C['kind']]: Rule<C> } = {
  // Reads.
  get: ({ family, keys }, caller) => {
    for (const key of keys) if (!hasRow(caller, caller.readable, family, key)) return toRead(false);
    return undefined;
  },
  scan: readsRange,
  estimate: readsRange,
  changes: readsRange,
  backup: readsRange,
  'content-digest': readsRange,
  // The store trusts the caller that the changes are complete, and serves the same result to the next backup follower.
  history: (call, caller) =>
    readsAll(call, caller) ?? toRead(call.parts.every((part) => hasRange(caller, caller.readable, part))),
  survey: readsAll,
  // Writes.
  write: (call, caller) => (raisesLogMarker(call, caller) ? undefined : needOfWrite(call, caller)),
  ingest: ({ family, first, last }, caller) =>
    toWrite(
      hasRange(caller, caller.writable, { family, start: first, end: last }) &&
        hasRow(caller, caller.writable, family, last),
    ),
  piece: ({ key }, { writable }) => toWrite(writable.has(key)),
  assemble: ({ family, key }, caller) => toWrite(hasRow(caller, caller.writable, family, key)),
  // The store cannot tell which rows the commands will touch.
  execute: writesAll,
  // Transactions. The right to write the primary key is the right to decide the transaction.
  prewrite: (call, caller) => needOfWrite(call, caller) ?? decidesTransaction(call, caller),
  resolve: decidesTransaction,
  validate: ({ unchanged }, caller) => toRead(hasReads(caller, caller.readable, unchanged)),
  // A reservation makes writers wait, so it counts as a write.
  reserve: ({ reads }, caller) => toWrite(hasReads(caller, caller.writable, reads)),
  // A large count would move the time of the cluster (timestamp-pacer.ts).
  timestamp: (call, caller) => (call.count > TIMESTAMP_BATCH_MAX ? writesAll(call, caller) : undefined),
  'region-timestamp': anyUser,
  // The state of the cluster. Every client needs routes, and gets the cluster record with its handshake.
  status: anyUser,
  record: (call, caller, record) => {
    if (call.merge === undefined) return undefined;
    return caller.readable.isAll && onlyNotesBackup(record, call.merge) ? undefined : admin(call, caller);
  },
  view: monitor,
  // The guard removes the connections of other users from the list.
  clients: (call, caller) => (call.step === 'list' ? undefined : admin(call, caller)),
  inspect: (call, caller) => monitor(call, caller) ?? readsInspected(call, caller),
  stores: (call, caller) => (call.step === 'look' ? monitor : admin)(call, caller),
  // Administration.
  access: admin,
  digest: admin,
  ids: admin,
  lead: admin,
  members: admin,
  split: admin,
  merge: admin,
  join: admin,
  forget: admin,
  'drop-history': admin,
  'realign-time': admin,
  compact: admin,
  recover: admin,
  report: peer,
  term: peer,
};

/** Returns the permission that the caller lacks for this request, or undefined if the request is allowed. */
export function needOf(request: Request, caller: Permissions, record: ClusterRecord): Need | undefined {
  const { call, restoreRun } = request;
  const rule = RULES[call.kind] as Rule<Call> | undefined;
  if (rule === undefined) return 'a permission that does not exist';
  if (caller.isPeer) return undefined;
  if (caller.readable.isEmpty && awaitsRoute(request)) return toRead(false);
  return (restoreRun === undefined ? undefined : admin(call, caller)) ?? rule(call, caller, record);
}

/**
 * True for a read that takes a snapshot and names no region. The client repeats such a read until it knows a route,
 * even if the read has no keys. A user without any grant of keys gets no routes, and would wait until the timeout.
 */
function awaitsRoute({ call, regionId }: Request): boolean {
  return regionId === 0 && call.kind === 'get' && call.at === undefined;
}

/** True for the calls that go to the audit log: those that need an administrator and change the cluster. */
export function isAdminAction(call: Call): boolean {
  switch (call.kind) {
    case 'access':
      return call.offer !== undefined;
    case 'record':
      return call.merge !== undefined;
    case 'stores':
      return call.step !== 'look';
    case 'clients':
      return call.step !== 'list';
    case 'recover':
      return call.step !== 'survey';
    case 'compact':
      return call.step === 'start';
    case 'digest':
    case 'ids':
      return false;
    default:
      return RULES[call.kind] === admin;
  }
}

/** The guard removes the names from the report of `space`. That of `find` has other keys, such as primary keys. */
function readsInspected(call: Extract<Call, { kind: 'inspect' }>, caller: Permissions): Need | undefined {
  const { question } = call;
  if (question.subject === 'space') return undefined;
  if (question.subject === 'find') return readsAll(call, caller);
  const { family, ranges } = question;
  return toRead(ranges.every((range) => hasRange(caller, caller.readable, { family, ...range })));
}

/** True if merging `other` records the next backup, and changes nothing else. */
function onlyNotesBackup(own: ClusterRecord, other: ClusterRecord): boolean {
  const isNext = other.lastBackup.revision === own.lastBackup.revision + 1;
  return isNext && mergeRecords(own, { ...other, lastBackup: own.lastBackup }) === own;
}

/** A backup follower needs only read access, but writes the marker of its log. */
function raisesLogMarker(write: WriteCall, caller: Permissions): boolean {
  if (!caller.readable.isAll || write.operations.length !== 1) return false;
  const rest = { ...write, operations: [] };
  const isOwnMarker = write.operations.every((one) => isMarkerPutOf(one, caller.user));
  return isOwnMarker && needOfWrite(rest, caller) === undefined;
}

function needOfWrite(write: Omit<WriteCall, 'kind'>, caller: Permissions): Need | undefined {
  const { readable, writable } = caller;
  for (const { family, key } of write.operations) {
    if (!hasRow(caller, writable, family, key)) return toWrite(false);
  }
  if (write.clears?.some((range) => !hasRange(caller, writable, range))) return toWrite(false);
  // The outcome of a condition reveals the row.
  for (const { family, key } of write.conditions) {
    if (!hasRow(caller, readable, family, key)) return toRead(false);
  }
  return toRead(write.unchanged === undefined || hasReads(caller, readable, write.unchanged));
}

function decidesTransaction(
  { transaction: { primary } }: Extract<Call, { kind: 'prewrite' | 'resolve' }>,
  caller: Permissions,
): Need | undefined {
  return toWrite(hasRow(caller, caller.writable, primary.family, primary.key));
}

function hasReads(caller: Permissions, keys: KeySet, reads: readonly Unchanged[]): boolean {
  for (const { family, rows } of reads) {
    const isAllowed =
      'key' in rows ? hasRow(caller, keys, family, rows.key) : hasRange(caller, keys, { family, ...rows });
    if (!isAllowed) return false;
  }
  return true;
}

/** A prefix applies to the column families that applications name. */
const isUserFamily = (family: number): boolean =>
  family === FAMILY_DEFAULT || family === FAMILY_LOCK || family === FAMILY_WRITE;

/**
 * The keys of the hidden families do not follow the prefixes of applications, so these rows need a grant of all keys.
 */
const hasHiddenFamily = (keys: KeySet, family: number): boolean => keys.isAll && ROW_FAMILIES.includes(family);

/** True if the caller may see a key. A key of an unknown column family needs a grant of all keys. */
export function mayReadKey(caller: Permissions, key: Uint8Array, family: number | undefined): boolean {
  return family === undefined ? caller.readable.isAll : hasRow(caller, caller.readable, family, key);
}

function hasRow(caller: Permissions, keys: KeySet, family: number, key: Uint8Array): boolean {
  if (isUserFamily(family)) return keys.has(key);
  const isCatalog = family === FAMILY_REPLICATED_SYSTEM && compareArrays(key, CATALOG_KEY) === 0;
  return caller.isAdmin || (hasHiddenFamily(keys, family) && !isCatalog);
}

function hasRange(caller: Permissions, keys: KeySet, range: RowRange): boolean {
  const { family, start, end } = range;
  if (isUserFamily(family)) return keys.covers(start, end);
  const hasCatalog = family === FAMILY_REPLICATED_SYSTEM && (containsKey(range, CATALOG_KEY) || isEmptyRange(range));
  return caller.isAdmin || (hasHiddenFamily(keys, family) && !hasCatalog);
}
