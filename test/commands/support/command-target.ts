/** An empty database for commands that run in this process, and for a program beside them. */

import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { open } from '../../../src/index.js';
import { connect } from '../../../src/library/client/index.js';
import type { Database } from '../../../src/library/types/database.js';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { LoopbackStores } from '../../server/loopback-stores.js';

export type Shape = 'a workdir' | 'a workdir with a member' | 'a cluster';

/** `target` has the flags that name the database. Call it within a test. */
export async function commandTarget(shape: Shape) {
  const home = temporaryDirectory();
  let target = ['--workdir', join(home, 'db')];
  let running: Database | undefined;
  if (shape === 'a cluster') {
    const stores = new LoopbackStores(home);
    onTestFinished(() => stores.close());
    await stores.add(1, 0, { stores: [{ storeId: 1, address: '127.0.0.1:1' }] });
    target = ['--cluster', `127.0.0.1:${stores.nodes[0]?.server.port}`];
    running = await connect(target[1] as string);
  } else if (shape !== 'a workdir') {
    running = await open(join(home, 'db'), { multiProcess: true });
  }
  onTestFinished(() => running?.close());
  const program = async <T>(work: (db: Database) => Promise<T>): Promise<T> => {
    const db = running ?? (await open(join(home, 'db')));
    return work(db).finally(() => (running === undefined ? db.close() : undefined));
  };
  return { home, target, program };
}
