/**
 * Checks the Raft log of a workdir for corruption, also while a node is writing it. A workdir without a Raft log
 * passes.
 */

import type { Env } from '../../../base/env.js';
import { CorruptionError, FormatError, IoError } from '../../../base/errors.js';
import { RAFT_DIRECTORY } from '../../../base/record-log/raft-log-files.js';
import { runSliced } from '../../../base/time/sliced-work.js';
import type { Finding } from '../../../engine/corruption/findings.js';
import { unlockWorkdir } from '../../../engine/unlock-workdir.js';
import { replayInSlices } from '../../../raft/log/log-replay.js';

/** A running node may delete segments during the check, which is then repeated up to this many times. */
const ATTEMPTS = 5;

/** @throws (rejects) IoError; the reason of `signal` */
export async function checkRaftLog(env: Env, workdir: string, signal?: AbortSignal): Promise<readonly Finding[]> {
  const { fs, host } = unlockWorkdir(env, workdir);
  const directory = fs.join(workdir, RAFT_DIRECTORY);
  for (let attempt = 1; ; attempt++) {
    const before = fs.stat(directory)?.modifiedMs;
    if (before === undefined) return [];
    try {
      const replay = replayInSlices(fs, directory, { bootId: host.bootId, synced: undefined });
      const { regions } = await runSliced(replay, env.clock, { signal });
      const gap = regions.find(({ missing }) => missing > 0);
      if (gap === undefined) return [];
      const what = `entry ${gap.missing} of region ${gap.regionId} is missing`;
      return [{ kind: 'damage', file: RAFT_DIRECTORY, offset: 0, what }];
    } catch (error) {
      signal?.throwIfAborted();
      const hasChanged = fs.stat(directory)?.modifiedMs !== before;
      if (hasChanged && attempt < ATTEMPTS) continue;
      if (error instanceof IoError && error.errno !== 'ENOENT') throw error;
      return [findingOf(error, workdir)];
    }
  }
}

function findingOf(error: unknown, workdir: string): Finding {
  const nameOf = (path: string): string => path.replace(workdir, '').replace(/^[\\/]+/, '');
  if (error instanceof CorruptionError) {
    const { file, offset, details } = error;
    return { kind: 'damage', file: nameOf(file), offset, what: String(details['what']) };
  }
  const kind = error instanceof FormatError ? 'format' : 'missing';
  const what = error instanceof Error ? error.message : String(error);
  return { kind, file: RAFT_DIRECTORY, offset: 0, what };
}
