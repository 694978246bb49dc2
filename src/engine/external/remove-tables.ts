/** The cleanup that an ingest and its job share. It has its own file so that the main thread does not load the job. */
import type { JobEnv } from '../../base/env.js';
import { discardFiles } from '../files/new-files.js';

/** Removes tables that nothing refers to; one that stays is an orphan, which the next open removes. */
export function removeTables(env: Pick<JobEnv, 'fs' | 'log'>, paths: readonly string[]): void {
  discardFiles(env, paths, 'ingested table left behind');
}
