import { describe, expect, it } from 'vitest';
import { MIB } from '../../../src/base/limits.js';
import { LOOKUP, REQUEST, SCAN } from '../../../src/engine/async/async-read.js';
import { DiskReads, FETCHED_BYTES_MAX } from '../../../src/engine/async/disk-reads.js';
import { FetchBudget } from '../../../src/engine/async/fetch-budget.js';
import { createSimEnv } from '../../../src/tools/sim/env/sim-env.js';
import { HeldReads, nextTurn } from './held-reads.js';

/** A file behind the gate. The byte at each position is that position modulo 251. */
function gatedFile(size: number, poolThreads = 4) {
  const env = createSimEnv(1);
  const content = Uint8Array.from({ length: size }, (_, i) => i % 251);
  env.fs.open('/file', 'create').write(content, 0, size, 0);
  const reads = new DiskReads({ ...env, host: { ...env.host, poolThreads } });
  const file = reads.gate.over(env.fs).open('/file', 'read');
  const read = (position: number, length: number): Uint8Array => {
    const bytes = new Uint8Array(length);
    return bytes.subarray(0, file.read(bytes, 0, length, position));
  };
  return { env, reads, read, content };
}

describe('an asynchronous read', () => {
  it('fetches only the bytes that it lacks, and sees the end of the file', async () => {
    const { env, reads, read, content } = gatedFile(1000);
    const held = new HeldReads(env.fs);
    const parts = reads.newRead(LOOKUP).run(() => [read(800, 100), read(850, 500), read(810, 5)]);
    await held.finish();
    expect(await parts).toEqual([content.slice(800, 900), content.slice(850), content.slice(810, 815)]);
    expect(held.sizes).toEqual([100, 450]);
  });

  it('blocks once it has used up its rounds', async () => {
    const { env, reads, read } = gatedFile(1000);
    const all = (): unknown[] => Array.from({ length: 40 }, (_, i) => read(10 * i, 1)[0]);
    expect(await reads.newRead(REQUEST).run(all)).toHaveLength(40);
    expect(env.fs.blockingReads).toBe(40 - REQUEST.roundsMax);
  });

  it.each([1, -1])('reads ahead in direction %d, but not after a failure', async (direction) => {
    const { env, reads, read } = gatedFile(20_000);
    const [held, scan] = [new HeldReads(env.fs), reads.newRead(SCAN)];
    for (let i = 0; i < 16; i++) {
      const position = 10_000 + 100 * direction * i;
      if (i === 15) env.fs.injectFault({ op: 'read', errno: 'EIO' });
      const bytes = scan.run(() => read(position, 100));
      await held.finish();
      expect((await bytes)[99]).toBe((position + 99) % 251);
    }
    expect(held.sizes).toEqual([100, 200, 400, 800, 1600, 100]);
  });

  it('waits while other reads hold all memory', async () => {
    const { env, reads, read } = gatedFile(100, 1024);
    const held = new HeldReads(env.fs);
    const all = Array.from({ length: 20 }, async (_, i) => reads.newRead(LOOKUP).run(() => read(i, MIB).length));
    await nextTurn();
    expect(held.count).toBe(FETCHED_BYTES_MAX / MIB);
    await held.finish();
    expect(await Promise.all(all)).toEqual(all.map((_, i) => 100 - i));
  });
});

describe('the budget of fetched bytes', () => {
  it('lets only the oldest holder exceed it, and serves holders before new reads', async () => {
    const budget = new FetchBudget(10);
    const [a, b, c] = [{}, {}, {}];
    const granted: string[] = [];
    expect([budget.take(a, 4), budget.take(b, 4)]).toEqual([undefined, undefined]);
    void budget.take(b, 20)?.then(() => granted.push('b'));
    void budget.take(c, 1)?.then(() => granted.push('c'));
    expect(budget.take(a, 20)).toBeUndefined();
    budget.release(a);
    await nextTurn();
    expect(granted).toEqual(['b']);
    budget.release(b);
    await nextTurn();
    expect(granted).toEqual(['b', 'c']);
  });
});

describe('the disk', () => {
  it('counts as slow after a few slow reads, and as fast again when fast reads follow', () => {
    const { env, reads, read } = gatedFile(100);
    const isSlowAfter = (count: number, ms: number): boolean => {
      env.fs.simulatedReadMs = ms;
      for (let i = 0; i < count; i++) read(0, 10);
      return reads.isSlow;
    };
    expect(reads.isSlow).toBe(false);
    expect([isSlowAfter(1, 50), isSlowAfter(200, 0.01)]).toEqual([false, false]);
    expect(isSlowAfter(5, 0.5)).toBe(true);
    env.clock.advance(1000);
    expect([reads.isSlow, isSlowAfter(1, 0.5)]).toEqual([false, true]);
    env.clock.advance(1000);
    expect([isSlowAfter(200, 0.01), isSlowAfter(1, 0.5)]).toEqual([false, false]);
  });
});
