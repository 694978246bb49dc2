/**
 * After one failed sync the database turns read-only, and is closed and reopened on the same machine, as the docs
 * advise. Later acknowledged writes must survive a power loss, and the earlier data must not prevent the next open.
 */

import { describe, expect, it } from 'vitest';
import { LOSE_UNSYNCED } from '../../../src/tools/sim/env/mem-crash.js';
import { MemFs } from '../../../src/tools/sim/env/mem-fs.js';
import { readContent } from '../../crash/history.js';
import { openOn, SMALL } from '../../crash/simulation.js';

const CASES = ['MANIFEST', '.wal', '.vlog'].flatMap((path) => [true, false].map((hasBootId) => ({ path, hasBootId })));

describe.each(CASES)('a failed sync of $path, boot id $hasBootId', ({ path, hasBootId }) => {
  it.each(['at once', 'after a flush', 'after a close'])('is repaired by the next open: %s', async (when) => {
    const fs = new MemFs({ seed: 1, hasBootId });
    const first = await openOn(fs, SMALL);
    await first.db.put('a', 'old', { durability: 'disk' });
    await first.db.put('v', Buffer.alloc(9000, 'v'), { durability: 'disk' });
    await first.db.put('w', Buffer.alloc(9000, 'w'), { durability: 'os' });
    fs.injectFault({ op: 'sync', path, errno: 'EIO' });
    await first.db.put('x', Buffer.alloc(9000, 'x'), { durability: 'disk' }).catch(() => undefined);
    await first.db.flush().catch(() => undefined);
    await first.db.close().catch(() => undefined);
    const { db } = await openOn(fs, SMALL);
    const before = readContent(db);
    expect([...before.keys()]).toContain('w');
    await db.put('z', 'new', { durability: 'disk' });
    if (when === 'after a flush') await db.flush();
    if (when === 'after a close') await db.close();
    // The reopened database has all recovered keys, followed by z.
    const { db: after } = await openOn(fs.crashClone(LOSE_UNSYNCED), SMALL);
    expect([...readContent(after).keys()]).toEqual([...before.keys(), 'z']);
    await after.close();
  });
});
