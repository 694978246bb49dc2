/** If it is unknown whether the manifest edit of a compaction is durable, close keeps the compaction's input tables. */

import { expect, it } from 'vitest';
import { MemFs } from '../../../src/tools/sim/env/mem-fs.js';
import { openOn, SMALL } from '../../crash/simulation.js';
import { repetitions } from '../../support/depth.js';

// The seed decides how much of the edit reaches the disk.
it.each(Array.from({ length: repetitions(4, 4) }, (_, i) => i + 1))(
  'its inputs outlive the close: %i',
  async (seed) => {
    const fs = new MemFs({ seed });
    const { db } = await openOn(fs, { ...SMALL, autoCompaction: false });
    for (let round = 0; round < 3; round++) {
      for (const key of ['a', 'b', 'c']) await db.put(key, Buffer.alloc(200, `${key}${round}`), { durability: 'disk' });
      await db.flush();
    }
    fs.syncMode = 'manual';
    const compacted = db.compact().catch((error: unknown) => error);
    for (let i = 0; i < 200 && fs.pendingSyncs.length === 0; i++) await new Promise((resolve) => setImmediate(resolve));
    expect(fs.pendingSyncs.map(({ path }) => path)).toEqual(['/db/MANIFEST-000001']);
    fs.pendingSyncs[0]?.fail('EIO');
    fs.syncMode = 'microtask';
    expect(await compacted).toBeInstanceOf(Error);
    await db.close().catch(() => undefined);
    // The edit has not reached the disk, but any file removals have.
    const cut = fs.crashClone({
      choose: ({ kind, count }) => (kind === 'directory' ? count - 1 : 0),
    });
    const { db: after } = await openOn(cut, SMALL);
    expect([...after.scan()].map(({ key }) => Buffer.from(key).toString())).toEqual(['a', 'b', 'c']);
    await after.close();
  },
);
