/**
 * Lets several parts of a program open the same workdir. They share one reference-counted `Db`, which is opened with the options
 * of the first user and closed by the last.
 */
import type { Env } from '../base/env.js';
import type { OpenOptions } from '../engine/options.js';
import { type Db, openDb } from './open.js';

interface Place {
  readonly opened: Promise<Db>;
  users: number;
  /** Set when the last user has left. */
  closed: Promise<void> | undefined;
}

/** The open databases by real path. */
// eslint-disable-next-line no-restricted-syntax -- the directory lock is per process, so this table must be global
const places = new Map<string, Place>();

export interface SharedDb {
  readonly db: Db;
  /** Releases this reference, and closes the database if it was the last. Idempotent. */
  readonly close: () => Promise<void>;
}

/** Opens the database or adds a reference to it. @throws the errors of `openDb` */
export async function openShared(
  env: Env,
  workdir: string,
  options: OpenOptions = {},
): Promise<SharedDb> {
  const path = env.fs.realPath?.(workdir) ?? workdir;
  let place = places.get(path);
  while (place?.closed !== undefined) {
    await place.closed.catch(() => undefined);
    place = places.get(path);
  }
  if (place === undefined) {
    place = { opened: openDb(env, workdir, options), users: 0, closed: undefined };
    places.set(path, place);
  }
  place.users++;
  const mine = place;
  try {
    const db = await mine.opened;
    let closing: Promise<void> | undefined;
    return { db, close: () => (closing ??= leave(path, mine, db)) };
  } catch (error) {
    if (places.get(path) === mine) places.delete(path);
    throw error;
  }
}

async function leave(path: string, place: Place, db: Db): Promise<void> {
  place.users--;
  if (place.users > 0) return;
  place.closed = db.close().finally(() => places.delete(path));
  await place.closed;
}
