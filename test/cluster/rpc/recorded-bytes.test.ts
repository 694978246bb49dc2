/**
 * Compares what the encoders write with recorded-bytes.txt. Nodes of other releases read these bytes, so a recorded
 * line must never change with the source, apart from the range of versions in the hello. A change of the samples or
 * of RandomMessages needs a commit of its own, which records the file again with `-u`.
 */

import { createHash } from 'node:crypto';
import { expect, it } from 'vitest';
import { decodeCatalog, encodeCatalog } from '../../../src/base/auth/catalog-codec.js';
import { ITERATIONS_MIN } from '../../../src/base/auth/scram.js';
import { NokvError } from '../../../src/base/errors.js';
import { VERSIONS } from '../../../src/base/features.js';
import { Prng } from '../../../src/base/prng.js';
import * as pd from '../../../src/cluster/pd/pd-rows.js';
import { decodeRecordRow, encodeRecordRow } from '../../../src/cluster/raftstore/cluster/record-row.js';
import { FRAME_HEADER_BYTES } from '../../../src/cluster/rpc/format.js';
import { labelOf } from '../../../src/cluster/rpc/messages/calls.js';
import type { ClusterRecord } from '../../../src/cluster/rpc/messages/cluster-record.js';
import { writePeerMessage } from '../../../src/cluster/rpc/messages/peer-codec.js';
import { writeRequest } from '../../../src/cluster/rpc/messages/request-codec.js';
import { writeResponse } from '../../../src/cluster/rpc/messages/response-codec.js';
import { FrameWriter } from '../../../src/cluster/rpc/net/frame-writer.js';
import * as handshake from '../../../src/cluster/rpc/net/handshake.js';
import { utf8 } from '../../support/utf8.js';
import { RandomMessages } from './random-messages.js';
import { samplesAt } from './sample-calls.js';
import { CALLS, PEER_MESSAGES, RECORDS, RESULTS } from './trailer-samples.js';

const lineOf = (name: string, bytes: Uint8Array | undefined): string =>
  `${name}: ${Buffer.from(bytes ?? []).toString('hex')}`;

const RECORD: ClusterRecord = {
  identity: 2 ** 40,
  version: 3,
  isolation: 'serializable',
  revision: 4,
  history: { value: 5, revision: 6 },
  lastBackup: { value: 7, revision: 8 },
  restore: {
    ...{ value: 9, revision: 10, run: 11, step: 12 },
    ...{ backup: 13, atMs: 14, finishedId: 15, finishedTs: 16 },
  },
  bannedStores: [17, 300],
};
const SALTING = { salt: utf8('sixteen bytes ..'), iterations: ITERATIONS_MIN };
const CATALOG = {
  revision: 300,
  change: 'add user señor',
  decoyKey: utf8('decoy'),
  roles: [
    {
      name: 'app',
      grants: [true, false].map((isWritable) => ({ prefix: utf8('a/'), isWritable })),
    },
  ],
  users: [
    {
      name: 'ann',
      roles: ['app', 'monitor'],
      ...SALTING,
      passwords: [{ storedKey: utf8('t'.repeat(32)), serverKey: utf8('e'.repeat(32)) }],
      redisRules: 'off',
    },
  ],
};
const ROUTE = {
  ...{ regionId: 300, start: utf8('c'), end: undefined },
  ...{ rangeVersion: 2, memberVersion: 3, term: 4, leaderStore: 5 },
  members: [
    { peerId: 6, storeId: 5, role: 'voter' },
    { peerId: 7, storeId: 8, role: 'learner' },
  ],
} as const;
const STORE = { storeId: 300, address: 'nœud:20170' };
const SAFE_POINTS = { safePoint: 2 ** 50, released: 7 };

/** Returns a digest of 2,000 random requests and as many responses. */
function digestOf(protocol: number): string {
  const [messages, writer] = [new RandomMessages(protocol), new FrameWriter()];
  const hash = createHash('sha256');
  for (let id = 0; id < 2000; id++) {
    writeRequest(writer, id, messages.request(), protocol);
    writeResponse(writer, id, messages.answer(), protocol);
    for (const piece of writer.take()) hash.update(piece);
  }
  return lineOf(`digest of protocol ${protocol}`, hash.digest());
}

