/** A new table that cannot be read back is discarded. No stored data is corrupt, so the work is repeated. */

import { expect, it } from 'vitest';
import { isTransient } from '../../../src/cluster/raftstore/fitness/write-stall.js';
import { isUnreadable } from '../../../src/engine/compaction/salvage-job.js';
import { filesOf, type OpenedDb, openSim, rowsOf, TINY } from '../db-fixture.js';

/** Makes the reads of all tables that do not exist yet fail, and returns the function that ends the fault. */
function strikeNewTables(opened: OpenedDb, fault: string): () => void {
  const [{ fs }, old] = [opened.env, filesOf(opened, '.sst')];
  const path = (name: string): boolean => name.endsWith('.sst') && !old.includes(name);
  if (fault === 'EIO') {
    const injected = fs.injectFault({ op: 'read', path, errno: 'EIO', times: Infinity });
    return () => injected.cancel();
  }
  fs.flipReads(1, path);
  return () => fs.flipReads(0);
}

it.each(['EBADMSG', 'EIO'])('a flush that meets %s fails with a transient error', async (errno) => {
  await using opened = await openSim(TINY);
  const { db, env } = opened;
  await db.put('a', '1');
  const end = strikeNewTables(opened, errno);
  const error = await db.flush().catch((thrown: unknown) => thrown);
  expect(error).toMatchObject({ code: 'NOKV_IO', op: 'verify', errno, retryable: true });
  // A store waits for such a job, and a salvage does not hold the error against its input.
  expect([isTransient(error), isUnreadable(error)]).toEqual([true, false]);
  end();
  await env.clock.run(1000);
  await db.flush();
  expect(filesOf(opened, '.sst')).toHaveLength(1);
  expect(rowsOf(db.scan())).toEqual(['a=1']);
});

it('compaction goes on after a wrong bit in an output', async () => {
  await using opened = await openSim({ ...TINY, l0CompactionTrigger: 8 });
  const { db, env } = opened;
  for (const value of ['1', '2', '3']) {
    await db.put('a', value.repeat(500));
    await db.flush();
  }
  const inputs = filesOf(opened, '.sst');
  const end = strikeNewTables(opened, 'EBADMSG');
  // An idle database compacts the shadowed versions away.
  await env.clock.run(5000);
  expect(filesOf(opened, '.sst')).toEqual(inputs);
  end();
  await env.clock.run(5000);
  expect(filesOf(opened, '.sst')).toHaveLength(1);
  expect(rowsOf(db.scan())).toEqual([`a=${'3'.repeat(500)}`]);
});
