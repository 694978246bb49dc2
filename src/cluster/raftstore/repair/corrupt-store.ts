/**
 * Corruption that no Raft snapshot repairs: in the manifest, the WAL, the Raft log, or the system rows of a store that
 * is opening.
 */

import type { Fs } from '../../../base/env.js';
import { type CorruptionDetails, CorruptionError, NokvError } from '../../../base/errors.js';
import { MODE_NAME } from '../../../engine/files/file-names.js';
import { CLUSTER, hasDatabase, hasMode, hasRaftLog, MODE_HINT, readMode } from '../../../engine/files/mode-file.js';
import { rejoinCommand } from '../lifecycle/set-aside.js';
import { corruptionHint, PD_MEMBER_HINT } from './corruption-hint.js';

export const REJOIN_HINT =
  'If other nodes have healthy replicas, let this one fetch them again with "nokv stores rejoin"; see docs/operations/self-healing.md';

/**
 * Adds the way out to the error of a store that cannot open because a file is corrupt or missing. Returns any other
 * error unchanged.
 */
export function withRejoinHint(
  fs: Fs,
  error: unknown,
  workdir: string,
  isPdMember: boolean,
  others: readonly string[],
): unknown {
  const hint = isPdMember
    ? PD_MEMBER_HINT
    : `To fetch the data from the other stores (docs/operations/self-healing.md), run: ${rejoinCommand(workdir, others)}`;
  if (!(error instanceof NokvError)) return error;
  // A Raft log shows that this is neither an embedded database nor a wrong path, which the engine's errors assume.
  if (error.code === 'NOKV_MODE' && !hasMode(fs, workdir) && hasRaftLog(fs, workdir)) {
    const message = `Cannot open ${workdir}: it has a Raft log, but no ${MODE_NAME}`;
    return new NokvError(error.code, message, { details: { workdir }, hint: MODE_HINT });
  }
  if (error.code === 'NOKV_NOT_FOUND' && !hasDatabase(fs, workdir) && hasRaftLog(fs, workdir)) {
    return new NokvError(error.code, error.message, { details: error.details, hint });
  }
  // An error with a cause has been explained already, for example as a workdir that was copied while in use.
  if (!(error instanceof CorruptionError) || error.cause !== undefined) return error;
  // The command needs the store id in the mode file.
  if (error.file.endsWith(MODE_NAME)) return error;
  const details = error.details as unknown as CorruptionDetails & { readonly what: string };
  // `stores rejoin` refuses a migrated workdir that has never been served.
  const isServed = readMode(fs, workdir).mode === CLUSTER;
  const suited = isServed ? hint : (corruptionHint(fs, workdir) ?? hint);
  return new CorruptionError(details.what, details, { hint: suited, cause: error });
}
