/**
 * Finishes or discards the files that a flush, a compaction, an export or an ingest has created, and that no manifest
 * names yet.
 */

import type { FsFile, JobEnv } from '../../base/env.js';
import { CorruptionError, FormatError, IoError } from '../../base/errors.js';

/** Blocks until the content is durable. The file is closed even if the sync fails. @throws IoError */
export function syncAndClose(file: FsFile): void {
  try {
    file.syncBlocking();
  } finally {
    file.close();
  }
}

/**
 * Calls `read`, which reads the new table at `path`. If that fails, the caller discards the table and still has all its
 * inputs, so no data is corrupt. The error must therefore not look like that of a live file, which stops compaction or
 * a store, or leads to a salvage.
 * @throws IoError, which is retryable if the table is wrong or unreadable
 */
export function readBack(path: string, read: () => void): void {
  try {
    read();
  } catch (error) {
    const isWrong = error instanceof CorruptionError || error instanceof FormatError;
    if (!isWrong && !(error instanceof IoError && error.errno === 'EIO')) throw error;
    throw new IoError(
      { op: 'verify', path, errno: isWrong ? 'EBADMSG' : 'EIO' },
      {
        reason: `the new table is discarded: ${error.message}`,
        retryable: true,
        hint: 'No stored data is affected. If the error persists, check the disk and the memory',
      },
    );
  }
}

/**
 * Removes the files of a failed step. A failure is only logged as `event`, because the caller has an earlier error to
 * report. A file that stays in a workdir is an orphan, which the next open removes.
 */
export function discardFiles({ fs, log }: Pick<JobEnv, 'fs' | 'log'>, paths: readonly string[], event: string): void {
  for (const path of paths) {
    try {
      fs.remove(path);
    } catch (error) {
      log.write('warn', event, { path, error: String(error) });
    }
  }
}
