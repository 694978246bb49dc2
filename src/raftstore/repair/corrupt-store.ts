/** Corruption that no Raft snapshot repairs: in the manifest, the WAL, the Raft log, or the system rows of a store that is opening. */
import { type CorruptionDetails, CorruptionError } from '../../base/errors.js';

export const REJOIN_HINT =
  'If other nodes have healthy replicas, let this one fetch them again with "nokv stores rejoin"; see docs/operations/self-healing.md';

/** Adds the way out to a CorruptionError that keeps a store from opening. Returns any other error unchanged. */
export function withRejoinHint(error: unknown): unknown {
  // An error with a cause has been explained already, for example as a workdir that was copied while in use.
  if (!(error instanceof CorruptionError) || error.cause !== undefined) return error;
  const details = error.details as unknown as CorruptionDetails & { readonly what: string };
  return new CorruptionError(details.what, details, { hint: REJOIN_HINT, cause: error });
}
