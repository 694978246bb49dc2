/**
 * Lets several parts of a program open the same workdir. They share one reference-counted `Db`, which is opened with
 * the options of the first user and closed by the last. The option `shared` and the adapters for Level and Keyv use
 * this module.
 *
 * A development server may evaluate the library itself again, so the table of open databases is a property of
 * `globalThis`. Copies of the library call each other's internals through it, so each version has its own table.
 */

import { keysOf, withKeys } from '../../base/encryption-keys/keys.js';
import type { Env } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { PACKAGE_VERSION } from '../../base/version.js';
import { hasDatabase } from '../../engine/files/mode-file.js';
import { settledPath } from '../../engine/files/settled-path.js';
import { type OpenOptions, type Options, resolveOptions } from '../../engine/options.js';
import { unlockWorkdir } from '../../engine/unlock-workdir.js';
import { ROOT_ROWS } from '../encoding/call-options.js';
import type { EncodingOptions } from '../encoding/row-format.js';
import type { BackendDb } from './backend-db.js';
import { OpenDb } from './db.js';
import { HandleScope } from './handle-scope.js';
import { isInMemory, openBackend } from './open-backend.js';

/** One user's reference to a shared database. */
interface Reference {
  readonly db: BackendDb;
  /** Releases this reference, and closes the database if it was the last. Idempotent. */
  readonly close: () => Promise<void>;
}

/** With `release`, the handle has a scope of its own, so that its `close` ends only its own use of the database. */
function createHandle(db: BackendDb, encodings: EncodingOptions, release?: Reference['close']): OpenDb {
  return new OpenDb(release === undefined ? db : new HandleScope(db, release).db, ROOT_ROWS.with(encodings));
}

interface Entry {
  readonly opened: Promise<BackendDb>;
  /** The options of the first user. */
  readonly options: Options;
  /**
   * The function in the copy of the library that opened the database. Views check their arguments against their own
   * copy's classes.
   */
  readonly createHandle: typeof createHandle;
  users: number;
  /** Set when the last user has left. */
  closed: Promise<void> | undefined;
}

/** Returns the open databases of this thread by real path. */
function entries(): Map<string, Entry> {
  const global = globalThis as unknown as Record<symbol, Map<string, Entry> | undefined>;
  return (global[Symbol.for(`nokv.shared ${PACKAGE_VERSION}`)] ??= new Map<string, Entry>());
}

/** Opens the database or adds a reference to it, whatever its options are. @throws the errors of `open` */
export async function joinShared(
  env: Env,
  workdir: string,
  options: OpenOptions = {},
): Promise<{ readonly db: OpenDb; readonly close: Reference['close'] }> {
  const reference = await join(env, workdir, options, () => undefined);
  return { db: reference.createHandle(reference.db, {}), close: reference.close };
}

/**
 * Implements `open` with the option `shared`.
 * @throws the errors of `open`; NokvError NOKV_INVALID if the options differ, NOKV_NOT_FOUND if the workdir is gone or
 * replaced
 */
export async function openHandle(
  env: Env,
  workdir: string,
  options: OpenOptions,
  encodings: EncodingOptions,
): Promise<OpenDb> {
  const check = (first: Options): void => mustAgree(env, workdir, first, resolveOptions(options));
  const reference = await join(env, workdir, options, check);
  try {
    mustBeInPlace(env, reference.db);
  } catch (error) {
    await reference.close();
    throw error;
  }
  return reference.createHandle(reference.db, encodings, reference.close);
}

/**
 * Refuses a database that would acknowledge writes to files that are no longer in its workdir. It cannot be closed to
 * make room for the new directory, because its close could write to the files that have taken the place of its own.
 */
function mustBeInPlace({ fs }: Env, { workdir, parts }: BackendDb): void {
  if (isInMemory(fs, workdir) || (!parts.core.isDisplaced && hasDatabase(fs, workdir))) return;
  throw new NokvError(
    'NOKV_NOT_FOUND',
    'Cannot share the database: its workdir was deleted or replaced while it was open',
    { details: { workdir }, hint: 'Restart the process, or close all handles of the database' },
  );
}

/** `check` receives the options of the first user if there is one, and throws to refuse the database. */
async function join(
  env: Env,
  workdir: string,
  options: OpenOptions,
  check: (first: Options) => void,
): Promise<Reference & Pick<Entry, 'createHandle'>> {
  const path = isInMemory(env.fs, workdir) ? workdir : settledPath(env.fs, workdir);
  const keyed = withKeys(env, options);
  const table = entries();
  while (table.get(path)?.closed !== undefined) await table.get(path)?.closed?.catch(() => undefined);
  const found = table.get(path);
  if (found !== undefined) check(found.options);
  const entry = found ?? {
    options: resolveOptions(options),
    opened: openBackend(env, workdir, options),
    createHandle,
    users: 0,
    closed: undefined,
  };
  table.set(path, entry);
  entry.users++;
  let db: BackendDb;
  try {
    db = await entry.opened;
  } catch (error) {
    if (table.get(path) === entry) table.delete(path);
    throw error;
  }
  try {
    if (found !== undefined) mustHaveKey(keyed, db);
  } catch (error) {
    await leave(path, entry, db);
    throw error;
  }
  let closing: Promise<void> | undefined;
  return { db, close: () => (closing ??= leave(path, entry, db)), createHandle: entry.createHandle };
}

/**
 * Each user proves its own key. A key with which the database was opened stays good for it after a change of the key.
 */
function mustHaveKey(user: Env, { parts: { env }, workdir }: BackendDb): void {
  const keys = keysOf(user, 'encryptionKey');
  const { encryption, fs } = env;
  if (keys.length === 0 && encryption === undefined) return;
  if (keys.some(({ id }) => id === encryption?.keyId)) return;
  unlockWorkdir({ ...user, fs: fs.plain ?? fs }, workdir);
}

async function leave(path: string, entry: Entry, db: BackendDb): Promise<void> {
  entry.users--;
  if (entry.users > 0) return;
  entry.closed = db.close().finally(() => entries().delete(path));
  await entry.closed;
}

/** These options only say how to open a database, and have no effect afterwards. */
const OPENING_OPTIONS: readonly string[] = ['createIfMissing', 'errorIfExists', 'lockTimeoutMs', 'shared'];

/**
 * Refuses options that the open database does not have. Ignoring them could lose data, for example with
 * `durability: 'disk'`.
 */
function mustAgree(env: Env, workdir: string, first: Options, wanted: Options): void {
  if (wanted.errorIfExists) {
    throw new NokvError('NOKV_INVALID', 'Cannot create: there is a database already', {
      details: { workdir },
    });
  }
  // An unset size agrees with its nominal default, and with the default for this memory, which `db.options` shows.
  const { multiProcess = false } = wanted;
  const defaults = [resolveOptions({ multiProcess }), resolveOptions({ multiProcess }, env)];
  const isDefault = (options: Options, option: keyof Options): boolean =>
    defaults.some((one) => one[option] === options[option]);
  for (const option of Object.keys(wanted) as (keyof Options)[]) {
    const [current, value] = [JSON.stringify(first[option]), JSON.stringify(wanted[option])];
    if (current === value || OPENING_OPTIONS.includes(option)) continue;
    if (isDefault(first, option) && isDefault(wanted, option)) continue;
    throw new NokvError('NOKV_INVALID', `Cannot share the database: it is open with another "${option}"`, {
      details: { workdir, option, value, current },
      hint: 'Pass the same options to every open; restart the process to change them',
    });
  }
}
