/** A database for rows that its owner either flushes itself or deletes, such as the unfinished output of a command. */

import type { Env } from '../base/env.js';
import { Db } from './db.js';
import type { OpenOptions } from './options.js';
import { openFor } from './recovery/recovery.js';

class ScratchDb extends Db {
  protected override flushAtCloseBytes(): number {
    return Infinity;
  }
}

/** Like `openDb`, but `close` leaves the active memtable in the WAL, because a flush would only delay the deletion. */
export function openScratchDb(env: Env, workdir: string, options: OpenOptions): Promise<Db> {
  return openFor(env, workdir, options, (core) => new ScratchDb(env, core.workdir, core.options, core));
}
