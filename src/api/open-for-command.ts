/** Opens a database of the library's class, which can run the index layer. Unlike `openBytes`, it leaves the hints to the command line. */
import type { Env } from '../base/env.js';
import type { OpenOptions } from '../engine/options.js';
import { openFor } from '../engine/recovery/recovery.js';
import { Db } from './db.js';

export function openForCommand(env: Env, workdir: string, options: OpenOptions = {}): Promise<Db> {
  return openFor(env, workdir, options, (core) => new Db(env, core.workdir, core.options, core));
}
