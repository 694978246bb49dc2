import { describe, expect, it } from 'vitest';
import type { Env } from '../../src/base/env.js';
import type { NokvError } from '../../src/base/errors.js';
import { type ClusterClient, connectWithEnv } from '../../src/client/index.js';
import type { RpcResponse } from '../../src/rpc/messages/calls.js';
import type { RpcServer } from '../../src/rpc/net/server.js';
import { answerOf, FakeService, PORT, RpcWorld } from '../rpc/rpc-world.js';

const NODE = '10.0.0.1';
const TIMEOUT_MS = 4000;
/** The node serves one write at a time. */
const WRITE_MS = 10;
const VALUE = new Uint8Array(16_000);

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

  get nowMs(): number {
    return this.world.nowUs / 1000;
  }

  /** Starts a node that admits `requestBytesMax` at a time, and connects clients to it. */
  async start(clients: number, requestBytesMax = 2 ** 28): Promise<ClusterClient[]> {
    const service = new FakeService();
    service.handle = async ({ call }): Promise<RpcResponse> => {
      if (call.kind !== 'write') return answerOf(0);
      this.keys.push(Buffer.from(call.operations[0]!.key).toString());
      this.freeAtMs = Math.max(this.freeAtMs, this.nowMs) + WRITE_MS;
      await this.nap(Math.ceil(this.freeAtMs - this.nowMs));
      return answerOf(-1);
    };
    const env: Env = this.env(NODE);
    this.server = await this.serve(env, NODE, service, { requestBytesMax });
    const connect = () =>
      connectWithEnv(this.clientEnv(), `${NODE}:${PORT}`, { timeoutMs: TIMEOUT_MS });
    return this.settled(Promise.all(Array.from({ length: clients }, connect)));
  }

  async put(client: ClusterClient, key: string): Promise<void> {
    const sinceMs = this.nowMs;
    const outcome = await client.put(key, VALUE).then(
      () => 'done',
      (error: unknown) => (error as NokvError).outcome,
    );
    this.endings.push({ outcome, tookMs: this.nowMs - sinceMs, atMs: this.nowMs });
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
