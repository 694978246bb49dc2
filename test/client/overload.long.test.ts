/** Goodput, early refusals and the bound on a put, against a node of a fixed capacity. All times are simulated. */
import { describe, expect, it } from 'vitest';
import type { Env } from '../../src/base/env.js';
import type { NokvError } from '../../src/base/errors.js';
import { type ClusterClient, connectWithEnv } from '../../src/client/index.js';
import { OUT_OF_ORDER, type RpcResponse } from '../../src/rpc/messages/calls.js';
import type { PutOperation } from '../../src/rpc/messages/kv.js';
import type { RpcServer } from '../../src/rpc/net/server.js';
import { answerOf, FakeService, PORT, RpcWorld } from '../rpc/rpc-world.js';

const NODE = '10.0.0.1';
const TIMEOUT_MS = 4000;
/** The node serves one write at a time. */
const WRITE_MS = 10;
const VALUE = new Uint8Array(16_000);
const OVERTAKEN: RpcResponse = {
  ...answerOf(0),
  outcome: 'none',
  result: undefined,
  failure: OUT_OF_ORDER,
};

interface Ending {
  readonly outcome: string;
  readonly tookMs: number;
  readonly atMs: number;
}

class SlowNode extends RpcWorld {
  readonly endings: Ending[] = [];
  readonly keys: string[] = [];
  server!: RpcServer;
  freeAtMs = 0;
  writeMs = WRITE_MS;
  value = VALUE;
  /** The number of puts that were applied after a later put of the same client and key. */
  reordered = 0;
  readonly #latest = new Map<string, number>();
  #calls = 0;

  get nowMs(): number {
    return this.world.nowUs / 1000;
  }

  /** Starts a node that admits `requestBytesMax` at a time, and connects clients to it. */
  async start(clients: number, requestBytesMax = 2 ** 28): Promise<ClusterClient[]> {
    const service = new FakeService();
    const applied = new Set<string>();
    service.handle = async ({ call, requestId }): Promise<RpcResponse> => {
      if (call.kind !== 'write') return answerOf(0);
      const { client, number, predecessors = [] } = requestId!;
      const isInOrder = predecessors.every((earlier) => applied.has(`${client} ${earlier}`));
      if (isInOrder) this.#apply(client, call.operations[0] as PutOperation);
      if (isInOrder) applied.add(`${client} ${number}`);
      // A write that is out of order takes as long as any other, as it does on a slow link.
      this.freeAtMs = Math.max(this.freeAtMs, this.nowMs) + this.writeMs;
      await this.nap(Math.ceil(this.freeAtMs - this.nowMs));
      return isInOrder ? answerOf(-1) : OVERTAKEN;
    };
    const env: Env = this.env(NODE);
    this.server = await this.serve(env, NODE, service, { requestBytesMax });
    const connect = () =>
      connectWithEnv(this.clientEnv(), `${NODE}:${PORT}`, { timeoutMs: TIMEOUT_MS });
    return this.settled(Promise.all(Array.from({ length: clients }, connect)));
  }