function callLines(): string[] {
  const envelope = { leftMs: 1, regionId: 2, rangeVersion: 3, term: 4, requestId: undefined };
  return Object.values(samplesAt(1000, 2000))
    .flat()
    .map((sample) => {
      // The format of tables has fixtures of its own.
      const call = sample.kind === 'ingest' ? { ...sample, table: utf8('table') } : sample;
      const writer = new FrameWriter();
      writeRequest(writer, 1, { ...envelope, call });
      return lineOf(`call ${labelOf(call.kind)}`, writer.take()[0]?.subarray(FRAME_HEADER_BYTES));
    });
}

function trailerLines(protocol: number): string[] {
  const request = { leftMs: 1, regionId: 2, rangeVersion: 3, term: 4, requestId: undefined };
  const response = { outcome: 'done', clockMs: 1, leaderStore: 2, term: 3, failure: undefined } as const;
  const welcome = { version: protocol, clusterId: 'c-1', storeId: 2, clockMs: 0, needsProof: false };
  const line = (name: string, write: (writer: FrameWriter) => void): string => {
    const writer = new FrameWriter();
    write(writer);
    return lineOf(`protocol ${protocol}, ${name}`, writer.take()[0]?.subarray(FRAME_HEADER_BYTES));
  };
  return [
    ...CALLS.map((call) => line(`call ${call.kind}`, (to) => writeRequest(to, 1, { ...request, call }, protocol))),
    ...RESULTS.map((result) =>
      line(`result ${result.kind}`, (to) => writeResponse(to, 1, { ...response, result }, protocol)),
    ),
    ...PEER_MESSAGES.map((message) => line(message.kind, (to) => writePeerMessage(to, message, protocol))),
    ...RECORDS.map((record) =>
      lineOf(`protocol ${protocol}, welcome`, handshake.welcomeFrame({ ...welcome, record }, new Prng(1))),
    ),
  ];
}

function handshakeLines(): string[] {
  const random = new Prng(1);
  const node = { clusterId: 'c-1', storeId: 2 };
  const welcome = { ...node, clockMs: -1.5, needsProof: true, record: RECORD };
  const frames = {
    hello: handshake.helloFrame({ ...node, wantedStoreId: 3, address: 'h:1' }, random),
    welcome: handshake.welcomeFrame({ ...welcome, version: 8 }, random),
    proof: handshake.proofFrame(utf8('p'.repeat(32))),
    login: handshake.loginFrame({ user: 'ann', hasPassword: true }),
    challenge: handshake.challengeFrame(SALTING),
    accepted: handshake.acceptedFrame(),
    refusal: handshake.refusalFrame(new NokvError('NOKV_BUSY', 'Cannot', { hint: 'Wait' })),
  };
  return Object.entries(frames).map(([name, frame]) => lineOf(name, frame));
}

function rowLines(): string[] {
  const rows = [
    pd.numberRow(pd.IDS_ROW, 300),
    pd.safePointsRow(SAFE_POINTS),
    pd.storeRow(STORE),
    pd.drainedRow(3, true),
    pd.routeRow(ROUTE),
  ];
  return [
    ...rows.map(({ name, value }) => lineOf(`row ${name}`, value)),
    lineOf('row cluster/record', encodeRecordRow({ record: RECORD, proposal: 18 })),
    lineOf('row access/catalog', encodeCatalog(CATALOG)),
  ];
}

it('messages and rows are encoded as they were recorded', async () => {
  const lines = [...callLines(), ...handshakeLines(), ...rowLines()];
  for (let protocol: number = VERSIONS.wire.oldest; protocol <= VERSIONS.wire.newest; protocol++) {
    lines.push(...trailerLines(protocol), digestOf(protocol));
  }
  await expect(`${lines.join('\n')}\n`).toMatchFileSnapshot('recorded-bytes.txt');
});

it('the recorded rows decode to their values', () => {
  expect(pd.readNumber(pd.numberRow(pd.IDS_ROW, 300))).toBe(300);
  expect(pd.readSafePoints(pd.safePointsRow(SAFE_POINTS))).toStrictEqual(SAFE_POINTS);
  expect(pd.readStore(pd.storeRow(STORE))).toStrictEqual(STORE);
  expect(pd.readRoute(pd.routeRow(ROUTE))).toStrictEqual(ROUTE);
  const row = { record: RECORD, proposal: 18 };
  expect(decodeRecordRow(encodeRecordRow(row), 'file')).toStrictEqual(row);
  expect(decodeCatalog(encodeCatalog(CATALOG))).toStrictEqual(CATALOG);
});
