/** The failure of a database whose file was deleted or replaced while it was open (write/workdir-guard.ts). */

import { IoError, type Outcome, ReadOnlyError } from '../../base/errors.js';

/**
 * The `op` of this failure. An error that the owner sends to a member is rebuilt from its fields, so a subclass would
 * not survive. `lostFileIn` therefore recognizes the failure by this `op` and ESTALE, a pair that no other error may
 * have.
 */
const OP = 'use';

const HINT =
  'The latest writes may exist only in this process, so save them before you close or restart it: call db.backup(path), ' +
  'and check that the backup restores them. Keep the workdir away from builds and Git; see docs/guides/frameworks.md';

export function lostFileError(path: string): IoError {
  const reason = 'the file was deleted or replaced while the database was open';
  return new IoError({ op: OP, path, errno: 'ESTALE' }, { reason, hint: HINT });
}

/** Returns this failure if `error` is the failure itself or a refusal that it has caused. */
export function lostFileIn(error: unknown): IoError | undefined {
  if (error instanceof ReadOnlyError) return lostFileIn(error.cause);
  return error instanceof IoError && error.op === OP && error.errno === 'ESTALE' ? error : undefined;
}

/**
 * Returns the error of a call that a database refuses after the permanent failure `cause`. A lost file supplies its own
 * message and hint, because the default hint advises a reopen, which would discard the only copy of the latest writes.
 */
export function refusalAfter(cause: unknown, message: string, outcome: Outcome = 'none'): ReadOnlyError {
  const lost = lostFileIn(cause);
  if (lost === undefined) return new ReadOnlyError(message, { cause, outcome });
  return new ReadOnlyError(lost.message, { cause: lost, outcome, hint: lost.hint });
}

/** Swallows a refusal that follows this failure, and rethrows any other error. It is for the steps of `close`. */
export function passLostFile(error: unknown): void {
  if (lostFileIn(error) === undefined) throw error;
}
