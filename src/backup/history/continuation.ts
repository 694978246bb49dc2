/**
 * Decides how the follower of a restored database goes on. If the restore has reached the end of a chain, the database
 * has the rows of that end, and its follower continues the same chain. The chain keeps its bases, so each new
 * checkpoint can be restored at once, and earlier releases read and prune it like any other chain. In all other cases,
 * the follower begins a chain with a new full backup.
 */

import type { ObjectStore } from '../../base/object-store.js';
import { backupsOf, type FullBackup, preferredBases, readFullBackups } from '../log/bases.js';
import type { Chain } from '../log/chain.js';
import type { LogPoint, SourceIdentity } from '../log/change-source.js';
import { isOfRestore } from './fork-point.js';
import type { Origin } from './origin.js';

export interface ResumedChain {
  readonly store: ObjectStore;
  readonly signal: AbortSignal;
  readonly source: SourceIdentity;
  readonly chain: Chain;
  /** The point at the end of the chain. */
  readonly tip: LogPoint;
}

/**
 * Returns the point in the restored database's own WAL that stands for the end of a chain, or undefined if the database
 * must not continue that chain. A position identifies one history up to one write, so an equal tip proves that nothing
 * was logged since the restore.
 * @throws (rejects) the errors of the store
 */
export async function restoredPointOf(
  { store, signal, source, chain, tip }: ResumedChain,
  note: Origin | undefined,
): Promise<LogPoint | undefined> {
  const { continuation, verified } = note ?? {};
  if (continuation === undefined || verified?.target !== store.location) return undefined;
  const { from, sequence, position } = continuation;
  const isSameTip = from.chain === chain.id && from.sequence === tip.sequence && from.position === tip.position;
  // The chain's object tells a restore whether the rows need a key.
  if (!isSameTip || source.encrypted !== chain.source.encrypted) return undefined;
  // A prune counts the backups of each path by themselves, so those of the earlier path would keep the whole chain for
  // ever.
  if (source.name !== chain.source.name) return undefined;
  // A backup beyond the end of the log has writes that the database lacks. Only a new chain lets later restores report
  // that.
  const { backups } = await readFullBackups(store, signal);
  const isBeyond = (one: FullBackup): boolean => one.sequence > tip.sequence && one.id > (chain.baseId ?? 0);
  if (backupsOf(chain, backups).some(isBeyond)) return undefined;
  // Later restores start from the preferred base. If the operator has avoided that base, it may be corrupt, and a new
  // one must follow.
  const [base] = await preferredBases(chain, backups.toReversed());
  if (base?.backup.id !== verified.id) return undefined;
  return { checkpointMs: tip.checkpointMs, sequence, position };
}

/**
 * If a chain awaits its first base, and its database was restored from this target, returns the id of the backup that
 * the restore has read. The base need not read the files of that backup again, which matters because no write can be
 * restored until the base exists. The restore says nothing about the files of other backups.
 */
export function verifiedBackupId(store: ObjectStore, chain: Chain, note: Origin | undefined): number | undefined {
  const isFirstBase = chain.baseId === undefined && isOfRestore(chain.origin?.forkPoint);
  return isFirstBase && note?.verified?.target === store.location ? note.verified.id : undefined;
}
