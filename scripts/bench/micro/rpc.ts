/**
 * The wire over loopback, between two processes: puts of 1 KiB that are answered at once, and raft messages with entries of that size. CPU
 * time is that of each process, all included.
 */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { createNodeEnv } from '../../../src/env/node-env.js';
import { Entry, Message, MSG_APP } from '../../../src/raft/core/index.js';
import type { Request, RpcResponse } from '../../../src/rpc/messages/calls.js';
import { type PendingRequest, ClientConnection } from '../../../src/rpc/net/client-connection.js';
import { PeerTransport } from '../../../src/rpc/net/peer-transport.js';
import { serveRpc } from '../../../src/rpc/net/server.js';
import { TurnOutbox } from '../../../src/rpc/net/turn-outbox.js';

/** The report that the server process sends on request. */
interface Report {
  readonly port: number;
  /** Since the last report. */
  readonly cpuUs: number;
  readonly notes: number;
}

const env = createNodeEnv({ logLevel: 'error' });
const CALLER = { clusterId: 'c', wantedStoreId: 0, tls: undefined, secret: undefined };

const ANSWER: RpcResponse = {
  outcome: 'done',
  clockMs: 5,
  leaderStore: 1,
  term: 1,
  result: { kind: 'write', unmet: -1 },
  failure: undefined,
};

const REQUEST: Request = {
  leftMs: 1000,
  regionId: 1,
  rangeVersion: 1,
  term: 1,
  requestId: { client: 7, number: 1, sentMs: 0, isRepeated: false },
  call: {
    kind: 'write',
    conditions: [],
    operations: [
      {
        type: 'put',
        family: 16,
        key: Buffer.from('user0000000001234'),
        value: Buffer.alloc(1024, 'v'),
        ttlMs: 0,
        expiresAt: 0,
      },
    ],
  },
};

function usedUs(before: NodeJS.CpuUsage): number {
  const { user, system } = process.cpuUsage(before);
  return user + system;
}

async function serve(): Promise<void> {
  let notes = 0;
  const options = { storeId: 2 };
  const { port } = await serveRpc(env, { host: '127.0.0.1', port: 0 }, options, {
    clusterId: 'c',
    onStoreConnected: () => undefined,
    receive: (_from, list) => void (notes += list.length),
    handle: () => Promise.resolve(ANSWER),
  });
  let before = process.cpuUsage();
  process.on('message', () => {
    process.send?.({ port, cpuUs: usedUs(before), notes });
    before = process.cpuUsage();
    notes = 0;
  });
  process.send?.('ready');
}

async function putAll(connection: ClientConnection, count: number, width: number): Promise<void> {
  let [asked, answered] = [0, 0];
  await new Promise<void>((resolve, reject) => {
    const asker: PendingRequest = {
      request: () => REQUEST,
      onResponse: () => {
        answered++;
        if (asked < count) ask();
        else if (answered === count) resolve();
      },
      onConnectionLost: reject,
    };
    const ask = (): void => {
      asked++;
      connection.send(asker);
    };
    for (let i = 0; i < width; i++) ask();
  });
}

async function measure(): Promise<void> {
  const child = fork(fileURLToPath(import.meta.url), ['serve'], { execArgv: process.execArgv });
  await once(child, 'message');
  const report = async (): Promise<Report> => {
    child.send('report');
    return ((await once(child, 'message')) as [Report])[0];
  };
  const { port } = await report();
  const us = (total: number, count: number): string => `${(total / count).toFixed(1)} us`;
  for (const width of [1, 32, 256, 1, 32, 256]) {
    const count = width === 1 ? 20_000 : 200_000;
    const address = { host: '127.0.0.1', port };
    const identity = { ...CALLER, storeId: 0 };
    const connection = await ClientConnection.open(
      env,
      new TurnOutbox(env.clock),
      address,
      identity,
      () => undefined,
    );
    await report();
    const [startMs, before] = [env.clock.monotonicMs(), process.cpuUsage()];
    await putAll(connection, count, width);
    const rate = count / (env.clock.monotonicMs() - startMs);
    const [own, { cpuUs }] = [usedUs(before), await report()];
    console.log(
      `puts, ${width} in flight: ${rate.toFixed(0)} k/s; caller ${us(own, count)}, node ${us(cpuUs, count)} each`,
    );
    connection.caller.close();
  }
  const stores = [{ storeId: 2, address: `127.0.0.1:${port}` }];
  const transport = new PeerTransport(env, { ...CALLER, storeId: 1, stores });
  while (!transport.isConnected(2)) await env.clock.nextTurn();
  const data = Buffer.alloc(1100, 'v');
  for (const width of [1, 16, 1, 16]) {
    const turns = 20_000;
    await report();
    const before = process.cpuUsage();
    for (let i = 0; i < turns; i++) {
      const message = new Message(MSG_APP, 1e15);
      message.entries = Array.from({ length: width }, (_, k) => new Entry(0, 3, i + k, data));
      const envelope = { regionId: 1, rangeVersion: 1, memberVersion: 1, message };
      transport.send(2, { kind: 'raft', envelope });
      await env.clock.nextTurn();
    }
    const own = usedUs(before);
    await env.clock.sleep(200);
    const { cpuUs, notes } = await report();
    console.log(
      `entries, ${width} a turn: sender ${us(own, turns * width)}, receiver ${us(cpuUs, notes * width)} each; ${notes} of ${turns} messages arrived`,
    );
  }
  transport.close();
  child.kill();
}

await (process.argv[2] === 'serve' ? serve() : measure());
