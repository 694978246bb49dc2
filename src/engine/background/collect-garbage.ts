/** Manual garbage collection of the value log. */

import type { WriteQueue } from '../write/write-queue.js';
import type { Background } from './background.js';
import type { CompactionRunner } from './compaction-runner.js';

/**
 * Collects until no segment has a garbage ratio of at least `ratio`. The memtables must be flushed. @throws the errors
 * of a write
 */
export async function collectGarbage(
  ratio: number,
  compaction: CompactionRunner,
  queue: WriteQueue,
  background: Background,
): Promise<void> {
  // Seal the active segment too. A small database has no other, and its garbage would otherwise never be collected.
  if (compaction.activeGarbageRatio() >= ratio) await queue.leaveValueLogSegment();
  await compaction.dropEmptySegments();
  await background.compactAll(() => compaction.pickCollection(ratio));
}
