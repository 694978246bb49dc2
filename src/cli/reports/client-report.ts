/** The text and the JSON of `nokv clients`. */

import { harmlessCell } from '../../base/text/harmless-text.js';
import { formatBytes, formatCount, formatCountOf, formatDuration } from '../../base/text/units.js';
import type { ConnectionReport, LockReport } from '../../cluster/rpc/messages/clients.js';
import type { ClientList, ListedConnection } from '../../library/client/admin/clients.js';
import { right, type Table } from '../format/table.js';

/** A running client sends a ping at least every 15 seconds (PING_IDLE_MS in rpc/format.ts). */
const STOPPED_MS = 20_000;
/** A running client sends a heartbeat every 2 seconds while it commits. */
const STOPPED_IN_COMMIT_MS = 3_000;
/** A running transaction's locks may lack a connection for a moment. A remark mentions only older ones. */
const OTHER_LOCKS_MS = 1_000;

/** The connections that come from one process. */
export interface Program {
  readonly name: string;
  readonly connections: readonly ListedConnection[];
  /** The time since any node has heard from the program. */
  readonly silentMs: number;
  /** The number of transactions that the program is committing. */
  readonly commits: number;
  /** True if the program has been silent for longer than a running one is. */
  readonly isSilent: boolean;
}

const hostOf = ({ address }: ConnectionReport): string => address.replace(/:\d+$/, '');
const sumOf = (locks: readonly LockReport[]): number => locks.reduce((sum, { count }) => sum + count, 0);
const transactionsOf = (locks: readonly LockReport[]): number => new Set(locks.map(({ startTs }) => startTs)).size;
const oldestOf = (locks: readonly LockReport[]): number => locks.reduce((most, one) => Math.max(most, one.ageMs), 0);

/**
 * Groups the connections, with the silent programs first and the cluster's own nodes last. A client chooses its name,
 * so the name alone would let it pass for the program of another user or machine. A connection without a name is a
 * group of its own.
 */
export function programsOf({ connections }: ClientList): Program[] {
  const groups = Map.groupBy(connections, (one) => JSON.stringify([one.program || one.id, one.user, hostOf(one)]));
  return [...groups.values()]
    .map(programOf)
    .sort((a, b) => rankOf(a) - rankOf(b) || a.name.localeCompare(b.name, 'en', { numeric: true }));
}

const isNode = ({ connections }: Program): boolean => connections.every(({ runsIn }) => runsIn !== '');
const rankOf = (program: Program): number => (program.isSilent ? 0 : isNode(program) ? 2 : 1);

/**
 * True for a store or PD member that sends no requests and holds nothing. Nodes keep such connections to each other,
 * and their number grows with the square of the cluster's size, so the table leaves them out.
 */
export function isIdleNode(program: Program): boolean {
  const isIdle = (one: ListedConnection): boolean =>
    one.traffic.requests === 0 && one.snapshotAgeMs === 0 && one.watches === 0;
  return isNode(program) && !program.isSilent && program.commits === 0 && program.connections.every(isIdle);
}

function programOf(connections: readonly ListedConnection[]): Program {
  const { program, runsIn } = connections[0] as ListedConnection;
  const silentMs = connections.reduce((least, one) => Math.min(least, one.silentMs), Infinity);
  const startTimestamps = connections.flatMap((one) => [...one.committing, ...one.locks.map((lock) => lock.startTs)]);
  const commits = new Set(startTimestamps).size;
  return {
    name: runsIn === '' ? program || '(unnamed)' : `${program} (${runsIn})`,
    connections,
    silentMs,
    commits,
    isSilent: silentMs > (commits > 0 ? STOPPED_IN_COMMIT_MS : STOPPED_MS),
  };
}

/** A connection that has just opened counts as one second old, so that its first request is no burst. */
function ratesOf({ traffic }: ConnectionReport): { requests: number; received: number; sent: number } {
  const seconds = Math.max(1, traffic.ms / 1000);
  return {
    requests: Math.round((10 * traffic.requests) / seconds) / 10,
    received: Math.round(traffic.receivedBytes / seconds),
    sent: Math.round(traffic.sentBytes / seconds),
  };
}

