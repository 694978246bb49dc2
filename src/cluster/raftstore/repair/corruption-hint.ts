/**
 * Names the step that repairs a corrupt workdir of a node or of a migration. The general advice for corruption, a
 * backup or `nokv repair`, suits only an embedded database: `repair` refuses a node, and a store that starts from an
 * older copy can lose acknowledged writes.
 */

import type { Fs } from '../../../base/env.js';
import { CorruptionError } from '../../../base/errors.js';
import {
  CLUSTER,
  hasMode,
  hasRaftLog,
  type Mode,
  MODE_HINT,
  readMode,
  STANDALONE,
} from '../../../engine/files/mode-file.js';
import { isPdStore } from '../../rpc/pd-region.js';
import { rejoinCommand } from '../lifecycle/set-aside.js';

/** What is known about the corruption, beyond the mode of the workdir. */
export interface CorruptionFacts {
  /**
   * True if a region of the node, or PD, has no replica on another node. Undefined if the metadata has not been read.
   */
  readonly isOnlyReplica?: boolean;
  /**
   * True if some regions have replicas on other stores. A restore of the whole cluster would lose their newer writes.
   */
  readonly hasReplicatedRegions?: boolean;
  /** The addresses of other stores. */
  readonly others?: readonly string[];
}

const PD_DOCS = 'docs/operations/disasters.md#all-of-pd';
export const PD_MEMBER_HINT =
  'If the other PD members run, move this workdir away and start the member with --join. ' + `Otherwise see ${PD_DOCS}`;
const ONLY_PD_MEMBER_HINT = `PD holds no rows. Stop its only member, move this workdir away and start PD with --init (${PD_DOCS})`;
const ONLY_REPLICA_HINT =
  'No other store has a replica. Restore a backup into a new cluster with "nokv backup restore", or export the readable rows ' +
  '(docs/operations/self-healing.md#save-a-region-without-a-healthy-replica)';
const FETCH_AGAIN_HINT =
  'Keep this workdir, because it has the only replica of a region. Let the store run: it fetches corrupt regions again if other ' +
  'stores have them. If it cannot start, and for regions without another replica, see ' +
  'docs/operations/self-healing.md#save-a-region-without-a-healthy-replica';
const MIGRATED_HINT =
  'No node has served this workdir yet. Restore a backup, or salvage its rows (docs/operations/disasters.md#salvage-a-migrated-workdir)';

/** Returns the hint for a corrupt workdir, or undefined if it is that of an embedded database. @throws IoError */
export function corruptionHint(
  fs: Pick<Fs, 'join' | 'stat' | 'list' | 'readFile'>,
  workdir: string,
  { isOnlyReplica, hasReplicatedRegions, others = [] }: CorruptionFacts = {},
): string | undefined {
  let found: Mode;
  try {
    found = readMode(fs, workdir);
  } catch (error) {
    if (error instanceof CorruptionError) return MODE_HINT;
    throw error;
  }
  if (found.mode === STANDALONE) return !hasMode(fs, workdir) && hasRaftLog(fs, workdir) ? MODE_HINT : undefined;
  // `stores rejoin` needs the id of the store.
  if (found.storeId === undefined) return MODE_HINT;
  if (isPdStore(found.storeId)) return isOnlyReplica === true ? ONLY_PD_MEMBER_HINT : PD_MEMBER_HINT;
  if (found.mode !== CLUSTER) return MIGRATED_HINT;
  if (isOnlyReplica === true) return hasReplicatedRegions === true ? FETCH_AGAIN_HINT : ONLY_REPLICA_HINT;
  return `Stop this store, and let it fetch its replicas from the other stores: ${rejoinCommand(workdir, others)}`;
}
