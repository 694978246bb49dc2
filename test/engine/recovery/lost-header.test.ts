/**
 * A power loss drops the header of a value-log segment that no durable pointer references, but keeps its directory
 * entry. Recovery discards the lost data, and must leave a workdir that every kind of reader considers intact.
 */

import { expect, it } from 'vitest';
import { checkWorkdir } from '../../../src/engine/inspect/check-workdir.js';
import { MemFs } from '../../../src/tools/sim/env/mem-fs.js';
import { openOn, SMALL, WORKDIR } from '../../crash/simulation.js';

it.each(['killed', 'closed'])('is not corruption after the recovered database was %s', async (end) => {
  const fs = new MemFs();
  const { db } = await openOn(fs, SMALL);
  await db.put('a', 'old', { durability: 'disk' });
  await db.put('v', Buffer.alloc(3000, 'v'));
  // The directory entries and the edit that names the segment have reached the disk, but the segment's content has
  // not.
  const cut = fs.crashClone({
    choose: ({ kind, path, count }) => (path.endsWith('.vlog') && kind === 'sector' ? 0 : count - 1),
  });
  const first = await openOn(cut, SMALL);
  expect(first.db.get('v')).toBeUndefined();
  if (end === 'closed') await first.db.close();
  const check = await checkWorkdir(first.env, WORKDIR);
  expect(check.findings.filter(({ kind }) => kind === 'damage')).toEqual([]);
  expect(check.is_sound).toBe(true);
});
