/** Finishes or discards the files that a flush, a compaction, an export or an ingest has created, and that no manifest names yet. */
import type { FsFile, JobEnv } from '../../base/env.js';

/** Blocks until the content is durable. The file is closed even if the sync fails. @throws IoError */
export function syncAndClose(file: FsFile): void {
  try {
    file.syncBlocking();
  } finally {
    file.close();
  }
}

/**
 * Removes the files of a failed step. A failure is only logged as `event`, because the caller has an earlier error to report. A file that
 * stays in a workdir is an orphan, which the next open removes.
 */
export function discardFiles(
  { fs, log }: Pick<JobEnv, 'fs' | 'log'>,
  paths: readonly string[],
  event: string,
): void {
  for (const path of paths) {
    try {
      fs.remove(path);
    } catch (error) {
      log.write('warn', event, { path, error: String(error) });
    }
  }
}
