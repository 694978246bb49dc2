/** Collects the garbage of the value log when somebody asks for it, not when it is due. */
import type { Background } from './background.js';
import type { CompactionRunner } from './compaction-runner.js';
import type { WriteQueue } from '../write/write-queue.js';

/** Until no segment has garbage of at least `ratio`. Requires empty memtables. @throws as writes do */
export async function collectGarbage(
  ratio: number,
  compaction: CompactionRunner,
  queue: WriteQueue,
  background: Background,
): Promise<void> {
  // Else the garbage of a small database, which has no other segment, would stay for ever.
  if (compaction.activeGarbageRatio() >= ratio) await queue.leaveValueLogSegment();
  await compaction.dropEmptySegments();
  while (await background.compactNow(() => compaction.pickCollection(ratio))) continue;
}
