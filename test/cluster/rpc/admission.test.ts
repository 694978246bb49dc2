import { describe, expect, it } from 'vitest';
import type { Env } from '../../../src/base/env.js';
import { GIB, KIB, MIB } from '../../../src/base/limits.js';
import type { MemorySize } from '../../../src/base/memory-size.js';
import type { Call, Request } from '../../../src/cluster/rpc/messages/calls.js';
import { writeRequest } from '../../../src/cluster/rpc/messages/request-codec.js';
import { Admission } from '../../../src/cluster/rpc/net/admission.js';
import { ClientConnection } from '../../../src/cluster/rpc/net/client-connection.js';
import { FrameWriter } from '../../../src/cluster/rpc/net/frame-writer.js';
import { TurnOutbox } from '../../../src/cluster/rpc/net/turn-outbox.js';
import { UnsentResponses } from '../../../src/cluster/rpc/net/unsent-responses.js';
import { startGroup } from '../raftstore/store-group.js';
import { ANONYMOUS, answerOf, ask, FakeService, PORT, requestOf, RpcWorld } from './rpc-world.js';

const NODE = '10.0.0.1';
const HOST = { bootId: '', pid: 1, name: 'test' };
const KEY = Buffer.from('k');
const COMMIT: Call = {
  kind: 'resolve',
  transaction: { startTs: 1, primary: { family: 16, key: KEY } },
  key: KEY,
  step: 'commit',
  commitTs: 2,
  isExpired: false,
};

const getOf = (keys: readonly Uint8Array[]): Request => ({
  ...requestOf('k'),
  requestId: undefined,
  call: { kind: 'get', family: 16, keys, bytesMax: MIB, at: undefined },
});

const withMemory = (env: Env, memory: MemorySize): Env => ({
  ...env,
  host: { ...env.host, memory },
});

describe('admission control', () => {
  const write = requestOf('k');

  /** Admits writes of 1 MiB until one is refused, and returns their number. */
  function fill(admission: Admission, request = write): number {
    let count = 0;
    while (admission.admit(request, MIB, 1, 1) !== undefined) count++;
    return count;
  }

  it('refuses new writes beyond its budget, but not reads, commits or writes in doubt', () => {
    const admission = new Admission({ host: HOST }, {});
    const first = admission.admit(write, MIB, 1, 1);
    expect(fill(admission)).toBe(15);
    for (const request of [getOf([KEY]), { ...write, call: COMMIT }]) {
      expect(admission.admit(request, 100, 1, 1)).toBeDefined();
    }
    admission.release(first!);
    expect(fill(admission)).toBe(1);
    const repeated = { ...write, requestId: { ...write.requestId!, isRepeated: true } };
    expect(fill(admission, repeated)).toBe(239);
    expect(admission.admit({ ...write, call: COMMIT }, MIB, 1, 5000)).toBeDefined();
  });

  it("admits the write of a reservation's holder, for which the admitted writes may be waiting", () => {
    const admission = new Admission({ host: HOST }, {});
    fill(admission);
    const claiming = { ...write.call, holder: 7 };
    const unchanged = [{ family: 16, rows: { key: KEY }, since: 1, expiresAt: 0 }];
    const call = { ...claiming, unchanged };
    expect(admission.admit({ ...write, call }, 100, 1, 5000)).toBeDefined();
    expect(admission.admit({ ...write, call: claiming }, 100, 1, 1)).toBeUndefined();
  });

  it('does not let a stuck region block the others', () => {
    const admission = new Admission({ host: HOST }, {});
    fill(admission);
    expect(fill(admission, { ...write, regionId: 2 })).toBe(8);
  });

  it('reports overload that lasts, and its end', () => {
    const reports: string[] = [];
    const admission = new Admission({ host: HOST }, { onOverload: (detail) => reports.push(detail) });
    for (let second = 1; second <= 20; second++) {
      if (second <= 10) fill(admission);
      admission.onSecond();
      expect(reports.length).toBe(Math.floor(second / 10));
    }
    expect(reports).toEqual([expect.stringContaining('refused'), '']);
  });
});

