/** Corruption that no Raft snapshot repairs: in the manifest, the WAL, the Raft log, or the system rows of a store that is opening. */
import { type CorruptionDetails, CorruptionError } from '../../base/errors.js';
import { MODE_NAME } from '../../engine/files/file-names.js';
import { rejoinCommand } from '../lifecycle/set-aside.js';

export const REJOIN_HINT =
  'If other nodes have healthy replicas, let this one fetch them again with "nokv stores rejoin"; see docs/operations/self-healing.md';

/** Adds the way out to a CorruptionError that keeps a store from opening. Returns any other error unchanged. */
export function withRejoinHint(
  error: unknown,
  workdir: string,
  isPdMember: boolean,
  others: readonly string[],
): unknown {
  // An error with a cause has been explained already, for example as a workdir that was copied while in use.
  if (!(error instanceof CorruptionError) || error.cause !== undefined) return error;
  // The command needs the store id in the mode file.
  if (error.file.endsWith(MODE_NAME)) return error;
  const hint = isPdMember
    ? 'If the other PD members run, move this workdir away and start the member with --join'
    : `To fetch the data from the other stores (docs/operations/self-healing.md), run: ${rejoinCommand(workdir, others)}`;
  const details = error.details as unknown as CorruptionDetails & { readonly what: string };
  return new CorruptionError(details.what, details, { hint, cause: error });
}
