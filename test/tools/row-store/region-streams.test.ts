/** An import into a cluster writes region by region. */

import { describe, expect, it } from 'vitest';
import { BusyError, TimeoutError } from '../../../src/base/errors.js';
import { ClusterClient } from '../../../src/library/client/cluster-client.js';
import { reachCluster } from '../../../src/library/client/reach-cluster.js';
import { SERIAL_BYTES } from '../../../src/redis/rows/element-keys.js';
import { PARENT_ROWS } from '../../../src/redis/rows/row-keys.js';
import { importLines } from '../../../src/tools/import/import.js';
import { ClusterRows } from '../../../src/tools/row-store/cluster-rows.js';
import { RegionStreams } from '../../../src/tools/row-store/region-streams.js';
import type { RowWrite } from '../../../src/tools/row-store/row-store.js';
import { intercept, refusal } from '../../library/client/support/intercept.js';
import { FOUR_REGIONS, type SimulatedCluster, startCluster } from '../../support/simulated-cluster.js';
import { text } from '../../support/utf8.js';

const puts = (keys: string): RowWrite[] => Array.from(keys, (key) => ({ type: 'put', key, value: '' }));
const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

/** Streams on a cluster that is cut at `cut`, and whose writes end when the test says so. */
function byHand() {
  const site = { cut: 'n', sent: [] as string[], ends: new Map<string, (error?: Error) => void>() };
  const streams = new RegionStreams(
    {
      regionOf: (key) => ((text(key) ?? '') < site.cut ? 1 : 2),
      run: (_name, call) =>
        new Promise((resolve, reject) => {
          const keys = call.kind === 'write' ? call.operations.map(({ key }) => text(key)).join('') : '';
          site.sent.push(keys);
          site.ends.set(keys, (error) => (error ? reject(error) : resolve({ kind: 'write', unmet: -1 })));
        }),
    },
    { sleep: () => Promise.resolve() },
  );
  const write = (keys: string): Promise<unknown> => streams.write(puts(keys)).catch((error: unknown) => error);
  const end = (keys: string, error?: Error): Promise<void> => {
    site.ends.get(keys)?.(error);
    return turn();
  };
  return { site, write, end };
}

describe('RegionStreams', () => {
  it('holds a part back only behind overlapping ones, also after the borders have moved', async () => {
    const { site, write, end } = byHand();
    void write('cxa');
    void write('dy');
    site.cut = 'b';
    void write('cx');
    await turn();
    expect(site.sent).toEqual(['ca', 'x', 'd', 'y']);
    await end('x');
    await end('d');
    expect(site.sent).toHaveLength(4);
    await end('ca');
    expect(site.sent.slice(4)).toEqual(['cx']);
  });

  it('repeats a part that had no effect, and sends nothing after one that may have had one', async () => {
    const { site, write, end } = byHand();
    const writes = [write('ab'), write('ba')];
    await turn();
    await end('ab', new TimeoutError('none', { outcome: 'none' }));
    await end('ab', new BusyError('busy', { queue: 'overload', limit: 1, backoffMs: 1 }));
    const unknown = new TimeoutError('unknown', { outcome: 'unknown' });
    await end('ab', unknown);
    expect(await Promise.all([...writes, write('z')])).toEqual([unknown, unknown, unknown]);
    expect(site.sent).toEqual(['ab', 'ab', 'ab']);
  });
});

describe('an import into a cluster', () => {
  const LETTERS = Array.from('ahoubipvcjqw');
  /** Every key occurs 20 times, and every batch has keys of all regions. */
  const ROWS = Array.from({ length: 240 }, (_, i) => ({
    key: LETTERS[i % 12] as string,
    value: String(i),
  }));
  const LAST = Object.fromEntries(ROWS.map(({ key, value }) => [key, value]));

  async function importInto(world: SimulatedCluster, rows: readonly object[], pause?: () => Promise<unknown>) {
    const env = world.clientEnv();
    const { calls, nodes } = await reachCluster(env, world.addresses);
    const client = new ClusterClient(env, calls, nodes);
    await client.count();
    const store = new ClusterRows(client, 1, {}, new RegionStreams(calls, env.clock));
    async function* input(): AsyncGenerator<Uint8Array, void, void> {
      for (const [i, row] of rows.entries()) {
        if (i === 100) await pause?.();
        yield Buffer.from(`${JSON.stringify(row)}\n`);
      }
    }
    const options = { source: 'rows', isRestart: false, isSkippingBad: false, batchBytes: 400 };
    const { from } = await importLines(store, input(), {
      columnFamily: 'default',
      nowMs: () => 0,
      ...options,
    });
    const stored = await client.scan().take(99);
    return {
      from,
      rows: Object.fromEntries(stored.map(({ key, value }) => [text(key) ?? '', text(value)])),
    };
  }

  it('needs no two-phase commit, and records no position before its rows', async () => {
    const world = await startCluster({ cuts: FOUR_REGIONS });
    let prewrites = 0;
    let failing = '135';
    intercept((call, handle) => {
      if (call.kind === 'prewrite') prewrites++;
      const fails =
        call.kind === 'write' && call.operations.some((one) => one.type === 'put' && text(one.value) === failing);
      return fails ? refusal('NOKV_NO_SPACE') : handle();
    });
    await expect(world.settled(importInto(world, ROWS))).rejects.toMatchObject({
      code: 'NOKV_NO_SPACE',
    });
    failing = 'none';
    const { from, rows } = await world.settled(importInto(world, ROWS));
    expect(from.line).toBeGreaterThan(0);
    expect(from.line).toBeLessThanOrEqual(135);
    expect({ rows, prewrites }).toEqual({ rows: LAST, prewrites: 0 });
  });

  it('lets the last line of a key win while regions split', async () => {
    const world = await startCluster({ seed: 2, cuts: ['n'] });
    const admin = world.admin();
    const split = async (): Promise<void> => {
      for (const key of ['c', 'u']) await admin.split(Buffer.from(key));
    };
    expect((await world.settled(importInto(world, ROWS, split))).rows).toEqual(LAST);
    expect(world.regions()).toBe(4);
  });

  it.each([
    ['nothing', ['load', 'load ends', 'batch', 'batch ends', 'load', 'load ends']],
    ['load', ['load', 'load ends']],
    ['batch', ['load', 'load ends', 'batch', 'batch ends']],
  ])('writes a parent row of Redis alone, and nothing after a failure (%s fails)', async (failing, expected) => {
    const owner = Buffer.concat([PARENT_ROWS.start, Buffer.alloc(SERIAL_BYTES, 'a')]);
    const calls: string[] = [];
    const note = (name: string) => async (): Promise<void> => {
      calls.push(name);
      await turn();
      calls.push(`${name} ends`);
      if (name === failing) throw new Error(name);
    };
    async function* input(): AsyncGenerator<Uint8Array, void, void> {
      for (const key of [{ key: 'a' }, { key_base64: owner.toString('base64') }, { key: 'z' }]) {
        yield Buffer.from(`${JSON.stringify({ value: '', ...key })}\n`);
      }
    }
    const options = { source: 'rows', isRestart: false, isSkippingBad: false, batchBytes: 1 };
    const store = { batch: note('batch'), load: note('load') };
    const run = importLines(store, input(), {
      columnFamily: 'default',
      nowMs: () => 0,
      ...options,
    });
    expect(
      await run.then(
        () => 'nothing',
        (error: unknown) => (error as Error).message,
      ),
    ).toBe(failing);
    expect(calls).toEqual(expected);
  });
});
