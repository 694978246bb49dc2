/** Databases of the public class on a simulated machine, and watchers of them. */

import type { Change, Watch } from '../../../src/base/rows/change.js';
import type { OpenOptions } from '../../../src/engine/options.js';
import { openDb } from '../../../src/library/embedded/open.js';
import type { Db } from '../../../src/library/types/embedded.js';
import type { MemFs } from '../../../src/tools/sim/env/mem-fs.js';
import type { SimEnv, SimEnvOptions } from '../../../src/tools/sim/env/sim-env.js';
import { createDbEnv, text, TINY, WORKDIR } from '../db-fixture.js';

export interface Watched {
  readonly db: Db;
  readonly env: SimEnv;
}

export async function openWatched(
  options: OpenOptions = TINY,
  disk?: MemFs,
  envOptions: SimEnvOptions = {},
): Promise<Watched> {
  const env = createDbEnv(1, disk, envOptions);
  return { db: await openDb(env, WORKDIR, options), env };
}

/** The same disk, by a new process, after an orderly close. */
export async function reopened({ db, env }: Watched, options: OpenOptions = TINY): Promise<Watched> {
  await db.close();
  return openWatched(options, env.fs, { clock: env.clock });
}

/** The next changes, as text. */
export async function take(watch: Watch, count: number): Promise<string[]> {
  const taken: string[] = [];
  while (taken.length < count) {
    const { value, done } = await watch.next();
    if (done === true) return [...taken, 'end'];
    taken.push(shown(value));
  }
  return taken;
}

export function shown(change: Change): string {
  if (change.type === 'deleteRange') {
    return `clear ${text(change.start)}..${change.end === undefined ? '' : text(change.end)}`;
  }
  const key = text(change.key);
  return change.type === 'put' ? `${key}=${text(change.value)}` : `del ${key}`;
}
