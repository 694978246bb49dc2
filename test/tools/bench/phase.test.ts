import { describe, expect, it } from 'vitest';
import { Prng } from '../../../src/base/prng.js';
import { drawStreams } from '../../../src/tools/bench/draw.js';
import type { BenchEngine } from '../../../src/tools/bench/engine.js';
import { NullEngine } from '../../../src/tools/bench/engines/null-engine.js';
import { makeKeys } from '../../../src/tools/bench/keys.js';
import { SILENT_PROGRESS } from '../../../src/tools/bench/machine.js';
import { type PhaseInput, runPhase } from '../../../src/tools/bench/phase.js';
import { shareOperations } from '../../../src/tools/bench/shared-operations.js';
import { atOnce } from '../../../src/tools/bench/slices.js';
import { makeRings } from '../../../src/tools/bench/values.js';
import { type Distribution, parseMix } from '../../../src/tools/bench/workloads.js';
import { FakeMachine, FakeReaders, MapEngine } from './fixtures.js';

const RECORDS = 100;

interface Given {
  readonly mix: string;
  readonly distribution?: Distribution;
  readonly operations?: number;
  readonly clients?: number;
  readonly rate?: number;
  readonly machine?: FakeMachine;
}

function input(engine: BenchEngine, given: Given): PhaseInput {
  const { mix, distribution = 'uniform', operations = 1000, clients = 3 } = given;
  const streams = atOnce(
    drawStreams(
      { name: 'test', mix: parseMix(mix), distribution },
      {
        clients,
        operations,
        records: RECORDS,
        scanLengthMax: 10,
        seed: 1,
        theta: 0.99,
        hotRecords: 0.2,
        hotOperations: 0.8,
      },
    ),
  );
  return {
    engine,
    machine: given.machine ?? new FakeMachine(),
    progress: SILENT_PROGRESS,
    keys: atOnce(makeKeys(RECORDS + operations, 'hashed')),
    records: RECORDS,
    streams,
    rings: makeRings(clients, { kind: 'fixed', bytes: 16 }, 0, new Prng(1)),
    isLatest: distribution === 'latest',
    rate: given.rate ?? 0,
  };
}

/** An engine with the records that a phase expects. */
function loaded(isAsync: boolean): MapEngine {
  const engine = new MapEngine(isAsync);
  const [ring] = makeRings(1, { kind: 'fixed', bytes: 16 }, 0, new Prng(2));
  atOnce(makeKeys(RECORDS, 'hashed')).forEach((key, record) => {
    engine.rows.set(key, new Uint8Array(ring!.take(record)));
  });
  return engine;
}

describe.each([false, true])('runPhase, engine with promises: %s', (isAsync) => {
  it('does every drawn operation once and checks every value', async () => {
    const engine = loaded(isAsync);
    const mix = 'read=30,update=20,insert=20,scan=10,rmw=20';
    const { tally, records } = await runPhase(input(engine, { mix }));
    expect(tally.operations).toBe(1000);
    expect(tally.latency.count).toBe(1000);
    const { reads, updates, inserts, scans, readModifyWrites: rmw } = tally;
    expect(tally.latencies.map(({ count }) => count)).toEqual([reads, updates, inserts, scans, rmw]);
    expect([tally.misses, tally.mismatches]).toEqual([0, 0]);
    expect(engine.reads).toBe(tally.reads + tally.readModifyWrites);
    expect(engine.rows.size).toBe(RECORDS + tally.inserts);
    expect(records).toBe(RECORDS + tally.inserts);
    expect(tally.bytesWritten).toBe((tally.updates + tally.inserts + tally.readModifyWrites) * 39);
    expect(tally.bytesRead).toBe((tally.reads + tally.readModifyWrites) * 16);
  });

  it('makes a read-modify-write a transaction, and checks what it has read', async () => {
    const engine = loaded(isAsync);
    const given = { ...input(engine, { mix: 'read=50,rmw=50' }), isTransactional: true };
    const { tally } = await runPhase(given);
    expect(engine.modified).toBe(tally.readModifyWrites);
    expect(engine.reads).toBe(tally.reads);
    expect(tally.reads + tally.readModifyWrites).toBe(1000);
    expect(tally.bytesRead).toBe(1000 * 16);
    expect([tally.misses, tally.mismatches]).toEqual([0, 0]);
    const met = Math.floor(engine.modified / 10);
    expect([tally.conflicts, tally.retries]).toEqual([met, 2 * met]);
  });

  it('latest reads only acknowledged records', async () => {
    const engine = loaded(isAsync);
    const given = { mix: 'read=50,insert=50', distribution: 'latest' as const };
    const { tally } = await runPhase(input(engine, given));
    expect([tally.misses, tally.mismatches]).toEqual([0, 0]);
    expect(tally.reads + tally.inserts).toBe(1000);
  });

  it('counts missing rows and rows mixed up', async () => {
    const engine = loaded(isAsync);
    const [first, second, third] = atOnce(makeKeys(3, 'hashed'));
    engine.rows.delete(first!);
    engine.rows.set(second!, engine.rows.get(third!)!);
    const { tally } = await runPhase(input(engine, { mix: 'read=1', distribution: 'sequential' }));
    expect([tally.misses, tally.mismatches]).toEqual([10, 10]);
  });

  it('the first failure stops all clients and is thrown', async () => {
    const engine = loaded(isAsync);
    engine.update = () => {
      throw new Error('disk on fire');
    };
    await expect(runPhase(input(engine, { mix: 'read=90,update=10' }))).rejects.toThrow('disk on fire');
    expect(engine.reads).toBeLessThan(500);
  });
});