  #apply(client: number, put: PutOperation): void {
    const [key, call] = [Buffer.from(put.key).toString(), Buffer.from(put.value).readUInt32LE()];
    this.keys.push(key);
    if (call <= (this.#latest.get(`${client} ${key}`) ?? 0)) this.reordered++;
    this.#latest.set(`${client} ${key}`, call);
  }

  async put(client: ClusterClient, key: string): Promise<void> {
    const sinceMs = this.nowMs;
    new DataView(this.value.buffer).setUint32(0, ++this.#calls, true);
    const outcome = await client.put(key, this.value).then(
      () => 'done',
      (error: unknown) => (error as NokvError).outcome,
    );
    this.endings.push({ outcome, tookMs: this.nowMs - sinceMs, atMs: this.nowMs });
  }

  /** Starts puts at `factor` times the capacity for `ms`, and waits for their ends. Returns the goodput as a share of the capacity. */
  async offer(dbs: ClusterClient[], keys: number, factor: number, ms: number): Promise<number> {
    const startMs = this.nowMs;
    let started = 0;
    while (this.nowMs < startMs + ms) {
      for (; started < ((this.nowMs - startMs) * factor) / this.writeMs; started++)
        void this.put(dbs[started % dbs.length]!, `k${Math.floor(started / dbs.length) % keys}`);
      await this.settled(this.nap(10));
    }
    await this.until(() => this.endings.length === started);
    const inTime = this.endedAs('done').filter(({ atMs }) => atMs < startMs + ms);
    return (inTime.length * this.writeMs) / ms;
  }

  endedAs(outcome: string): Ending[] {
    return this.endings.filter((ending) => ending.outcome === outcome);
  }
}

describe('clients of a slow node', () => {
  it.each([
    ['refuses', 400_000],
    ['queues', undefined],
  ])(
    'keep a node that %s busy at ten times its capacity, and refuse the excess early',
    async (_, requestBytesMax) => {
      const node = new SlowNode(1);
      const clients = await node.start(4, requestBytesMax);
      const [startMs, count] = [node.nowMs, 10_000];
      for (let i = 0; i < count; i++)
        void node.nap(i).then(() => node.put(clients[i % 4]!, `k${i}`));
      await node.until(() => node.endings.length === count);
      const [done, refused] = [node.endedAs('done'), node.endedAs('none')];
      expect(done.filter(({ atMs }) => atMs < startMs + count).length).toBeGreaterThan(
        (0.9 * count) / WRITE_MS,
      );
      expect(done.length + refused.length).toBe(count);
      expect(node.keys.length).toBe(done.length);
      expect(refused.filter(({ tookMs }) => tookMs < 100).length).toBeGreaterThan(
        0.7 * refused.length,
      );
      expect(node.server.times.failures()['NOKV_BUSY'] ?? 0).toBeLessThan(count / 2);
    },
  );

  const loads = [1, 500, Infinity].flatMap((keys) => [2, 10].map((factor) => ({ keys, factor })));

  it.each([
    ...loads.map((load) => ({ ...load, clients: 1, writeMs: WRITE_MS, bytesMax: undefined })),
    // These puts wait behind earlier puts of their key, because a client sends only RUNNING_MAX of them ahead.
    { keys: 1, factor: 2, clients: 1, writeMs: 0.5, bytesMax: undefined },
    // This node refuses requests, so the writes of a key move back and forth between their line and the queue of the region.
    { keys: 1, factor: 10, clients: 4, writeMs: WRITE_MS, bytesMax: 400_000 },
    { keys: 50, factor: 10, clients: 4, writeMs: WRITE_MS, bytesMax: 400_000 },
  ])(
    'keep their goodput and order, and refuse the excess at once: %o',
    async ({ keys, factor, clients, writeMs, bytesMax }) => {
      const node = new SlowNode(3);
      node.writeMs = writeMs;
      if (writeMs < WRITE_MS) node.value = new Uint8Array(4);
      const goodput = await node.offer(await node.start(clients, bytesMax), keys, factor, 10_000);
      const times = (endings: Ending[]) =>
        endings.map(({ tookMs }) => tookMs).sort((a, b) => a - b);
      const refusals = times(node.endedAs('none'));
      expect(goodput).toBeGreaterThanOrEqual(0.8);
      expect(refusals[refusals.length >> 1]).toBeLessThan(100);
      expect(times(node.endings).at(-1)).toBeLessThanOrEqual(2 * TIMEOUT_MS);
      expect(node.reordered).toBe(0);
      // No put that was reported as refused has taken effect.
      expect(node.keys.length).toBeLessThanOrEqual(node.endings.length - refusals.length);
    },
  );

  it.each([1, 500, Infinity])(
    'refuse nothing of a short overload on %d keys that the node can serve in time',
    async (keys) => {
      const node = new SlowNode(4);
      [node.writeMs, node.value] = [1, new Uint8Array(4)];
      await node.offer(await node.start(1), keys, 2.5, 2000);
      expect(node.endedAs('done').length).toBe(node.endings.length);
    },
  );

  it('complete a burst that fits into the timeout, in its order, although the node stalls at first', async () => {
    const node = new SlowNode(2);
    const [client] = await node.start(1);
    node.freeAtMs = node.nowMs + 500;
    const keys = Array.from({ length: 300 }, (_, i) => `k${i}`);
    await node.settled(Promise.all(keys.map((key) => node.put(client!, key))));
    expect(node.endedAs('done').length).toBe(keys.length);
    expect(node.keys).toEqual(keys);
  });
});
