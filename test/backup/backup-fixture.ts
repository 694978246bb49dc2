/** Databases on a simulated machine, and their backups. */

import { expect } from 'vitest';
import { restoreWith } from '../../src/backup/restore/restore-workdir.js';
import type { TargetOptions } from '../../src/backup/target/target.js';
import { checkWorkdir } from '../../src/engine/inspect/check-workdir.js';
import type { OpenOptions } from '../../src/engine/options.js';
import { openDb } from '../../src/library/embedded/open.js';
import type { Db } from '../../src/library/types/embedded.js';
import type { MemFs } from '../../src/tools/sim/env/mem-fs.js';
import type { SimEnv } from '../../src/tools/sim/env/sim-env.js';
import type { StepPolicy } from '../../src/tools/sim/env/sim-executor.js';
import { findPlainFile, SIM_KEY } from '../../src/tools/sim/world/encryption.js';
import { SMALL } from '../crash/simulation.js';
import { createDbEnv } from '../engine/db-fixture.js';

export const BACKUPS = '/backups';

/** Makes a key one more setting of a test: the name of each kind of target, and the options of the calls for it. */
export const TARGET_KINDS: readonly (readonly [string, TargetOptions])[] = [
  ['plain', {}],
  ['encrypted', { backupKey: SIM_KEY }],
];

/**
 * Requires that no file in a directory shows `marker`, a magic number of the engine, or the checksum in the name of an
 * object.
 */
export function expectSealed(fs: MemFs, marker: string, directory = BACKUPS): void {
  const paths = fs.paths().filter((path) => path.startsWith(`${directory}/`));
  const below = { paths: () => paths, peek: (path: string) => fs.peek(path) };
  expect(findPlainFile(below, [marker, '"createdMs"', '"kind"'])).toBeUndefined();
  expect(paths.filter((path) => /-[0-9a-f]{8}[-.][^/]*$/.test(path))).toEqual([]);
}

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
export async function restoredRows(
  fs: MemFs,
  id?: number,
  directory = BACKUPS,
  key: TargetOptions = {},
): Promise<string[]> {
  const env = envOn(fs, 1000 + restores);
  const target = `/restored-${restores++}`;
  await restoreWith(env, directory, target, { id, ...key });
  const report = await checkWorkdir(env, target);
  if (!report.is_sound) throw new Error(JSON.stringify(report.findings));
  const db = await openDb(env, target, SMALL);
  const rows = rowsOf(db);
  await db.put('zz', 'written to the copy');
  await db.flush();
  await db.close();
  return rows;
}
