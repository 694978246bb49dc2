/** The space that a range delete hides comes back by itself, without further writes. */

import { describe, expect, it } from 'vitest';
import { KIB, MIB } from '../../../src/base/limits.js';
import { Prng } from '../../../src/base/prng.js';
import type { OpenOptions } from '../../../src/engine/options.js';
import { storedBytes } from '../../../src/engine/write/reserve.js';
import { killAndReopen, type OpenedDb, openSim } from '../db-fixture.js';

const IN_TABLES: OpenOptions = { tableBytes: 2 * MIB, valueThreshold: 128 * KIB };
const random = new Prng(1);
const VALUE = Uint8Array.from({ length: 64 * KIB }, () => random.below(256));

/** 12 MiB under "m", and one row on either side. */
async function filled(options: OpenOptions): Promise<OpenedDb> {
  const opened = await openSim({ blockBytes: 256, ...options });
  for (let i = 0; i < 192; i++) await opened.db.put(`m${1000 + i}`, VALUE);
  for (const key of ['a', 'z']) await opened.db.put(key, VALUE);
  await opened.db.compact();
  await opened.env.clock.run(5000);
  return opened;
}

async function bytesLater({ db, env }: OpenedDb, isWriting = false): Promise<number> {
  for (let i = 0; i < 40; i++) {
    if (isWriting) await db.put('beat', String(i));
    await env.clock.run(500);
    const background = db.parts.background();
    while (background.isFlushing || background.isCompacting) await env.clock.nextTurn();
  }
  const { tree, valueLog } = db.parts.core;
  return storedBytes(tree.current.version) + valueLog.openBytes;
}

describe('the space of a range delete', () => {
  it.each([
    ['tables', IN_TABLES, false],
    ['tables, while others write', IN_TABLES, true],
    ['several levels', { ...IN_TABLES, baseLevelBytes: 256 * KIB }, false],
    ['full files of the value log', { valueLogFileBytes: 512 * KIB }, false],
    ['the open file of the value log', {}, false],
    ['the open file of the value log, while others write', {}, true],
  ])('comes back from %s', async (_, options, isWriting) => {
    const opened = await filled(options);
    await opened.db.deleteRange('m', 'n');
    expect(await bytesLater(opened, isWriting)).toBeLessThan(MIB);
    expect(opened.db.getMany(['a', 'm1000', 'z'])).toEqual([VALUE, undefined, VALUE]);
    await opened.db.close();
  });

  it('comes back after a crash', async () => {
    const before = await filled(IN_TABLES);
    await before.db.deleteRange('m', 'n');
    const opened = await killAndReopen(before, IN_TABLES);
    expect(await bytesLater(opened)).toBeLessThan(MIB);
    await opened.db.close();
  });

  it('waits for a snapshot, and is flushed once however often the range is deleted', async () => {
    const opened = await filled(IN_TABLES);
    const { db } = opened;
    const { counters } = db.parts.background();
    const { flushes, compactions } = counters;
    const snapshot = db.snapshot();
    for (let i = 0; i < 3; i++) {
      await db.deleteRange('m', 'n');
      await bytesLater(opened);
    }
    expect(counters).toMatchObject({ flushes: flushes + 1, compactions });
    snapshot.close();
    expect(await bytesLater(opened)).toBeLessThan(MIB);
    await db.close();
  });

  it.each([
    ['it is small', IN_TABLES, 'm1010'],
    ['compaction is off', { ...IN_TABLES, autoCompaction: false }, 'n'],
  ])('causes no work when %s', async (_, options, end) => {
    const opened = await filled(options);
    const before = await bytesLater(opened);
    await opened.db.deleteRange('m', end);
    expect(await bytesLater(opened)).toBe(before);
    await opened.db.close();
  });
});
