/** Opens a database. Keys and values are bytes unless the caller chooses encodings. */

import type { Env } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { type OpenOptions, resolveOptions } from '../../engine/options.js';
import { isEncoded, plainOptions, ROOT_ROWS } from '../encoding/call-options.js';
import type { EncodingOptions } from '../encoding/row-format.js';
import type { As, Asked, CallEncodings, TypedEncodings } from '../encoding/types.js';
import type { Db } from '../types/embedded.js';
import { OpenDb } from './db.js';
import { openBackend } from './open-backend.js';
import { joinShared, openHandle } from './shared-db.js';

export type EncodedOpenOptions<KE, VE> = OpenOptions & CallEncodings<KE, VE>;

/**
 * Opens a workdir with an environment of the caller's choice.
 * @throws LockedError, CorruptionError, FormatError, ModeError, IoError, NokvError NOKV_INVALID
 */
export async function openDb<KE extends Asked = undefined, VE extends Asked = undefined>(
  env: Env,
  workdir: string,
  options: EncodedOpenOptions<KE, VE>,
): Promise<Db<As<Uint8Array, KE>, As<Uint8Array, VE>>>;
export async function openDb<K, V>(
  env: Env,
  workdir: string,
  options: OpenOptions & TypedEncodings<K, V>,
): Promise<Db<K, V>>;
export async function openDb(env: Env, workdir: string, options?: OpenOptions): Promise<Db>;
export async function openDb(env: Env, workdir: string, given: OpenOptions & EncodingOptions = {}): Promise<unknown> {
  if (typeof workdir !== 'string' || workdir === '') {
    throw new NokvError('NOKV_INVALID', 'Cannot open: the workdir must be the path of a directory');
  }
  const format = isEncoded(given) ? ROOT_ROWS.with(given) : ROOT_ROWS;
  const options = plainOptions(given) as OpenOptions;
  const { shared, multiProcess } = resolveOptions(options);
  if (shared === true || multiProcess === true) return openHandle(env, workdir, options, given);
  return new OpenDb(await openBackend(env, workdir, options), format);
}

/** An adapter's reference to a database that it may share with others. */
export interface SharedDb {
  readonly db: Db;
  /** Releases this reference, and closes the database if it was the last. Idempotent. */
  readonly close: () => Promise<void>;
}

/**
 * Opens the database for an adapter, or adds a reference to it, whatever its options are. @throws the errors of
 * `openDb`
 */
export async function openShared(env: Env, workdir: string, options?: OpenOptions): Promise<SharedDb>;
export async function openShared(env: Env, workdir: string, options?: OpenOptions): Promise<unknown> {
  return joinShared(env, workdir, options);
}
