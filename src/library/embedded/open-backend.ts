/** Opens the backend of a database, on disk or in memory. */

import type { Env, Fs } from '../../base/env.js';
import { LockedError, NokvError, refineHint } from '../../base/errors.js';
import { settledPath } from '../../engine/files/settled-path.js';
import type { OpenOptions } from '../../engine/options.js';
import { openFor } from '../../engine/recovery/recovery.js';
import { BackendDb } from './backend-db.js';

/** An open that recovers this many empty WAL segments waits for their flush. */
const EMPTY_SEGMENTS_MAX = 8;

const MEMORY = ':memory:';

/** The standalone server of Next.js changes to this directory, so its relative paths lead there. */
const NEXT_OUTPUT = /(?:^|[\\/])\.next[\\/]standalone(?:[\\/]|$)/;

const ALREADY_OPEN =
  'This process has the database open already. Reuse or close it; if a development server loads your module twice, ' +
  'pass { shared: true } to open; in a worker thread, use attach';

const HELD =
  'Stop the process that holds the workdir, or open it read-only; to write from several processes, ' +
  'pass { multiProcess: true } to open in each of them';

const HELD_BY_MEMBERS =
  'Several processes share this database. Pass { multiProcess: true } to open here too, or stop all of them';

/**
 * True if `workdir` asks for a database in memory. Release 0.4 took the name for a path, so a directory or link of
 * that name may hold data, and is opened as before.
 */
export function isInMemory(fs: Fs, workdir: string): boolean {
  return workdir === MEMORY && fs.lstat(workdir)?.isFile !== false;
}

/** @throws the errors of `open` */
export async function openBackend(given: Env, workdir: string, options: OpenOptions): Promise<BackendDb> {
  if (!isInMemory(given.fs, workdir)) {
    if (options.readOnly !== true) mustSurviveBuild(settledPath(given.fs, workdir));
    return openIn(given, workdir, options);
  }
  const { inMemory } = await import('./memory-env.js');
  // Nothing in memory survives, so a sync would only slow the writes down.
  return openIn(inMemory(given, workdir), workdir, { ...options, durability: options.durability ?? 'os' });
}

function mustSurviveBuild(workdir: string): void {
  if (!NEXT_OUTPUT.test(workdir)) return;
  throw new NokvError('NOKV_INVALID', `Cannot open ${workdir}: the next build of Next.js deletes that directory`, {
    details: { workdir },
    hint: 'Pass an absolute path outside the project. If the directory holds a database, move it there first',
  });
}

async function openIn(env: Env, workdir: string, options: OpenOptions): Promise<BackendDb> {
  try {
    if (options.multiProcess === true) return await (await import('./member-db.js')).openMember(env, workdir, options);
    const db = await openFor(env, workdir, options, (core) => new BackendDb(env, core.workdir, core.options, core));
    await flushEmptySegments(db);
    return db;
  } catch (error) {
    if (!(error instanceof LockedError)) throw error;
    const { isThisProcess, multiProcess } = error.details;
    const hint = isThisProcess === true ? ALREADY_OPEN : HELD;
    throw refineHint(error, 'NOKV_LOCKED', multiProcess === true ? HELD_BY_MEMBERS : hint);
  }
}

/**
 * Each open adds a WAL segment, and in a database with a change history only a flush removes an empty one. Processes
 * that exit before that flush would pile up segments, each of which takes a memtable at every later open.
 */
async function flushEmptySegments({ options, parts }: BackendDb): Promise<void> {
  if (options.readOnly) return;
  const empty = parts.core.sealed.filter(({ memtable }) => memtable.isEmpty());
  if (empty.length < EMPTY_SEGMENTS_MAX) return;
  // A failed flush must not prevent reads. The background work logs and retries it.
  await parts
    .background()
    .flushed()
    .catch(() => undefined);
}
