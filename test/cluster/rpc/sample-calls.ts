/** Valid calls of every kind. They write the key "d" and the range from "c" to "e", and read these and the key "f". */

import { KEEP_EXPIRY } from '../../../src/base/rows/row-update.js';
import type { Call } from '../../../src/cluster/rpc/messages/calls.js';
import { LEGACY_RECORD } from '../../../src/cluster/rpc/messages/cluster-record.js';
import { EVALUATOR_REDIS } from '../../../src/cluster/rpc/messages/execute.js';
import { NO_REPLICA } from '../../../src/cluster/rpc/messages/status.js';
import { FAMILY_DEFAULT } from '../../../src/engine/key.js';
import { ValueWriter } from '../../../src/redis/backend/leader/value-codec.js';
import { tableOf } from '../../tools/cluster-backup/plain-tables.js';

/** The input of an `execute` call with one Redis command. */
const INCREMENT = ((writer) => {
  const program = [0, 0, 2, 0, [[Buffer.from('incr'), Buffer.from('d')]], null];
  writer.value([[0, 100, false, false, null], [], [[[program]]]]);
  return writer.copy();
})(new ValueWriter());

/** `ts` is a current timestamp. */
export function samplesAt(ts: number, nowMs: number): Record<Call['kind'], readonly Call[]> {
  const [family, key, value] = [FAMILY_DEFAULT, Buffer.from('d'), Buffer.from('v')];
  const range = { family, start: Buffer.from('c'), end: Buffer.from('e') };
  const at = { version: ts, timeMs: nowMs, regionId: 0 };
  const moments = [at, { ...at, regionId: 1 }, { ...at, version: 0, timeMs: nowMs - 100 }];
  const read = { family, since: ts, expiresAt: 0 };
  const unchanged = [
    { ...read, rows: { key } },
    { ...read, rows: { start: range.start, end: range.end } },
  ];
  const operations = [
    { type: 'put', family, key, value, ttlMs: 0, expiresAt: 0 },
    { type: 'del', family, key },
  ] as const;
  const conditions = [{ family, key: Buffer.from('f'), value: undefined }];
  const atVersion = { family, key: Buffer.from('f'), value: undefined, version: ts };
  const update = { format: 'text', delta: 1, floor: 0, ceiling: 9 } as const;
  const write = { conditions, unchanged, clears: [range], operations, startTs: ts };
  const transaction = { startTs: ts, primary: { family, key } };
  const resolve = { kind: 'resolve', transaction, key, commitTs: 0, isExpired: true } as const;
  const page = { ...range, isReverse: false, isKeysOnly: false, rowsMax: 10, bytesMax: 100 };
  const changes = {
    kind: 'changes',
    ...range,
    sinceMs: 0,
    upTo: 0,
    waitMs: 10,
    bytesMax: 100,
  } as const;
  const member = { kind: 'members', storeId: 9, peerId: 9, address: '' } as const;
  const members = [{ peerId: 9, storeId: 9, role: 'voter' }] as const;
  const progress = [{ storeId: 9, match: 1, isActive: true }];
  const region = {
    ...NO_REPLICA,
    regionId: 9,
    role: 'leader',
    leaderStore: 9,
    members,
    progress,
  } as const;
  const stores = [{ storeId: 9, address: '10.0.0.9:20170' }];
  const status = {
    clusterId: 'c-1',
    storeId: 9,
    host: 'h',
    freeBytes: 1,
    stores,
    regions: [region],
  };
  return {
    write: [
      { kind: 'write', ...write, holder: 1 },
      { kind: 'write', conditions: [], operations: [{ ...operations[0], update }] },
      {
        kind: 'write',
        conditions: [atVersion],
        operations: [{ ...operations[0], update: KEEP_EXPIRY }],
      },
    ],
    execute: [false, true].map((isReadOnly) => {
      return { kind: 'execute', evaluator: EVALUATOR_REDIS, key, isReadOnly, input: INCREMENT };
    }),
    reserve: [{ kind: 'reserve', holder: 1, leaseMs: 10, waitedMs: 7, reads: unchanged }],
    'region-timestamp': [{ kind: 'region-timestamp' }],
    prewrite: [{ kind: 'prewrite', transaction, ...write }],
    resolve: [
      { ...resolve, step: 'commit', commitTs: ts + 1 },
      ...(['roll-back', 'ask', 'extend'] as const).map((step) => ({ ...resolve, step })),
    ],
    ingest: [{ kind: 'ingest', family, first: key, last: key, table: tableOf([['d', 'v']]) }],
    piece: [{ kind: 'piece', key, bytes: value }],
    assemble: [[], [ts]].map((pieces) => ({ kind: 'assemble', family, key, pieces, expiresAt: 0 })),
    validate: [{ kind: 'validate', unchanged, startTs: ts, commitTs: ts + 1 }],
    get: moments.flatMap((one) =>
      [{}, { witness: { term: 1, peerId: 2 } }].map((more) => ({
        kind: 'get',
        family,
        keys: [key],
        bytesMax: 100,
        at: one,
        ...more,
      })),
    ),
    scan: moments.map((one) => ({ kind: 'scan', ...page, at: one })),
    backup: [
      {
        kind: 'backup',
        ...range,
        at: { version: ts, timeMs: nowMs, regionId: 0 },
        offsetMs: 1,
        bytesMax: 100,
      },
    ],
    estimate: [{ kind: 'estimate', ...range }],
    'content-digest': [{ kind: 'content-digest', ...range, timeMs: 1 }],
    changes: [
      { ...changes, after: { version: ts, key } },
      { ...changes, after: undefined },
    ],
    survey: [{ kind: 'survey', timestamp: ts }],
    history: [1, 2].map((term) => ({
      kind: 'history',
      parts: [{ regionId: 1, term, ...range, after: { version: 1, key } }],
      upTo: ts,
      bytesMax: 100,
    })),
    digest: [{ kind: 'digest', ...range, rowsMax: 10, applied: 1, at }],
    status: [{ kind: 'status' }],
    lead: [{ kind: 'lead', storeId: 9 }],
    members: [
      { ...member, isAdded: false },
      { ...member, isAdded: true, replaces: 8 },
    ],
    join: [
      { kind: 'join', clusterId: 'c-1' },
      { kind: 'join', clusterId: 'c-1', from: { regionId: 1, rangeVersion: 1 } },
    ],
    forget: [{ kind: 'forget', peerId: 9 }],
    split: [
      {
        kind: 'split',
        key,
        regionId: 9,
        peers: [1, 2, 3].map((storeId) => ({ storeId, peerId: 10 + storeId })),
      },
    ],
    merge: [{ kind: 'merge', into: 9 }],
    recover: [
      { kind: 'recover', step: 'survey' },
      { kind: 'recover', step: 'freeze', peerIds: [9] },
      { kind: 'recover', step: 'outcomes', transactions: [transaction] },
    ],
    'drop-history': [{ kind: 'drop-history' }],
    'realign-time': [{ kind: 'realign-time' }],
    timestamp: [{}, { witness: 2 }].map((more) => ({ kind: 'timestamp', count: 1, above: ts, oldest: ts, ...more })),
    term: [{ kind: 'term' }],
    ids: [{ kind: 'ids', count: 1 }],
    report: [{ kind: 'report', status, oldest: ts }],
    stores: (['look', 'drain', 'return', 'remove'] as const).map((step) => ({
      kind: 'stores',
      step,
      storeId: 9,
    })),
    record: [{ kind: 'record', merge: LEGACY_RECORD }],
    clients: [
      { kind: 'clients', step: 'list' },
      { kind: 'clients', step: 'close', connection: 'store9-0a-1' },
    ],
    access: [{ kind: 'access', offer: value }],
    compact: [
      { kind: 'compact', step: 'poll', runId: 9 },
      {
        kind: 'compact',
        step: 'start',
        runId: 9,
        start: range.start,
        end: range.end,
        replicated: [{ regionId: 1, index: 5 }],
      },
    ],
    inspect: [
      { kind: 'inspect', runId: 9, question: { subject: 'space', namesKeys: true } },
      {
        kind: 'inspect',
        runId: 9,
        question: {
          subject: 'largest',
          family: 0,
          ranges: [{ start: range.start, end: range.end }],
          count: 3,
          depth: 2,
        },
      },
      { kind: 'inspect', runId: 9, question: { subject: 'find', families: [0, 1], key: value, versionsMax: 5 } },
    ],
    view: [{ kind: 'view', name: 'cluster' }],
  };
}
