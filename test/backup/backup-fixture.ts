/** Databases on a simulated machine, and their backups. */
import { type Db, openDb } from '../../src/api/open.js';
import { restoreWith } from '../../src/backup/restore/restore-workdir.js';
import { checkWorkdir } from '../../src/engine/inspect/check-workdir.js';
import type { OpenOptions } from '../../src/engine/options.js';
import type { StepPolicy } from '../../src/sim/env/inline-executor.js';
import type { MemFs } from '../../src/sim/env/mem-fs.js';
import type { SimEnv } from '../../src/sim/env/sim-env.js';
import { SMALL } from '../crash/simulation.js';
import { createDbEnv } from '../engine/db-fixture.js';

export const BACKUPS = '/backups';

export async function openOn(
  fs?: MemFs,
  seed = 1,
  options: OpenOptions = {},
  policy?: StepPolicy,
): Promise<{ readonly db: Db; readonly env: SimEnv }> {
  const env = envOn(fs, seed, policy);
  return { db: await openDb(env, '/db', { ...SMALL, ...options }), env };
}

export function envOn(fs?: MemFs, seed = 1, policy?: StepPolicy): SimEnv {
  return createDbEnv(seed, fs, policy === undefined ? {} : { policy });
}

/** Returns all rows as strings that distinguish any two states. */
export function rowsOf(db: { scan(): Iterable<{ key: Uint8Array; value: Uint8Array }> }): string[] {
  return Array.from(db.scan(), ({ key, value }) => {
    const bytes = Buffer.from(value);
    return `${Buffer.from(key).toString()}=${bytes.length}:${bytes.subarray(0, 24).toString()}`;
  });
}

let restores = 0;

/** Restores a backup and returns its rows, after checking that the workdir is intact and accepts a write. */
export async function restoredRows(fs: MemFs, id?: number, directory = BACKUPS): Promise<string[]> {
  const env = envOn(fs, 1000 + restores);
  const target = `/restored-${restores++}`;
  await restoreWith(env, directory, target, id === undefined ? {} : { id });
  const report = await checkWorkdir(env, target);
  if (!report.is_sound) throw new Error(JSON.stringify(report.findings));
  const db = await openDb(env, target, SMALL);
  const rows = rowsOf(db);
  await db.put('zz', 'written to the copy');
  await db.flush();
  await db.close();
  return rows;
}
