/**
 * Makes the writes that a read-only database has read durable. It reads another process's WAL, and cannot tell which
 * records lack their sync. Neither a backup nor a watch may hand out a write that a power loss then takes from the
 * workdir.
 */

import type { Fs, OpenMode } from '../../base/env.js';
import { IoError } from '../../base/errors.js';
import { walName } from '../files/file-names.js';
import type { DbParts } from '../parts.js';

/**
 * The writer deletes a file only when its content is durable elsewhere. A file system that cannot sync at all, such as
 * that of a disk image, has no writer.
 */
const NEEDS_NO_SYNC = new Set(['ENOENT', 'EINVAL', 'ENOTSUP']);

const HINT = 'If the disk is failing, stop the writer, copy the workdir to a healthy disk, and use that copy';
const ACCESS_HINT =
  'Windows needs write access to sync the log of a workdir that was not closed. Use an account with that access, ' +
  'or stop the writer and use a writable copy of the workdir';

/**
 * Syncs the files that recovery needs for the present state of the database. It changes none of them, and a workdir
 * that was closed cleanly needs no sync. @throws (rejects) IoError
 */
export async function syncLogsOf({ env, tree, workdir }: DbParts): Promise<void> {
  const { wals, sealedWals, valueLog } = tree.manifest.version;
  const logs = [...wals.keys()].filter((log) => !sealedWals.has(log)).sort((a, b) => a - b);
  if (logs.length === 0) return;
  const values = [...valueLog].filter(([, { sealedBytes }]) => sealedBytes === undefined);
  const paths = [
    ...values.map(([fileNumber, { bucket }]) => tree.segmentPath(fileNumber, bucket)),
    tree.manifest.path,
    ...logs.map((log) => env.fs.join(workdir, walName(log))),
  ];
  for (const path of paths) {
    let error = await trySync(env.fs, path, 'read');
    // Windows syncs only a file that is open for writing. No other failure may be retried, because Linux reports a lost
    // write only once.
    const needsWriteAccess = error?.errno === 'EPERM';
    if (needsWriteAccess) error = await trySync(env.fs, path, 'update');
    if (error === undefined || NEEDS_NO_SYNC.has(error.errno)) continue;
    const hint = needsWriteAccess && error.op === 'open' ? ACCESS_HINT : HINT;
    throw new IoError({ op: error.op, path, errno: error.errno }, { cause: error, hint });
  }
}

/** Returns the error of the sync, if there is one. */
async function trySync(fs: Fs, path: string, mode: OpenMode): Promise<IoError | undefined> {
  try {
    const file = fs.open(path, mode);
    await file.sync().finally(() => file.close());
    return undefined;
  } catch (error) {
    if (error instanceof IoError) return error;
    throw error;
  }
}
