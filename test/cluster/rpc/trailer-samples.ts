/** Every message that has a trailer, with the combinations of optional fields that nodes and clients send. */

import type { Call, Result } from '../../../src/cluster/rpc/messages/calls.js';
import { BLANK_RECORD, type ClusterRecord } from '../../../src/cluster/rpc/messages/cluster-record.js';
import type { PeerMessage } from '../../../src/cluster/rpc/messages/peer.js';
import type { NodeStatus } from '../../../src/cluster/rpc/messages/status.js';
import { snapshotStatus, statusOf } from '../pd/reports.js';

const clock = { wallMs: 1, offsetMs: 2, timeMs: 3 };
const alarms = [{ kind: 'disk-full', regionId: 0, detail: 'ENOSPC', ageMs: 4 }];
const snapshots = [snapshotStatus({ phase: 'failed', sentBytes: 2 ** 40, problem: 'naïve' })];
const load = { uptimeMs: 9, diskBytes: 2 ** 40, reads: [0, 5], writes: [] };

const STATUSES: readonly NodeStatus[] = [
  {},
  { alarms },
  { alarms: [], isEncrypted: true },
  { clock, alarms, snapshots: [] },
  { clock, alarms: [], isEncrypted: true, snapshots, hasGuessedSizes: true },
  { clock, alarms: [], snapshots: [], load },
  { clock, alarms, isEncrypted: true, snapshots, hasGuessedSizes: true, load },
].map((trailer) => ({ ...statusOf(1, []), ...trailer }));

const PLAIN: ClusterRecord = { ...BLANK_RECORD, identity: 7, version: 4 };
export const RECORDS: readonly ClusterRecord[] = [PLAIN, { ...PLAIN, encryption: { value: 2, revision: 300 } }];

export const CALLS: readonly Call[] = [
  ...STATUSES.map((status) => ({ kind: 'report', status, oldest: 5 }) as const),
  ...RECORDS.map((merge) => ({ kind: 'record', merge }) as const),
  ...[{}, { logLagMs: 0 }, { logLagMs: 300 }].map((lag) => ({ kind: 'survey', timestamp: 3, ...lag }) as const),
];

export const RESULTS: readonly Result[] = [
  ...STATUSES.map((status) => ({ kind: 'status', status }) as const),
  ...RECORDS.map((record) => ({ kind: 'record', record, versionMax: 4, nokvVersion: '1.0.0' }) as const),
  ...[{}, { snapshots: [] }, { snapshots }].map(
    (trailer) => ({ kind: 'stores', stores: [], operators: [], ...trailer }) as const,
  ),
];

export const PEER_MESSAGES: readonly PeerMessage[] = [{}, { floor: 0 }, { floor: 300 }].map((trailer) => ({
  kind: 'hibernate',
  payload: { regionId: 1, term: 2, index: 3, ...trailer },
}));