describe.each([false, true])('runPhase with threads that read, promises: %s', (isAsync) => {
  const shared = async (engine: BenchEngine, given: Given): Promise<[PhaseInput, FakeReaders]> => {
    const alone = input(engine, given);
    const readers = new FakeReaders(engine);
    const keys = alone.keys.length;
    const caches = { cacheBytes: 0, indexCacheBytes: 0 };
    await readers.open({ handle: undefined, ...caches, keys, insertOrder: 'hashed' });
    return [{ ...alone, readers, operations: shareOperations(alone.streams, RECORDS) }, readers];
  };
  /** Records the calls, in an order that does not depend on which client made them. */
  const callsOf = (engine: BenchEngine): string[] => {
    const calls: string[] = [];
    for (const name of ['read', 'update', 'scan'] as const) {
      const call = engine[name].bind(engine) as (...args: unknown[]) => unknown;
      const noted = (key: string, rest: unknown): unknown => {
        calls.push(`${name} ${key} ${name === 'scan' ? String(rest) : ''}`);
        return call(key, rest);
      };
      Object.assign(engine, { [name]: noted });
    }
    return calls;
  };

  it('does what one thread does, and counts all of it', async () => {
    const given = { mix: 'read=40,update=30,scan=20,rmw=10', clients: 7 };
    const [one, several] = [loaded(isAsync), loaded(isAsync)];
    const [expected, calls] = [callsOf(one), callsOf(several)];
    const alone = await runPhase(input(one, given));
    const [together, readers] = await shared(several, given);
    const { tally } = await runPhase(together);
    expect(calls.sort()).toEqual(expected.sort());
    const { latency, latencies: _kinds, checksum: _, ...counts } = tally;
    const { latency: latencyAlone, latencies: _all, checksum: _alone, ...countsAlone } = alone.tally;
    expect(counts).toEqual(countsAlone);
    expect([latency.count, latencyAlone.count]).toEqual([1000, 1000]);
    for (const { reads, scans } of readers.tallies) expect(reads + scans).toBeGreaterThan(50);
  });

  it('reads only acknowledged records of a growing number', async () => {
    const engine = loaded(isAsync);
    const given = { mix: 'read=50,insert=50', distribution: 'latest' as const };
    const [together, readers] = await shared(engine, given);
    const { tally, records } = await runPhase(together);
    expect([tally.misses, tally.mismatches]).toEqual([0, 0]);
    expect(tally.reads + tally.inserts).toBe(1000);
    expect(records).toBe(RECORDS + tally.inserts);
    expect(engine.rows.size).toBe(records);
    expect(readers.tallies.every(({ reads }) => reads > 0)).toBe(true);
  });

  it('a failure on either side stops both, and is thrown', async () => {
    for (const mix of ['read=90,update=10', 'read=1']) {
      const engine = loaded(isAsync);
      const [together] = await shared(engine, { mix, operations: 10_000 });
      const fail = (): never => {
        throw new Error('disk on fire');
      };
      if (mix === 'read=1') together.readers!.run = async () => fail();
      else engine.update = fail;
      await expect(runPhase(together)).rejects.toThrow('disk on fire');
      expect(engine.reads).toBeLessThan(2000);
    }
  });
});

describe('runPhase', () => {
  it('gives the loop a turn after a bounded run of an engine that answers at once', async () => {
    const machine = new FakeMachine();
    await runPhase(input(new NullEngine(16), { mix: 'read=1', operations: 64 * 30, machine }));
    expect(machine.turns).toBeGreaterThanOrEqual(28);
    expect(machine.turns).toBeLessThanOrEqual(33);
  });

  it('a fixed rate holds the rate and charges a stall to what it delayed', async () => {
    const machine = new FakeMachine(0.0001);
    const engine = new NullEngine(16);
    let count = 0;
    const stalling: BenchEngine = Object.assign(Object.create(engine) as BenchEngine, {
      name: 'stalling',
      isReal: false,
      read: () => {
        // One stall of 100 ms in the middle of a second.
        if (++count === 500) machine.advance(100);
        return new Uint8Array(16);
      },
    });
    const given = { mix: 'read=1', operations: 1000, clients: 1, rate: 1000, machine };
    const { tally, durationMs } = await runPhase(input(stalling, given));
    expect(durationMs).toBeGreaterThan(990);
    expect(durationMs).toBeLessThan(1010);
    // 100 operations were due during the stall: their latencies fall from 100 ms to nothing.
    const late = tally.latency.percentile(95) / 1e6;
    expect(late).toBeGreaterThan(40);
    expect(late).toBeLessThan(60);
    expect(tally.latency.max / 1e6).toBeGreaterThan(99);
    expect(tally.latency.percentile(80) / 1e6).toBeLessThan(1);
  });

  it('without a rate a stall is charged to one operation only', async () => {
    const machine = new FakeMachine(0.0001);
    const engine = loaded(false);
    const read = engine.read.bind(engine);
    let count = 0;
    engine.read = (key) => {
      if (++count === 500) machine.advance(100);
      return read(key);
    };
    const { tally } = await runPhase(input(engine, { mix: 'read=1', clients: 1, machine }));
    expect(tally.latency.max / 1e6).toBeGreaterThan(99);
    expect(tally.latency.percentile(99.8) / 1e6).toBeLessThan(1);
  });
});