export function clientTable(programs: readonly Program[]): Table {
  const figures = ['Silent', 'Req/s', 'In/s', 'Out/s', 'Snapshot', 'Locks', 'Watches'].map(right);
  const rows = programs.flatMap(({ name, connections }) =>
    connections.map((one) => {
      const { requests, received, sent } = ratesOf(one);
      return [
        ...[name, one.user || '-', one.address, one.id, `${Math.floor(one.silentMs / 1000)} s`],
        ...[formatCount(Math.ceil(requests)), formatBytes(received), formatBytes(sent)],
        one.snapshotAgeMs === 0 ? '-' : formatDuration(one.snapshotAgeMs),
        ...[formatCount(sumOf(one.locks)), formatCount(one.watches)],
      ];
    }),
  );
  return { columns: ['Program', 'User', 'Address', 'Connection', ...figures], rows };
}

/** Returns a remark for each silent program, and one for the locks without a connection. */
export function clientRemarks(programs: readonly Program[], { otherLocks }: ClientList): string[] {
  const remarks = programs.filter(({ isSilent }) => isSilent).map(silenceRemark);
  const others = otherLocks.filter(({ ageMs }) => ageMs >= OTHER_LOCKS_MS);
  if (others.length === 0) return remarks;
  const fate = 'The stores remove the locks of a client that has died within half a minute.';
  return [...remarks, `No listed connection has taken ${locksText(others)}. ${fate}`];
}

function silenceRemark({ name, connections, silentMs, commits }: Program): string {
  const first = connections[0] as ListedConnection;
  const locks = connections.flatMap((one) => one.locks);
  const snapshotAgeMs = connections.reduce((most, one) => Math.max(most, one.snapshotAgeMs), 0);
  const unfinished = `It has left ${formatCountOf(commits, 'commit')} unfinished, so it may have held locks until they expired.`;
  return [
    `${harmlessCell(name)} at ${first.program === '' ? first.address : hostOf(first)}`,
    `has sent nothing for ${formatDuration(silentMs)}, so it may be stopped or cut off.`,
    ...(locks.length > 0 ? [`It holds ${locksText(locks)}.`] : commits > 0 ? [unfinished] : []),
    ...(snapshotAgeMs > 0 ? [`It holds a snapshot from ${formatDuration(snapshotAgeMs)} ago.`] : []),
  ].join(' ');
}

const locksText = (locks: readonly LockReport[]): string =>
  `${formatCountOf(sumOf(locks), 'lock')} of ${formatCountOf(transactionsOf(locks), 'transaction')}, ` +
  `begun up to ${formatDuration(oldestOf(locks))} ago`;

const locksJson = (locks: readonly LockReport[]): object => ({
  locks: sumOf(locks),
  oldest_lock_age_ms: locks.length === 0 ? null : oldestOf(locks),
});

export function clientsJson(programs: readonly Program[], { otherLocks, isOwnOnly, gaps }: ClientList): object {
  return {
    programs: programs.map(({ connections, silentMs, isSilent, commits }) => {
      const { program, user, runsIn } = connections[0] as ListedConnection;
      return {
        program: program || null,
        user: user || null,
        runs_in: runsIn || null,
        silent_ms: silentMs,
        is_silent: isSilent,
        unfinished_commits: commits,
        connections: connections.map(connectionJson),
      };
    }),
    without_connection: isOwnOnly ? null : locksJson(otherLocks),
    is_own_only: isOwnOnly,
    missing: gaps,
  };
}

function connectionJson(one: ListedConnection): object {
  const { requests, received, sent } = ratesOf(one);
  return {
    id: one.id,
    node: one.node,
    address: one.address,
    age_ms: one.ageMs,
    silent_ms: one.silentMs,
    requests_per_second: requests,
    received_bytes_per_second: received,
    sent_bytes_per_second: sent,
    snapshot_age_ms: one.snapshotAgeMs || null,
    ...locksJson(one.locks),
    watches: one.watches,
  };
}
