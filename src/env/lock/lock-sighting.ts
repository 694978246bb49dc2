/** Inspects the LOCK file of a workdir without taking any lock or writing anything. */

import { statSync } from 'node:fs';
import type { Host } from '../../base/env.js';
import { IS_DISK_KNOWN } from '../platform/locks.js';
import { readLockRecord } from './lock-file.js';
import { describeHolder, type HolderState, holderState } from './lock-record.js';

export interface LockSighting {
  readonly holder: string;
  readonly pid: number;
  /** True if the holder owns the database for several processes. */
  readonly isShared: boolean;
  /** `copied`: the file is not the one that the holder wrote. */
  readonly state: HolderState | 'copied';
}

/** Inspects the LOCK file at `path`. Returns undefined if the file is missing or names no holder. */
export function sightLock(path: string, host: Host): LockSighting | undefined {
  const stat = statSync(path, { bigint: true, throwIfNoEntry: false });
  const record = stat?.isFile() === true ? readLockRecord(path) : undefined;
  if (stat === undefined || record === undefined) return undefined;
  // A lock with a heartbeat lies on a shared disk, where inode numbers may differ between machines.
  const hasInode = IS_DISK_KNOWN && record.inode !== '' && record.beatMs === 0;
  const isCopy = hasInode && record.inode !== String(stat.ino);
  const state = isCopy ? 'copied' : holderState(record, host);
  const { pid, multiProcess } = record;
  return { holder: describeHolder(record), pid, isShared: multiProcess === true, state };
}
