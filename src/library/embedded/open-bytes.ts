/** Opens handles that see all stored keys, for the simulator and the tests. */

import type { Env } from '../../base/env.js';
import type { OpenOptions } from '../../engine/options.js';
import { BYTE_ROWS } from '../encoding/call-options.js';
import type { Db } from '../types/embedded.js';
import type { BackendDb } from './backend-db.js';
import { OpenDb } from './db.js';
import { openBackend } from './open-backend.js';

export const byteDbOf = (engine: BackendDb): Db => new OpenDb(engine, BYTE_ROWS) as unknown as Db;

/** Unlike `open`, this function never shares the database with an earlier call. @throws the errors of `open` */
export async function openBytes(env: Env, workdir: string, options: OpenOptions): Promise<Db> {
  return byteDbOf(await openBackend(env, workdir, options));
}