describe('a node with little memory', () => {
  it('refuses a request with too many keys, and serves the next one', async () => {
    const rpc = new RpcWorld(1);
    const service = new FakeService();
    service.reply = () => answerOf(0);
    await rpc.serve(withMemory(rpc.env(NODE), { heapBytes: 8 * MIB, totalBytes: GIB }), NODE, service);
    const connection = await rpc.connect(rpc.env('10.0.0.9'), NODE);
    const get = (count: number) => rpc.settled(ask(connection, getOf(Array<Buffer>(count).fill(KEY))));
    expect(await get(8193)).toMatchObject({
      outcome: 'none',
      failure: { code: 'NOKV_INVALID', details: { limit: 8192 } },
    });
    expect((await get(8192)).outcome).toBe('done');
  });

  it('stops serving the reads of a client that does not take its responses', async () => {
    const rpc = new RpcWorld(1);
    const service = new FakeService();
    const env = withMemory(rpc.env(NODE), { heapBytes: 64 * MIB, totalBytes: GIB });
    await rpc.serve(env, NODE, service);
    const values = [{ value: Buffer.alloc(MIB), version: 1, expiresAt: 0 }];
    const at = { version: 1, timeMs: 1, regionId: 1 };
    const result = { kind: 'get', values, at, nowMs: 1 } as const;
    let served = 0;
    service.reply = ({ room }) => {
      served++;
      room?.add(result);
      return { ...answerOf(0), result };
    };
    const connection = await rpc.connect(rpc.env('10.0.0.9'), NODE);
    connection.caller.channel.connection.pause();
    for (let i = 0; i < 60; i++) {
      ask(connection, getOf([KEY])).catch(() => undefined);
      await rpc.pass(5);
    }
    // The connection may leave 4 MiB unsent, and the sockets hold up to 1 MiB more.
    expect(served).toBeGreaterThanOrEqual(4);
    expect(served).toBeLessThanOrEqual(6);
  });

  it('closes a client whose incomplete frame exceeds the memory for all of them', async () => {
    const rpc = new RpcWorld(1);
    const env = withMemory(rpc.env(NODE), { heapBytes: 64 * MIB, totalBytes: 64 * MIB });
    const server = await rpc.serve(env, NODE, new FakeService());
    const client = rpc.env('10.0.0.9');
    const writer = new FrameWriter();
    writeRequest(writer, 1, requestOf('k', MIB));
    // The header announces a frame for which the node sets 256 KiB aside.
    const [header] = writer.take();
    for (let i = 0; i < 330; i++) (await rpc.connect(client, NODE)).caller.channel.connection.write(header!);
    await rpc.pass(50);
    expect(server.connections.clients).toBe((80 * MIB) / (256 * KIB));
  });
});

describe('a burst of connections', () => {
  it('is accepted whole', async () => {
    const rpc = new RpcWorld(1);
    const server = await rpc.serve(rpc.env(NODE), NODE, new FakeService());
    const env = rpc.env('10.0.0.9');
    const outbox = new TurnOutbox(env.clock);
    const open = () => ClientConnection.open(env, outbox, { host: NODE, port: PORT }, ANONYMOUS, () => undefined);
    await rpc.settled(Promise.all(Array.from({ length: 2000 }, open)));
    expect(server.connections.clients).toBe(2000);
  });
});

describe('a store', () => {
  it('stops reading rows for a caller that has no room for responses', async () => {
    await using group = await startGroup(1);
    await group.put('k', 'v'.repeat(100 * KIB));
    const { store } = group.leader()!;
    const budget = { bytesMax: 4 * MIB, bytes: 0 };
    const room = new UnsentResponses({ bufferedBytes: 0 }, budget);
    const reads = Array.from({ length: 100 }, () => store.handle({ ...getOf([KEY]), room }, () => false));
    await group.pass();
    const codes = (await Promise.all(reads)).map(({ outcome, failure }) => failure?.code ?? outcome);
    expect(codes).toEqual([...Array<string>(11).fill('done'), ...Array<string>(89).fill('NOKV_BUSY')]);
    room.close();
    expect(budget.bytes).toBe(0);
  });

  it('answers the requests of a caller that has gone, so that they are released', async () => {
    await using group = await startGroup(2);
    await group.put('k', 'v');
    const { store } = group.leader()!;
    const outcomes: string[] = [];
    for (const request of [getOf([KEY]), { ...requestOf('k'), requestId: group.name() }]) {
      void store.handle(request, () => true).then(({ outcome }) => outcomes.push(outcome));
    }
    await group.pass();
    expect(outcomes).toEqual(['none', 'none']);
    expect(await group.get('k')).toBe('v');
  });
});
