/** The Level and keyv adapters on a slow disk. */

import { describe, expect, it } from 'vitest';
import { KeyvNokv } from '../../../src/library/keyv/index.js';
import type { Db } from '../../../src/library/types/embedded.js';
import { MemFs } from '../../../src/tools/sim/env/mem-fs.js';
import { HeldReads, nextTurn, slowDown } from '../../engine/async/held-reads.js';
import { SimLevel } from './sim-level.js';

const KEYS = Array.from({ length: 40 }, (_, i) => `k${10 + i}`);

function diskOf({ parts: { env } }: Db): MemFs {
  if (env.fs instanceof MemFs) return env.fs;
  throw new Error('the database is not on a simulated disk');
}

/** Moves the rows to the disk, and makes it slow. */
async function slowDiskOf(db: Db): Promise<MemFs> {
  const fs = diskOf(db);
  await db.flush();
  // No cache keeps the properties of a table.
  const load = (): void => {
    for (const { reader } of db.parts.tree.current.tables()) reader.properties();
  };
  slowDown(fs, db.parts.tree.reads, load);
  return fs;
}

async function filledLevel(location: string): Promise<SimLevel> {
  const level = new SimLevel(location);
  await level.batch(KEYS.map((key) => ({ type: 'put', key, value: key.repeat(100) })));
  return level;
}

describe('a Level', () => {
  it('blocks while the disk is fast', async () => {
    const level = await filledLevel('/fast');
    await level.nokv.flush();
    const held = new HeldReads(diskOf(level.nokv));
    expect(await level.get('k10')).toHaveLength(300);
    expect(await level.keys().all()).toEqual(KEYS);
    expect(held.sizes).toEqual([]);
    await level.close();
  });

  it('reads as of the call while the disk is slow, and finishes its reads before it closes', async () => {
    const level = await filledLevel('/slow');
    const fs = await slowDiskOf(level.nokv);
    const held = new HeldReads(fs);
    const reads = [level.get('k10'), level.getMany(['k11', 'k']), level.has('k12'), level.hasMany(['k'])];
    await level.batch(KEYS.map((key) => ({ type: 'del', key })));
    const closed = level.close();
    expect(fs.blockingReads).toBe(0);
    await held.release();
    const values = ['k10'.repeat(100), ['k11'.repeat(100), undefined], true, [false]];
    expect(await Promise.all(reads)).toEqual(values);
    await closed;
  });

  it('iterates without blocking while the disk is slow', async () => {
    const level = await filledLevel('/iterate');
    const fs = await slowDiskOf(level.nokv);
    const keys: string[] = [];
    for await (const [key] of level.iterator({ reverse: true })) keys.unshift(key);
    expect(keys).toEqual(KEYS);
    expect(await level.values().all()).toEqual(KEYS.map((key) => key.repeat(100)));
    expect(fs.blockingReads).toBe(0);
    await level.close();
  });

  it('reports a failed read with the code of abstract-level', async () => {
    const level = await filledLevel('/failing');
    (await slowDiskOf(level.nokv)).injectFault({ op: 'read', errno: 'EIO', times: Infinity });
    for (const read of [() => level.get('k10'), () => level.has('k10'), () => level.keys().all()]) {
      await expect(read()).rejects.toMatchObject({ code: 'LEVEL_IO_ERROR' });
    }
    await level.close();
  });
});

describe('the keyv adapter', () => {
  it('keeps the order of its calls while the disk is slow', async () => {
    const level = await filledLevel('/keyv');
    const store = new KeyvNokv(level.nokv);
    await store.set('a', 'old');
    const fs = await slowDiskOf(level.nokv);
    const held = new HeldReads(fs);
    const calls = [store.get('a'), store.getMany(['a']), store.has('a'), store.delete('a'), store.set('a', 'new')];
    await nextTurn();
    await held.release();
    expect(await Promise.all(calls)).toEqual(['old', ['old'], true, true, true]);
    expect([await store.get('a'), fs.blockingReads]).toEqual(['new', 0]);
    await level.close();
  });

  it('does not reject a delete that has taken effect although its lookup has failed', async () => {
    const level = await filledLevel('/keyv-failing');
    const store = new KeyvNokv(level.nokv);
    await store.set('a', 'old');
    (await slowDiskOf(level.nokv)).injectFault({ op: 'read', errno: 'EIO', times: Infinity });
    expect(await store.delete('a')).toBe(true);
    expect(await store.get('a')).toBeUndefined();
    await level.close();
  });
});
