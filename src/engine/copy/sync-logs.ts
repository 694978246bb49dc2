/**
 * Makes the writes that a read-only database has read durable. It reads another process's WAL, and cannot tell which
 * records still wait for their sync. A backup must not hold a write that a power loss then takes from the workdir.
 */

import type { Fs, OpenMode } from '../../base/env.js';
import { IoError } from '../../base/errors.js';
import { walName } from '../files/file-names.js';
import type { DbParts } from '../parts.js';
import type { PinnedState } from './pinned-state.js';

/** Syncs the files that recovery needs for the memtables of `pinned`. It changes none of them. */
export async function syncLogsOf({ env, tree, workdir }: DbParts, pinned: PinnedState): Promise<void> {
  const { memtables, segments } = pinned;
  if (memtables.length === 0) return;
  const { wals, sealedWals } = tree.manifest.version;
  const logs = [...wals.keys()].filter((log) => !sealedWals.has(log)).sort((a, b) => a - b);
  if (logs.length === 0) return;
  const values = [...segments.values()].filter(({ isSealed }) => !isSealed);
  const paths = [
    ...values.map(({ fileNumber, bucket }) => tree.segmentPath(fileNumber, bucket)),
    tree.manifest.path,
    ...logs.map((log) => env.fs.join(workdir, walName(log))),
  ];
  for (const path of paths) {
    // Windows syncs only a file that is open for writing.
    const error = (await trySync(env.fs, path, 'read')) && (await trySync(env.fs, path, 'update'));
    // The writer deletes a file only when its content is durable elsewhere. A failing disk needs its backup most.
    if (error === undefined || error.errno === 'ENOENT') continue;
    env.log.write('warn', 'sync before backup failed', { message: error.message });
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
