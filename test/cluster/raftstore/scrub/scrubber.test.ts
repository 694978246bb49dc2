/** The scrub of one store on a simulated disk. */

import { describe, expect, it } from 'vitest';
import { SILENT_LOG } from '../../../../src/base/env.js';
import type { CorruptionError } from '../../../../src/base/errors.js';
import type { OpenedStore } from '../../../../src/cluster/raftstore/open-store.js';
import { Scrubber } from '../../../../src/cluster/raftstore/scrub/scrubber.js';
import type { MemFs } from '../../../../src/tools/sim/env/mem-fs.js';
import { filesBelow } from '../../../engine/db-fixture.js';
import { startGroup } from '../store-group.js';

const INTERVAL_MS = 640;

/** Store 1 has one table, one value-log segment with five values, and rows in its WAL. */
async function started() {
  const group = await startGroup(1, {
    engine: { valueThreshold: 100, valueLogBuckets: 1, cacheBytes: 262_144 },
  });
  for (let i = 0; i < 5; i++) await group.put(`k${i}`, 'v'.repeat(200));
  await group.pass();
  const { db, log } = group.stores.get(1) as OpenedStore;
  await db.db.flush();
  await group.put('later', 'v');
  await group.pass();
  const disk = group.disks.get(1) as MemFs;
  const pathOf = (part: string): string => filesBelow(disk, '/store').find((path) => path.includes(part)) as string;
  const scrub = async () => {
    const found: CorruptionError[] = [];
    const env = { clock: group.clock, log: SILENT_LOG };
    const host = {
      env,
      scrub: db.newScrub(),
      log,
      isRunning: () => true,
      onCorruption: (error: CorruptionError) => void found.push(error),
    };
    const scrubber = new Scrubber(host, { intervalMs: INTERVAL_MS, bytesPerSecond: 1e9 });
    const metrics = () => scrubber.metrics as Record<string, number>;
    await group.until(() => metrics()['passes'] === 1);
    await scrubber.close();
    return { files: [...new Set(found.map(({ file }) => file))], found, metrics: metrics() };
  };
  return { group, db, disk, pathOf, scrub };
}

describe('the scrub', () => {
  it('reads every file of an intact store, bypassing the caches, and finds nothing', async () => {
    const { db, disk, pathOf, scrub } = await started();
    const before = db.db.stats().cache;
    const { found, metrics } = await scrub();
    expect([found, metrics['corrupt_files'], metrics['errors']]).toEqual([[], 0, 0]);
    const sizes = ['.sst', '.vlog', '.wal', '.rlog', 'MANIFEST'].map((part) => disk.stat(pathOf(part))?.bytes ?? 0);
    expect(metrics['bytes']).toBeGreaterThan(0.9 * sizes.reduce((a, b) => a + b));
    expect(db.db.stats().cache).toEqual(before);
  });

  it.each([
    ['.sst', 20],
    ['.vlog', 10],
    ['.vlog', 68],
    ['.vlog', 400],
    ['.rlog', 200],
  ])('reports a flipped bit in a %s file at offset %i', async (ending, offset) => {
    const { disk, pathOf, scrub } = await started();
    disk.rot(pathOf(ending), offset, 4);
    expect((await scrub()).files).toEqual([pathOf(ending)]);
  });

  it('does not mistake one failed read of the Raft log for corruption', async () => {
    const { disk, pathOf, scrub } = await started();
    const fault = disk.injectFault({ op: 'read', path: pathOf('.rlog'), errno: 'EIO' });
    expect([(await scrub()).found, fault.hits]).toEqual([[], 1]);
  });

  it('reports each corrupt value, also after the record boundaries are lost', async () => {
    const { disk, pathOf, scrub } = await started();
    for (const offset of [70, 1_100]) disk.rot(pathOf('.vlog'), offset, 4);
    expect(new Set((await scrub()).found.map(({ offset }) => offset)).size).toBe(2);
  });

  it('reports a corrupt value to which only the memtable points', async () => {
    const { group, disk, scrub } = await started();
    await group.put('newest', 'v'.repeat(200));
    await group.pass();
    const path = disk
      .paths()
      .filter((one) => one.endsWith('.vlog'))
      .sort()
      .at(-1) as string;
    disk.rot(path, (disk.stat(path)?.bytes ?? 0) - 50, 4);
    expect((await scrub()).files).toEqual([path]);
  });

  it('ignores an invalid end of a value-log segment to which nothing points', async () => {
    const { disk, pathOf, scrub } = await started();
    const file = disk.open(pathOf('.vlog'), 'update');
    file.write(new Uint8Array(50).fill(7), 0, 50, file.size());
    file.close();
    expect((await scrub()).found).toEqual([]);
  });

  it('treats an unreadable sector and a missing file as corruption, but not a lack of descriptors', async () => {
    const { disk, pathOf, scrub } = await started();
    const table = pathOf('.sst');
    const short = disk.injectFault({ op: 'open', path: table, errno: 'EMFILE', times: Infinity });
    const { found, metrics } = await scrub();
    expect([found, metrics['errors']]).toEqual([[], 1]);
    short.cancel();
    const unreadable = disk.injectFault({ op: 'read', path: table, errno: 'EIO', times: Infinity });
    expect((await scrub()).files).toEqual([table]);
    unreadable.cancel();
    disk.remove(table);
    expect((await scrub()).files).toEqual([table]);
  });

  it.each([
    ['MANIFEST', 160],
    ['CURRENT', 3],
    ['.wal', 160],
  ])('writes a corrupt %s file again from memory, so that the store can restart', async (part, offset) => {
    const { group, disk, pathOf, scrub } = await started();
    disk.rot(pathOf(part), offset, 4);
    const { found, metrics } = await scrub();
    expect([found, metrics['corrupt_files']]).toEqual([[], 1]);
    group.kill(1);
    await group.start(1);
    expect(group.stores.get(1)?.store.failure).toBe('');
  });
});
