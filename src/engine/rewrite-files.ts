/**
 * Rewrites the files of a database with its current options. A compaction alone never touches a file that has no
 * garbage.
 */

import type { CompactionPlan } from './background/compaction-runner.js';
import type { DbParts } from './parts.js';

/**
 * Compacts fully, and then replaces every table and value-log segment that is older than the call. Segments that
 * watchers need stay. Each step is an ordinary compaction, so an interruption loses nothing. @throws the errors of
 * `Db.compact`
 */
export async function rewriteFiles(db: { parts: DbParts; compact(): Promise<void> }): Promise<void> {
  const { parts } = db;
  await parts.writeQueueOrThrow('compact').leaveValueLogSegment();
  const fileNumberEnd = parts.tree.nextFileNumber();
  await db.compact();
  const background = parts.background();
  const pick = (): CompactionPlan | undefined => background.compactionRunner.pickOldFiles(fileNumberEnd);
  await background.compactAll(pick);
}

/** Returns a function that tells which share of the present tables and values has been rewritten since, from 0 to 1. */
export function followRewrite({ tree }: DbParts): () => number {
  const fileNumberEnd = tree.nextFileNumber();
  const bytesLeft = (): number => {
    const files = tree.current.version.levels.flat().flatMap((table) => [table, ...table.valueLog]);
    return files.reduce((sum, { fileNumber, bytes }) => sum + (fileNumber < fileNumberEnd ? bytes : 0), 0);
  };
  const totalBytes = bytesLeft();
  return () => (totalBytes === 0 ? 0 : Math.max(0, 1 - bytesLeft() / totalBytes));
}
