/**
 * Protects Redis data from the gateways and tools of protocol version 3, once the cluster version has been raised.
 *
 * Such a gateway opens its connections like any other client, and obeys no stored marker: it takes a head of an unknown
 * type for a string, and its reaper deletes the rows of that collection. A store therefore refuses the writes that only
 * a gateway sends. It also refuses to return a value in a newer layout, which the gateway would misread and
 * `nokv export` would copy without its elements. All other calls look like those of a plain client and stay allowed.
 * See docs/reference/earlier-releases.md.
 */

import { refused, type Reply } from '../../cluster/raftstore/responses.js';
import { VERSION_OF_CLUSTER_RECORD } from '../../cluster/rpc/format.js';
import type { Call } from '../../cluster/rpc/messages/calls.js';
import { CLUSTER_VERSION_OF_PROTOCOL_4, type Remote } from '../../cluster/rpc/messages/cluster-record.js';
import type { RowOperation } from '../../cluster/rpc/messages/kv.js';
import { FAMILY_DEFAULT } from '../../engine/key.js';
import { hasNewLayout } from '../../redis/backend/embedded/new-layouts.js';
import { hasHeadMark } from '../../redis/rows/head.js';
import { isGatewayRow } from '../../redis/rows/row-keys.js';

const TOO_OLD = refused(
  'NOKV_REFUSED',
  'Cannot change Redis collections or flush databases: this gateway is older than the cluster version',
  { hint: 'Upgrade nokv where the gateway runs' },
);

const TOO_OLD_TO_READ = refused(
  'NOKV_REFUSED',
  'Cannot read a Redis key: it has a layout that this version of nokv does not know',
  { hint: 'Upgrade nokv where the gateway or the command runs' },
);

export function isOlderThanCluster({ protocol }: Remote, clusterVersion: number): boolean {
  return protocol < VERSION_OF_CLUSTER_RECORD && clusterVersion >= CLUSTER_VERSION_OF_PROTOCOL_4;
}

/** Returns undefined if an older caller may make this call. */
export function olderWriteRefusal(call: Call): Reply | undefined {
  if (call.kind !== 'write' && call.kind !== 'prewrite') return undefined;
  // A plain client of that version clears a range with single deletes. Only FLUSHDB, FLUSHALL and the reaper send
  // ranges.
  const { clears = [], operations } = call;
  return clears.length > 0 || operations.some(putsCollection) ? TOO_OLD : undefined;
}

/** Returns undefined if an older caller may get this reply. */
export function olderReadRefusal({ result }: Reply): Reply | undefined {
  if (result?.kind !== 'get' && result?.kind !== 'scan') return undefined;
  const rows = result.kind === 'get' ? result.values : result.rows;
  const hasNew = rows.some((row) => row !== undefined && hasNewLayout(row.value));
  return hasNew ? TOO_OLD_TO_READ : undefined;
}

function putsCollection(operation: RowOperation): boolean {
  if (operation.type !== 'put' || operation.family !== FAMILY_DEFAULT) return false;
  return hasHeadMark(operation.value) || isGatewayRow(operation.key);
}
