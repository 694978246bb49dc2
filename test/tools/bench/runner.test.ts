import { describe, expect, it } from 'vitest';
import { NullEngine } from '../../../src/tools/bench/engines/null-engine.js';
import { SILENT_PROGRESS } from '../../../src/tools/bench/machine.js';
import { type RunPlace, runEngine } from '../../../src/tools/bench/runner.js';
import { parseWorkloads } from '../../../src/tools/bench/workloads.js';
import { FakeMachine, FakeReaders, MapEngine, settings } from './fixtures.js';

function place(machine = new FakeMachine()): RunPlace {
  return { machine, progress: SILENT_PROGRESS, directory: '/bench', round: 1 };
}

describe('runEngine', () => {
  it.each([false, true])('runs A to F on one load (promises: %s)', async (isAsync) => {
    const engine = new MapEngine(isAsync);
    const rows = await runEngine(engine, settings(), place());
    expect(rows.map((row) => row.workload)).toEqual(['load', 'A', 'B', 'C', 'F', 'D', 'E']);
    expect(rows[0]).toMatchObject({ ops: 200, inserts: 200, engine: 'map', mode: 'os', round: 1 });
    for (const row of rows.slice(1)) expect(row.ops).toBe(400);
    expect([engine.opened, engine.closed, engine.idled]).toEqual([1, 1, 7]);
    expect(rows[2]).toMatchObject({ misses: 0, writeAmplification: null, diskBytes: 4096 });
  });

  it('does not wait for background work with settles: false', async () => {
    const engine = new MapEngine(false);
    await runEngine(engine, settings({ workloads: parseWorkloads('E'), settles: false }), place());
    expect(engine.idled).toBe(0);
  });

  it('fresh: loads an empty database before every workload', async () => {
    const engine = new MapEngine(false);
    const machine = new FakeMachine();
    const workloads = parseWorkloads('DG');
    const rows = await runEngine(engine, settings({ workloads, fresh: true, warmup: 50 }), place(machine));
    expect(rows.map((row) => row.workload)).toEqual(['load', 'D', 'load', 'G']);
    expect(engine.opened).toBe(2);
    expect(machine.removed).toEqual(['/bench', '/bench']);
    expect(engine.rows.size).toBe(200 + 50 + 400);
  });

  it('reader threads share the cache, and exist from the load until the end', async () => {
    const engine = new MapEngine(false);
    const readers = new FakeReaders(engine);
    const order: string[] = [];
    const note = (what: string, object: object, name: string): void => {
      const call = (object as Record<string, (options: unknown, more: unknown) => unknown>)[name]!;
      const noted = (first: unknown, second: unknown): unknown => {
        const { cacheBytes } = { ...(first as object), ...(second as object) } as {
          cacheBytes?: number;
        };
        order.push(cacheBytes === undefined ? what : `${what} ${cacheBytes}`);
        return call.call(object, first, second);
      };
      Object.assign(object, { [name]: noted });
    };
    note('open', engine, 'open');
    note('close', engine, 'close');
    note('readers open', readers, 'open');
    note('readers close', readers, 'close');
    const given = settings({ workloads: parseWorkloads('ADE'), readers: 2 });
    const rows = await runEngine(engine, given, { ...place(), readers });
    const third = Math.floor(2 ** 20 / 3);
    expect(order).toEqual([`open ${third}`, `readers open ${third}`, 'readers close', 'close']);
    expect(rows.map((row) => row.ops)).toEqual([200, 400, 400, 400]);
    expect(readers.tallies).toHaveLength(6);
  });

  it('lets the event loop deliver a stop while it generates keys', async () => {
    const [engine, machine, stop] = [new MapEngine(false), new FakeMachine(), new AbortController()];
    machine.nextTurn = () => Promise.resolve(stop.abort(new Error('stopped')));
    const run = runEngine(engine, settings({ records: 200_000 }), { ...place(machine), signal: stop.signal });
    await expect(run).rejects.toThrow('stopped');
    expect(engine.opened).toBe(0);
  });

  it('refuses more keys than it can generate, before it generates any', async () => {
    const many = settings({ workloads: parseWorkloads('G'), records: 99_999_999, operations: 2 });
    await expect(runEngine(new MapEngine(false), many, place())).rejects.toMatchObject({
      code: 'NOKV_INVALID',
      message: expect.stringContaining('99999999 records and 2 inserts') as string,
    });
  });

  it('a signal ends the wait for background work, and the engine is closed', async () => {
    for (const name of ['unthrottled', 'idle'] as const) {
      const controller = new AbortController();
      const engine = new MapEngine(false);
      engine[name] = () => {
        controller.abort(new Error('enough'));
        return new Promise(() => undefined);
      };
      const run = runEngine(engine, settings(), { ...place(), signal: controller.signal });
      await expect(run).rejects.toThrow('enough');
      expect(engine.closed).toBe(1);
    }
  });

  it('the cache hit rate covers only its own phase', async () => {
    const readings = [0, 100, 100, 300, 300, 300].map((hits, i) => ({ reads: 200 * i, hits }));
    const engine = Object.assign(new MapEngine(false), { cacheCounters: () => readings.shift()! });
    const rows = await runEngine(engine, settings({ workloads: parseWorkloads('AB') }), place());
    expect(rows.map((row) => row.cacheHitRate)).toEqual([0.5, 1, 0]);
  });

  it('measures the written bytes of a phase with one counter, whichever was used before', async () => {
    const MIB = 2 ** 20;
    const machine = new FakeMachine();
    // First a file system without accounting follows one that has it, and then a memory map dirties pages.
    const readings = [
      { dirtied: MIB, called: MIB },
      { dirtied: MIB + 4096, called: 3 * MIB },
      { dirtied: MIB + 4096, called: 3 * MIB },
      { dirtied: 5 * MIB + 4096, called: 3 * MIB },
    ];
    machine.bytesWritten = () => readings.shift() ?? null;
    const workloads = parseWorkloads('A');
    const [load, a] = await runEngine(new MapEngine(false), settings({ workloads }), place(machine));
    expect(load!.writeAmplification! * 200 * 123).toBeCloseTo(2 * MIB, 0);
    expect(a!.writeAmplification! * a!.updates * 123).toBeCloseTo(4 * MIB, 0);
  });

  it('the null engine runs end to end', async () => {
    const rows = await runEngine(new NullEngine(100), settings({ rate: 0, warmup: 10 }), place());
    expect(rows).toHaveLength(7);
    for (const row of rows) {
      expect(row.opsPerSec).toBeGreaterThan(0);
      expect(row.p50Ns).toBeLessThanOrEqual(row.p99Ns);
    }
  });

  it('counts backpressure as part of a load, and only reports the work that remains afterwards', async () => {
    const machine = new FakeMachine();
    const engine = new MapEngine(false);
    engine.unthrottled = () => machine.sleep(5000);
    engine.idle = () => machine.sleep(3000);
    const workloads = parseWorkloads('A');
    const [load, a] = await runEngine(engine, settings({ workloads }), place(machine));
    expect(load!.durationNs).toBeGreaterThan(5e9);
    expect(load!.durationNs).toBeLessThan(6e9);
    expect(load!.settleNs).toBeGreaterThanOrEqual(8e9);
    expect(load!.opsPerSec).toBeCloseTo(200 / (load!.durationNs / 1e9), 6);
    expect(a!.durationNs).toBeLessThan(1e9);
    expect(a!.settleNs).toBeGreaterThanOrEqual(8e9);
  });

  it('refuses the results of an engine that loses rows, and closes it', async () => {
    const engine = new MapEngine(false);
    engine.read = () => undefined;
    const run = runEngine(engine, settings({ workloads: parseWorkloads('C') }), place());
    await expect(run).rejects.toThrow('Cannot use the figures of map for workload C');
    expect(engine.closed).toBe(1);
  });

  it('the same seed gives a workload the same operations, whatever runs beside it', async () => {
    const alone = await runEngine(new MapEngine(false), settings({ workloads: parseWorkloads('A') }), place());
    const beside = await runEngine(new MapEngine(true), settings({ workloads: parseWorkloads('CBA') }), place());
    const counts = (row: { reads: number; updates: number } | undefined) => [row?.reads, row?.updates];
    expect(counts(alone.at(-1))).toEqual(counts(beside.at(-1)));
  });
});
