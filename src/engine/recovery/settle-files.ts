/**
 * Makes the files that the previous process left unsealed durable, so that later tables and segments can depend on
 * them.
 */

import type { Env, FsFile } from '../../base/env.js';
import { directorySync, type SyncSteps, together, turnOf } from '../../base/files/sync-steps.js';
import { writeAgainSteps } from '../../base/files/write-whole.js';
import { KIB } from '../../base/limits.js';
import type { LogPosition } from '../../base/record-log/record-log.js';
import { bucketName, VALUE_LOG_DIRECTORY } from '../files/file-names.js';
import type { Version } from '../manifest/version.js';
import { isKept, type ReplayedSegment } from '../replay/wal-recovery.js';
import type { Tree } from '../tree/tree.js';

/**
 * Makes the unsealed WAL segments durable. Data that the previous process wrote but did not sync may exist only in the
 * page cache. It must reach the disk now, because tables that replace these segments, and synced segments that follow
 * them, will depend on it. A plain sync is not enough: if a sync failed in the previous process, the page cache may
 * show data that the disk lacks and that no later sync would write. So everything that is not known to be durable is
 * written again. That is unnecessary after a proven reboot (`isOtherBoot`), when reads show what is on the disk.
 *
 * Truncates torn tails, and returns the final end position of each segment.
 */
export function* settleLogsSteps(
  env: Env,
  version: Version,
  replayed: readonly ReplayedSegment[],
  isOtherBoot: boolean,
): SyncSteps<LogPosition[]> {
  const logs = replayed.filter((segment) => isKept(segment) && !version.sealedWals.has(segment.fileNumber));
  for (const { path, bytes } of logs) {
    const file = env.fs.open(path, 'update');
    try {
      if (file.size() > bytes) file.truncate(bytes);
      if (!isOtherBoot) yield* writeAgainSteps(file, 0, turnOf(env.clock));
      yield file;
    } finally {
      file.close();
    }
  }
  return logs.map(({ fileNumber, bytes, chain }) => ({ fileNumber, bytes, chain }));
}

/** Makes the unsealed value-log segments durable, in the same way as `settleLogsSteps`. */
export function* settleValuesSteps(
  env: Env,
  tree: Tree,
  version: Version,
  replayed: readonly ReplayedSegment[],
  isOtherBoot: boolean,
): SyncSteps {
  const { fs } = env;
  const directories = new Set(replayed.some(isKept) ? [tree.workdir] : []);
  const valueLogs = fs.join(tree.workdir, VALUE_LOG_DIRECTORY);
  for (const [fileNumber, { bucket, sealedBytes }] of version.valueLog) {
    const path = tree.segmentPath(fileNumber, bucket);
    if (sealedBytes !== undefined || fs.stat(path) === undefined) continue;
    const file = fs.open(path, 'update');
    try {
      const start = firstInDoubt(file, fileNumber, replayed);
      if (!isOtherBoot) yield* writeAgainSteps(file, start, turnOf(env.clock));
      yield file;
    } finally {
      file.close();
    }
    directories
      .add(fs.join(valueLogs, bucketName(bucket)))
      .add(valueLogs)
      .add(tree.workdir);
  }
  yield together([...directories].map((directory) => directorySync(fs, directory)));
}

/** The largest piece that a file system writes at once. */
const PAGE_BYTES = 64 * KIB;

/**
 * Returns the offset from which a value-log segment may not be durable. The last page always counts, as it determines
 * the length.
 */
function firstInDoubt(file: FsFile, fileNumber: number, replayed: readonly ReplayedSegment[]): number {
  const lastPage = Math.max(0, file.size() - PAGE_BYTES);
  return replayed.reduce((first, { valueLogs }) => Math.min(first, valueLogs.get(fileNumber) ?? first), lastPage);
}
