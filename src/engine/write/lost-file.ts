/** The failure of a database whose file was deleted or replaced while it was open (workdir-guard.ts). */
import { IoError, ReadOnlyError } from '../../base/errors.js';

/** No other error has this operation together with ESTALE, so members recognize the failure of their owner by it. */
const OP = 'find';

const HINT =
  'The latest writes may exist only in this process. Copy the rows that it can still read, and then restart it. ' +
  'Keep the workdir where no build and no Git command changes it; see docs/guides/frameworks.md';

export function lostFileError(path: string): IoError {
  const reason = 'the file was deleted or replaced while the database was open';
  return new IoError({ op: OP, path, errno: 'ESTALE' }, { reason, hint: HINT });
}

/** Swallows the refusal that follows this failure, and rethrows any other error. It is for the sync in `close`. */
export function passLostFile(error: unknown): void {
  const cause = error instanceof ReadOnlyError ? error.cause : undefined;
  if (!(cause instanceof IoError && cause.op === OP && cause.errno === 'ESTALE')) throw error;
}
