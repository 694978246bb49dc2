/** The cleanup that an ingest and its job share. It has its own file so that the main thread does not load the job. */

import type { Env, JobEnv } from '../../base/env.js';
import { discardFiles } from '../files/new-files.js';

/** Removes tables that nothing refers to; one that stays is an orphan, which the next open removes. */
export function removeTables(env: Pick<JobEnv, 'fs' | 'log'>, paths: readonly string[]): void {
  discardFiles(env, paths, 'ingested table left behind');
}

/** Like `removeTables`, but frees their space off the thread. It never rejects. */
export async function removeTablesLater(
  { fs, log }: Pick<Env, 'fs' | 'log'>,
  paths: readonly string[],
  event = 'ingested table left behind',
): Promise<void> {
  for (const path of paths) {
    try {
      await fs.removeLater(path);
    } catch (error) {
      log.write('warn', event, { path, error: String(error) });
    }
  }
}
