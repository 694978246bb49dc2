/**
 * Keeps the copies of a backup from taking the reserve of its database (engine/write/disk-room.ts), which would stop
 * the database's writes.
 *
 * Device numbers do not show whether a target shares its space with the workdir, because subvolumes and datasets of one
 * pool differ in them. Two places therefore count as one disk if they report the same free space.
 */

import { ClosedError, NokvError } from '../base/errors.js';
import { KIB } from '../base/limits.js';
import type { ObjectStore } from '../base/object-store.js';
import { formatBytes } from '../base/text/units.js';
import { freeBytes } from '../engine/files/free-bytes.js';
import type { DbParts } from '../engine/parts.js';
import { diskUse } from '../engine/write/disk-room.js';
import { directoryBehind } from './target/forwarding-store.js';

/** Two queries of one disk may differ by this much, because of small files that come and go between them. */
const NOISE_BYTES = 64 * KIB;

/** Resolves to the error that refuses a copy of this many bytes, or to undefined if there is room. */
export type ReserveGuard = (bytes: number) => Promise<NokvError | undefined>;

export function reserveGuard(parts: DbParts, store: ObjectStore, signal: AbortSignal): ReserveGuard {
  const target = directoryBehind(store);
  return async (bytes) => {
    if (target === undefined) return undefined;
    const state = parts.state();
    if (state === undefined) throw new ClosedError('back up');
    const { freeBytes: before, reserveBytes, unflushedBytes } = diskUse(parts.core, state);
    const keptBytes = Math.ceil(reserveBytes + unflushedBytes);
    if (before - bytes >= keptBytes) return undefined;
    const { directory } = target;
    const targetFreeBytes = await target.disk.call(signal, 'freeBytes', directory);
    // Writes go on meanwhile, so the answer of the target is compared with one before it and one after it.
    const after = freeBytes(parts.env, parts.workdir);
    const distance = Math.max(Math.min(before, after) - targetFreeBytes, targetFreeBytes - Math.max(before, after));
    if (distance > NOISE_BYTES || targetFreeBytes - bytes >= keptBytes) return undefined;
    const message =
      `Cannot back up into ${directory}: the copy needs ${formatBytes(bytes)}, and the disk has ` +
      `${formatBytes(targetFreeBytes)} free, of which ${formatBytes(keptBytes)} must stay as the reserve of the database`;
    const hint = 'Name a target on another disk, or free space; "nokv backup prune" removes old backups';
    return new NokvError('NOKV_NO_SPACE', message, { hint, retryable: true, details: { directory } });
  };
}
