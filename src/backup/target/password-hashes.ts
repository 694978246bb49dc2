/**
 * Keeps the password hashes in a directory target from the other users of the machine. Most files follow the access of
 * their source or of the directory, but a directory that is open for the rows must not expose the logins too. An
 * encrypted object exposes nothing, and S3 has no modes.
 */

import { CorruptionError, IoError } from '../../base/errors.js';
import { SEQ_MAX } from '../../base/limits.js';
import type { ObjectStore } from '../../base/object-store.js';
import { CATALOG_KEY } from '../../base/rows/catalog-key.js';
import { FAMILY_SYSTEM, KeyBuffer } from '../../engine/key.js';
import type { DbParts } from '../../engine/parts.js';
import type { DirectoryStore } from './directory-store.js';
import { directoryBehind } from './forwarding-store.js';

function plainDirectoryOf(store: ObjectStore): DirectoryStore | undefined {
  return store.sealing === undefined ? directoryBehind(store) : undefined;
}

/** Runs `put`, which stores the object `name`. That object holds password hashes. */
export async function putWithHashes(store: ObjectStore, name: string, put: () => Promise<void>): Promise<void> {
  const names = plainDirectoryOf(store)?.namesWithHashes;
  names?.add(name);
  try {
    await put();
  } finally {
    names?.delete(name);
  }
}

/**
 * Limits all further files of a target if the database has users, because any table may hold their row. A workdir that
 * is not open to all users has already set a limit that is strict enough. @throws (rejects) the errors of the store
 */
export async function limitForUsers(parts: DbParts, store: ObjectStore, signal: AbortSignal): Promise<void> {
  const directory = plainDirectoryOf(store);
  if (directory === undefined || directory.limit !== undefined || !mayHaveUsers(parts)) return;
  directory.limit = await directory.limitOfHashes(signal);
}

function mayHaveUsers(parts: DbParts): boolean {
  const [state, key] = [parts.state(), new KeyBuffer()];
  if (state === undefined) return true;
  key.encode(FAMILY_SYSTEM, CATALOG_KEY);
  try {
    return parts.reader.borrow(state, key, parts.visibleSeq(), SEQ_MAX, parts.env.clock.nowMs(), false) !== undefined;
  } catch (error) {
    // The backup itself reports a file that it cannot read.
    if (error instanceof CorruptionError || error instanceof IoError) return true;
    throw error;
  }
}
