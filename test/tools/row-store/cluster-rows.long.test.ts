import { describe, expect, it, onTestFinished } from 'vitest';
import { TimeoutError } from '../../../src/base/errors.js';
import { WRITE_BYTES_MAX } from '../../../src/cluster/rpc/messages/kv.js';
import type { ClusterClient } from '../../../src/library/client/cluster-client.js';
import { connect } from '../../../src/library/client/index.js';
import { byteClientOf } from '../../../src/library/client/typed/client-view.js';
import { importLines } from '../../../src/tools/import/import.js';
import { ClusterRows } from '../../../src/tools/row-store/cluster-rows.js';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { LoopbackStores } from '../../server/loopback-stores.js';
import { rowStoreCases } from './row-store-cases.js';

async function startCluster(): Promise<string> {
  const stores = new LoopbackStores(temporaryDirectory());
  onTestFinished(() => stores.close());
  await stores.add(1, 0, { stores: [{ storeId: 1, address: '127.0.0.1:1' }] });
  return `127.0.0.1:${stores.nodes[0]?.server.port}`;
}

describe('ClusterRows', () => {
  rowStoreCases(async () => {
    const client = await connect(await startCluster());
    return { store: new ClusterRows(byteClientOf(client), 1), nowMs: () => Date.now() };
  });

  it('continues an import that was cut, and then knows nothing of it', async () => {
    const address = await startCluster();
    const line = (i: number): string => `{"key":"k${i}","value":"${'.'.repeat(i)}"}\n`;
    const lines = Array.from({ length: 100 }, (_, i) => line(i));
    const runs: [number, string[]][] = [
      [1, [...lines.slice(0, 50), 'no row\n']],
      [2, lines],
      [3, lines],
    ];
    const begins: number[] = [];
    for (const [run, source] of runs) {
      const store = new ClusterRows(byteClientOf(await connect(address)), run);
      await importLines(store, chunksOf(source), {
        source: 'rows',
        columnFamily: 'default',
        isRestart: false,
        isSkippingBad: false,
        nowMs: () => Date.now(),
        batchBytes: 300,
        onStart: async ({ line }) => void begins.push(line),
      }).catch((error: unknown) => expect(error).toMatchObject({ code: 'NOKV_INVALID' }));
      await store.close();
    }
    expect(begins).toEqual([0, 50, 0]);
    const client = await connect(address);
    expect(await client.scan({}).take(200)).toHaveLength(100);
    await client.close();
  });

  it('repeats a batch that came to nothing in time, and none that may have been written', async () => {
    const outcomes: ('none' | 'unknown')[] = ['none', 'none'];
    let calls = 0;
    const batch = (): Promise<void> => {
      calls++;
      const outcome = outcomes.shift();
      return outcome === undefined ? Promise.resolve() : Promise.reject(new TimeoutError('Cannot commit', { outcome }));
    };
    const store = new ClusterRows({ batch } as unknown as ClusterClient, 1);
    await store.batch([]);
    expect(calls).toBe(3);
    outcomes.push('unknown');
    await expect(store.batch([])).rejects.toThrow('Cannot commit');
    expect(calls).toBe(4);
  });

  it('imports a row that leaves no room for a position', async () => {
    const store = new ClusterRows(byteClientOf(await connect(await startCluster())), 1);
    const value = 'v'.repeat(WRITE_BYTES_MAX - 1);
    const source = [`{"key":"k","value":"${value}"}\n`, '{"key":"l","value":""}'];
    const { to } = await importLines(store, chunksOf(source), {
      source: 'rows',
      columnFamily: 'default',
      isRestart: false,
      isSkippingBad: false,
      nowMs: () => Date.now(),
    });
    expect(to.rows).toBe(2);
    expect((await store.get(Buffer.from('k')))?.value.length).toBe(value.length);
    await store.close();
  });
});

async function* chunksOf(lines: readonly string[]): AsyncGenerator<Uint8Array, void, void> {
  for (const line of lines) yield Buffer.from(line);
}
