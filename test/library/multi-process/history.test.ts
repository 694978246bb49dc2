import { expect, test } from 'vitest';
import { openDb as openEngine } from '../../../src/engine/db.js';
import { openDb } from '../../../src/library/embedded/open.js';
import type { MemFs } from '../../../src/tools/sim/env/mem-fs.js';
import { createDbEnv, WORKDIR } from '../../engine/db-fixture.js';
import { take } from '../../engine/watch/watch-fixture.js';

/** Opens the engine as the owner's thread does. */
const openOwner = (fs?: MemFs) => openEngine(createDbEnv(1, fs), WORKDIR, { multiProcess: true });

test('a watch resumes from an empty WAL segment, at whichever step the next owner dies in its recovery', async () => {
  const env = createDbEnv();
  const first = await openDb(env, WORKDIR, {});
  const watch = first.watch();
  await first.put('a', '1');
  await first.flush();
  const after = first.watch().token!;
  await watch.return();
  const disk = env.fs.killClone();
  await first.close();

  const left: MemFs[] = [];
  disk.onOperation = (_operation, when) => {
    if (when === 'before') left.push(disk.killClone());
  };
  await (await openOwner(disk)).close();
  expect(left.length).toBeGreaterThan(10);

  for (const fs of left) {
    await (await openOwner(fs)).close();
    await using db = await openDb(createDbEnv(2, fs), WORKDIR, {});
    await db.put('b', '2');
    expect(await take(db.watch({ after }), 1)).toEqual(['b=2']);
  }
});
