/** A reader must recycle its arenas, because the garbage collector lets dropped ones pile up. */

import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { KIB } from '../../../src/base/limits.js';
import type { Db } from '../../../src/library/types/embedded.js';
import { RUN_MANUALLY } from '../../support/step-policy.js';
import { LocalMachine } from './local-machine.js';

const READER = { readOnly: true, memtableBytes: 64 * KIB, memtableCount: 2 };

/** Returns a function that counts the different arenas which the database has acquired from now on. */
function countArenas(db: Db): () => number {
  const spy = vi.spyOn(db.parts.core.pool, 'acquire');
  onTestFinished(() => spy.mockRestore());
  return () => new Set(spy.mock.results.map(({ value }): unknown => value)).size;
}

const puts = (length: number, bytes: number) =>
  Array.from({ length }, (_, i) => ({
    type: 'put' as const,
    key: `${i}`,
    value: 'x'.repeat(bytes),
  }));

describe.each([true, false])('a reader with multiProcess: %s', (multiProcess) => {
  test.each([
    { writes: 'larger memtables', kib: 512, batches: 4, batch: puts(100, 900) },
    { writes: 'more memtables', kib: 64, batches: 6, batch: puts(50, 900) },
    { writes: 'batches that exceed a memtable', kib: 64, batches: 1, batch: puts(200, 900) },
    { writes: 'tiny rows', kib: 64, batches: 1, batch: puts(1000, 1) },
  ])('stops allocating arenas beside a writer with $writes', async ({ kib, batches, batch }) => {
    const machine = new LocalMachine(undefined, { policy: RUN_MANUALLY });
    const writer = await machine.open({
      multiProcess,
      memtableBytes: kib * KIB,
      memtableCount: 16,
    });
    const { executor } = machine.owners[0] ?? writer.env;
    const { db } = await machine.open({ multiProcess, ...READER });
    const arenas = countArenas(db);
    const counts: number[] = [];
    for (let round = 0; round < 4; round++) {
      for (let i = 0; i < batches; i++) {
        await machine.settled(writer.db.batch(batch));
        db.refresh();
      }
      let isFlushed = false;
      const flushed = writer.db.flush().finally(() => (isFlushed = true));
      while (!isFlushed) {
        for (const lane of ['flush', 'compaction']) executor.advance(lane, 100);
        await machine.quiet();
      }
      await flushed;
      db.refresh();
      counts.push(arenas());
    }
    expect([...db.scan()]).toHaveLength(batch.length);
    expect(counts[3]).toBe(counts[1]);
  });
});
