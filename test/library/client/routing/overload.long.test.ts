/** Goodput, early refusals and the bound on a put, against a node of a fixed capacity. All times are simulated. */

import { describe, expect, it } from 'vitest';
import type { Env } from '../../../../src/base/env.js';
import type { NokvError } from '../../../../src/base/errors.js';
import { Prng } from '../../../../src/base/prng.js';
import { type Failure, OUT_OF_ORDER, type RpcResponse } from '../../../../src/cluster/rpc/messages/calls.js';
import type { PutOperation } from '../../../../src/cluster/rpc/messages/kv.js';
import type { RpcServer } from '../../../../src/cluster/rpc/net/server.js';
import { BUSY } from '../../../../src/cluster/rpc/request-cost.js';
import { type ClusterClient, connectWithEnv } from '../../../../src/library/client/index.js';
import { PAUSE_MS_MAX } from '../../../../src/library/client/routing/congestion-window.js';
import { answerOf, FakeService, PORT, RpcWorld } from '../../../cluster/rpc/rpc-world.js';
import { OpenLoop } from '../support/open-loop.js';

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

class SlowNode extends RpcWorld {
  readonly load = new OpenLoop(this);
  readonly keys: string[] = [];
  server!: RpcServer;
  freeAtMs = 0;
  writeMs = WRITE_MS;
  value = VALUE;
  timeoutMs = TIMEOUT_MS;
  strictTimeout = false;
  /** Returns the multiple of `writeMs` that a write takes if the node begins it at this time. */
  slownessAt = (_ms: number): number => 1;
  /** Returns the failure with which the node refuses the next request, if it does. */
  nextRefusal = (): Failure | undefined => undefined;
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
      const refusal = this.nextRefusal();
      const { client, number, predecessors = [] } = requestId!;
      const isInOrder = refusal === undefined && predecessors.every((earlier) => applied.has(`${client} ${earlier}`));
      if (isInOrder) this.#apply(client, call.operations[0] as PutOperation);
      if (isInOrder) applied.add(`${client} ${number}`);
      // A write that is refused takes as long as any other, as it does on a slow link.
      const beginMs = Math.max(this.freeAtMs, this.nowMs);
      this.freeAtMs = beginMs + this.writeMs * this.slownessAt(beginMs);
      await this.nap(Math.ceil(this.freeAtMs - this.nowMs));
      if (refusal !== undefined) return { ...OVERTAKEN, failure: refusal };
      return isInOrder ? answerOf(-1) : OVERTAKEN;
    };
    const env: Env = this.env(NODE);
    this.server = await this.serve(env, NODE, service, { requestBytesMax });
    const connect = () =>
      connectWithEnv(this.clientEnv(), `${NODE}:${PORT}`, {
        timeoutMs: this.timeoutMs,
        strictTimeout: this.strictTimeout,
      });
    return this.settled(Promise.all(Array.from({ length: clients }, connect)));
  }

  #apply(client: number, put: PutOperation): void {
    const [key, call] = [Buffer.from(put.key).toString(), Buffer.from(put.value).readUInt32LE()];
    this.keys.push(key);
    if (call <= (this.#latest.get(`${client} ${key}`) ?? 0)) this.reordered++;
    this.#latest.set(`${client} ${key}`, call);
  }

  put(client: ClusterClient, key: string): Promise<void> {
    new DataView(this.value.buffer).setUint32(0, ++this.#calls, true);
    return client.put(key, this.value);
  }

  /**
   * Starts puts at `factor` times the capacity for `ms`, and waits for their ends. Returns the goodput as a share of
   * the capacity.
   */
  async offer(dbs: ClusterClient[], keys: number, factor: number, ms: number): Promise<number> {
    const put = (i: number) => this.put(dbs[i % dbs.length]!, `k${Math.floor(i / dbs.length) % keys}`);
    return (await this.load.offer(put, factor / this.writeMs, ms)) * this.writeMs;
  }
}

/** Returns the slowness of a node whose rate changes every 300 ms. The rate is between 0.2 and 1.8 times its mean. */
function unsteady(seed: number): (ms: number) => number {
  const random = new Prng(seed);
  const rates = Array.from({ length: 200 }, () => 0.2 + 1.6 * random.fraction());
  return (ms) => 1 / rates[Math.floor(ms / 300) % rates.length]!;
}

describe('clients of a slow node', () => {
  it.each([
    ['refuses', 400_000],
    ['queues', undefined],
  ])('keep a node that %s busy at ten times its capacity, and refuse the excess early', async (_, requestBytesMax) => {
    const node = new SlowNode(1);
    const clients = await node.start(4, requestBytesMax);
    const [startMs, count] = [node.nowMs, 10_000];
    for (let i = 0; i < count; i++) void node.nap(i).then(() => node.load.track(node.put(clients[i % 4]!, `k${i}`)));
    await node.until(() => node.load.endings.length === count);
    const [done, refused] = [node.load.endedAs('done'), node.load.endedAs('none')];
    expect(done.filter(({ atMs }) => atMs < startMs + count).length).toBeGreaterThan((0.9 * count) / WRITE_MS);
    expect(done.length + refused.length).toBe(count);
    expect(node.keys.length).toBe(done.length);
    expect(refused.filter(({ tookMs }) => tookMs < 100).length).toBeGreaterThan(0.7 * refused.length);
    expect(node.server.times.failures()['NOKV_BUSY'] ?? 0).toBeLessThan(count / 2);
  });

  const loads = [1, 500, Infinity].flatMap((keys) => [2, 10].map((factor) => ({ keys, factor })));

  it.each([
    ...loads.map((load) => ({ ...load, clients: 1, writeMs: WRITE_MS, bytesMax: undefined })),
    { keys: 50, factor: 10, clients: 4, writeMs: WRITE_MS, bytesMax: 400_000 },
  ])(
    'keep their goodput and order, and refuse the excess at once: %o',
    async ({ keys, factor, clients, writeMs, bytesMax }) => {
      const node = new SlowNode(3);
      node.writeMs = writeMs;
      if (writeMs < WRITE_MS) node.value = new Uint8Array(4);
      const goodput = await node.offer(await node.start(clients, bytesMax), keys, factor, 10_000);
      const refusals = node.load.endedAs('none');
      expect(goodput).toBeGreaterThanOrEqual(0.8);
      expect(node.load.medianRefusalMs).toBeLessThan(100);
      expect(node.load.endings.filter(({ tookMs }) => tookMs > 2 * TIMEOUT_MS)).toEqual([]);
      expect(node.reordered).toBe(0);
      // No put that was reported as refused has taken effect.
      expect(node.keys.length).toBeLessThanOrEqual(node.load.endings.length - refusals.length);
    },
  );

  const longLines = [
    // These puts wait behind earlier puts of their key, because a client sends only RUNNING_MAX of them ahead.
    { keys: 1, factor: 2, clients: 1, writeMs: 0.5, bytesMax: undefined },
    // This node refuses requests, so the writes of a key move back and forth between their line and the queue of the
    // region.
    { keys: 1, factor: 10, clients: 4, writeMs: WRITE_MS, bytesMax: 400_000 },
  ];

  it.each(longLines.flatMap((line) => [false, true].map((isStrict) => ({ ...line, isStrict }))))(
    'keep their goodput and order in a long line, and bound its puts only with strictTimeout: %o',
    async ({ keys, factor, clients, writeMs, bytesMax, isStrict }) => {
      const node = new SlowNode(3);
      [node.writeMs, node.strictTimeout] = [writeMs, isStrict];
      if (writeMs < WRITE_MS) node.value = new Uint8Array(4);
      const goodput = await node.offer(await node.start(clients, bytesMax), keys, factor, 10_000);
      const { endings } = node.load;
      expect(goodput).toBeGreaterThanOrEqual(0.8);
      expect(endings.every(({ tookMs }) => tookMs <= 2 * TIMEOUT_MS)).toBe(isStrict);
      if (isStrict) expect(node.load.medianRefusalMs).toBeLessThan(100);
      expect(node.reordered).toBe(0);
      expect(node.keys.length).toBeLessThanOrEqual(endings.length - node.load.endedAs('none').length);
    },
  );

  it.each([
    { keys: 1, seed: 3 },
    { keys: 125, seed: 2 },
    { keys: Infinity, seed: 1 },
  ])('refuse the excess at once although the rate of the node varies: %o', async ({ keys, seed }) => {
    const node = new SlowNode(seed);
    [node.writeMs, node.timeoutMs, node.slownessAt] = [4, 10_000, unsteady(seed)];
    const goodput = await node.offer(await node.start(8, 1_600_000), keys, 2, 20_000);
    expect(goodput).toBeGreaterThanOrEqual(0.8);
    expect(node.load.medianRefusalMs).toBeLessThan(100);
    expect(node.reordered).toBe(0);
  });

  it('refuse the excess at once although they are so many that each rarely gets a put through', async () => {
    const node = new SlowNode(5);
    const goodput = await node.offer(await node.start(128, 400_000), Infinity, 10, 15_000);
    expect(goodput).toBeGreaterThanOrEqual(0.8);
    expect(node.load.medianRefusalMs).toBeLessThan(100);
  });

  it.each([
    { keys: 1, timeoutMs: 500, stallMs: 0, bytesMax: undefined },
    { keys: 1, timeoutMs: 2000, stallMs: 2500, bytesMax: 400_000 },
    { keys: Infinity, timeoutMs: 2000, stallMs: 2500, bytesMax: undefined },
  ])(
    'recover their goodput when puts time out before the rate of the node is known: %o',
    async ({ keys, timeoutMs, stallMs, bytesMax }) => {
      const node = new SlowNode(1);
      node.timeoutMs = timeoutMs;
      const clients = await node.start(1, bytesMax);
      node.freeAtMs = node.nowMs + stallMs;
      const [fromMs, toMs] = [node.nowMs + 8000, node.nowMs + 10_000];
      await node.offer(clients, keys, 3, 10_000);
      const done = node.load.endedAs('done').filter(({ atMs }) => atMs >= fromMs && atMs < toMs);
      expect((done.length * WRITE_MS) / (toMs - fromMs)).toBeGreaterThanOrEqual(0.8);
      expect(node.reordered).toBe(0);
      const refused = node.load.endedAs('none').length;
      expect(node.keys.length).toBeLessThanOrEqual(node.load.endings.length - refused);
    },
  );

  it.each(['put', 'get'] as const)(
    'let the event loop run while a program repeats a refused %s without a pause',
    async (kind) => {
      const node = new SlowNode(1);
      const [client] = await node.start(1);
      for (let i = 0; i < 1500; i++) void node.nap(i).then(() => node.load.track(node.put(client!, `k${i}`)));
      await node.settled(node.nap(1500));
      const { clock } = node.clientEnv();
      const repeatUntilNextTurn = async (): Promise<number> => {
        let [hasTurned, refusals] = [false, 0];
        void clock.nextTurn().then(() => (hasTurned = true));
        for (; !hasTurned && refusals < 1000; refusals++) {
          const call = kind === 'put' ? node.put(client!, 'k') : client!.get('k');
          await expect(call).rejects.toMatchObject({ code: 'NOKV_BUSY' });
        }
        return refusals;
      };
      expect(await node.settled(repeatUntilNextTurn())).toBeLessThan(1000);
    },
  );

  it('repeat only the puts in flight, at their old place in a long queue, if the node refuses a put of their key', async () => {
    const node = new SlowNode(2);
    const clients = await node.start(1);
    let requests = 0;
    node.nextRefusal = () => (++requests === 650 ? BUSY : undefined);
    await node.offer(clients, 8, 1.4, 7000);
    expect(node.load.endedAs('done').length).toBe(node.load.endings.length);
    expect(requests - node.load.endings.length).toBeLessThan(10);
    expect(node.reordered).toBe(0);
  });

  it.each([900, 2500])('refuse nothing after a stall of %d ms at nine tenths of the capacity', async (ms) => {
    const node = new SlowNode(6);
    const clients = await node.start(1);
    node.freeAtMs = node.nowMs + ms;
    await node.offer(clients, Infinity, 0.9, 6000);
    expect(node.load.endedAs('done').length).toBe(node.load.endings.length);
  });

  it('refuse nothing while the node refuses all requests for a moment', async () => {
    const node = new SlowNode(6);
    const clients = await node.start(1);
    const untilMs = node.nowMs + 0.3 * TIMEOUT_MS;
    node.nextRefusal = () => (node.nowMs < untilMs ? BUSY : undefined);
    await node.offer(clients, Infinity, 0.5, 5000);
    expect(node.load.endedAs('done').length).toBe(node.load.endings.length);
  });

  it('refuse nothing of a burst that follows an overload after a break', async () => {
    const node = new SlowNode(6);
    const [client] = await node.start(1);
    let refusedMs = 0;
    node.nextRefusal = () => {
      refusedMs = node.nowMs;
      return BUSY;
    };
    await expect(node.settled(node.put(client!, 'k'))).rejects.toMatchObject({ outcome: 'none' });
    node.nextRefusal = () => undefined;
    await node.settled(node.nap(Math.ceil(refusedMs + PAUSE_MS_MAX + 100 - node.nowMs)));
    const burst = Array.from({ length: 50 }, (_, i) => node.load.track(node.put(client!, `k${i}`)));
    await node.settled(Promise.all(burst));
    expect(node.load.endedAs('done').length).toBe(burst.length);
  });

  it('report the full disk of a node that only rarely refuses a request as overload', async () => {
    const node = new SlowNode(6);
    const [client] = await node.start(1);
    const noSpace: Failure = { ...BUSY, code: 'NOKV_NO_SPACE', isRetryable: false, details: {} };
    let requests = 0;
    node.nextRefusal = () => (++requests % 40 === 0 ? BUSY : noSpace);
    const codes = new Set<string>();
    const put = (i: number) =>
      node.put(client!, `k${i}`).catch((error: unknown) => codes.add((error as NokvError).code));
    await node.load.offer(put, 0.5 / WRITE_MS, TIMEOUT_MS);
    expect([...codes]).toEqual([noSpace.code]);
  });

  it.each([1, 500, Infinity])(
    'refuse nothing of a short overload on %d keys that the node can serve in time',
    async (keys) => {
      const node = new SlowNode(4);
      [node.writeMs, node.value] = [1, new Uint8Array(4)];
      await node.offer(await node.start(1), keys, 2.5, 2000);
      expect(node.load.endedAs('done').length).toBe(node.load.endings.length);
    },
  );

  it('complete a burst that fits into the timeout, in its order, although the node stalls at first', async () => {
    const node = new SlowNode(2);
    const [client] = await node.start(1);
    node.freeAtMs = node.nowMs + 500;
    const keys = Array.from({ length: 300 }, (_, i) => `k${i}`);
    await node.settled(Promise.all(keys.map((key) => node.load.track(node.put(client!, key)))));
    expect(node.load.endedAs('done').length).toBe(keys.length);
    expect(node.keys).toEqual(keys);
  });
});
