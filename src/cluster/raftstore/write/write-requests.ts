/**
 * The requests that go through a leader's write queue: which they are, what makes one valid, and which timestamps it
 * carries.
 */

import { NokvError } from '../../../base/errors.js';
import type { Call, Request } from '../../rpc/messages/calls.js';
import { INPUT_BYTES_MAX } from '../../rpc/messages/execute.js';
import { isBulkCall } from '../../rpc/messages/ingest.js';
import { checkBulkCall } from '../ingest/evaluate-ingest.js';
import { checkTransaction, checkWrite } from '../mvcc/write-evaluator.js';
import type { Reply } from '../responses.js';

/** A request whose client is waiting for the response. */
export interface PendingRequest {
  readonly request: Request;
  /** The deadline of the request on the monotonic clock. */
  readonly untilMs: number;
  readonly isGone: () => boolean;
  readonly resolve: (reply: Reply) => void;
}

export interface PendingWrite extends PendingRequest {
  readonly bytes: number;
}

/** True for the calls that go through this queue. All others are reads. */
export function isForWriteQueue(call: Call): boolean {
  const { kind } = call;
  if (kind === 'execute') return !call.isReadOnly;
  const isTxnCall = kind === 'prewrite' || kind === 'resolve' || kind === 'reserve' || kind === 'region-timestamp';
  return kind === 'write' || isTxnCall || isBulkCall(call);
}

/**
 * Validates a request, so that every replica can apply its entry, and returns its size. @throws NokvError NOKV_INVALID
 */
export function checkCommand({ call, requestId, rangeVersion: epochVersion }: Request): number {
  if (call.kind === 'execute') {
    const { length } = call.input;
    if (length <= INPUT_BYTES_MAX && requestId !== undefined && epochVersion !== 0) return length;
    const needs = `a request id, an epoch version, and at most ${INPUT_BYTES_MAX} bytes of input`;
    throw new NokvError('NOKV_INVALID', `Cannot execute: the call needs ${needs}`);
  }
  if (call.kind === 'reserve') {
    if (call.holder === 0) throw new NokvError('NOKV_INVALID', 'Cannot reserve: the holder is 0');
    return checkWrite({ conditions: [], unchanged: call.reads, operations: [] });
  }
  if (isBulkCall(call)) return checkBulkCall(call);
  if (call.kind === 'prewrite' || call.kind === 'resolve') checkTransaction(call.transaction);
  if (call.kind === 'write' || call.kind === 'prewrite') return checkWrite(call);
  const isBad = call.kind === 'resolve' && (call.step === 'commit') !== call.commitTs > 0;
  if (isBad) {
    throw new NokvError(
      'NOKV_INVALID',
      'Cannot resolve the transaction: a commit needs a commit timestamp, and no other step may have one',
    );
  }
  return 0;
}

/** The timestamp at which the transaction of a write has read, or 0 for a blind write. */
const readTsOf = (call: Call): number => (call.kind === 'write' || call.kind === 'prewrite' ? (call.startTs ?? 0) : 0);

const NO_TIMESTAMPS: readonly number[] = [];

export function timestampsOf(call: Call): readonly number[] {
  const floor = versionFloorOf(call);
  const startTs = call.kind === 'prewrite' ? call.transaction.startTs : 0;
  if (startTs === 0) return floor === 0 ? NO_TIMESTAMPS : [floor];
  return floor === 0 || floor === startTs ? [startTs] : [startTs, floor];
}

/**
 * The timestamp that the version of the request's entry must exceed: commitTs for a commit, and otherwise the read
 * timestamp.
 */
export const versionFloorOf = (call: Call): number => (call.kind === 'resolve' ? call.commitTs : readTsOf(call));
