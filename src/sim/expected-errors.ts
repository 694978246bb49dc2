/** The errors that faults and contention explain. A workload must let every other error fail the seed. */
import { NokvError, type NokvErrorCode } from '../base/errors.js';

const EXPECTED: ReadonlySet<NokvErrorCode> = new Set([
  'NOKV_TIMEOUT',
  'NOKV_BUSY',
  'NOKV_CONFLICT',
  // The snapshot of a read is older than the safe point.
  'NOKV_CHANGED',
  // The disk of a store is full, or has failed.
  'NOKV_IO',
  'NOKV_NO_SPACE',
  'NOKV_READ_ONLY',
]);

export const isExpected = (error: unknown): error is NokvError =>
  error instanceof NokvError && EXPECTED.has(error.code);
