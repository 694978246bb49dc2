/**
 * Constructors for the replies of a store, and the common rejections. A client decides what to do by error code and
 * outcome.
 */

import { NokvError, type NokvErrorCode } from '../../base/errors.js';
import { type Failure, OUT_OF_ORDER, type Result, type RpcResponse } from '../rpc/messages/calls.js';
import { RESPONSES_UNREAD } from '../rpc/request-cost.js';

/** A response without the fields that the request router adds: the store's clock, the leader and the term. */
export type Reply = Omit<RpcResponse, 'clockMs' | 'leaderStore' | 'term'>;

const WRITTEN = found({ kind: 'write', unmet: -1 });

/**
 * The reply to a write whose entry is applied. `unmet` is the index of the first failed condition, or -1 if all held.
 */
export function written(unmet: number): Reply {
  return unmet < 0 ? WRITTEN : found({ kind: 'write', unmet });
}

export function found(result: Result): Reply {
  return { outcome: 'done', result, failure: undefined };
}

/** An error reply. The default outcome, `none`, promises that the request had no effect and never will. */
export function refused(
  code: NokvErrorCode,
  message: string,
  init: Partial<Failure> & { readonly outcome?: 'none' | 'unknown' } = {},
): Reply {
  const { outcome = 'none', hint = '', isRetryable = false, details = {} } = init;
  return { outcome, result: undefined, failure: { code, message, hint, isRetryable, details } };
}

/**
 * Converts a thrown error to a reply. Unless the error has its own outcome, the reply says that the request had no
 * effect.
 */
export function refusedFor(error: unknown): Reply {
  if (!(error instanceof NokvError)) {
    const message = error instanceof Error ? error.message : String(error);
    return refused('NOKV_INVALID', message);
  }
  const { code, message, hint, retryable, details, outcome } = error;
  // Resending the same request would hit the same conflict.
  const isRetryable = retryable && code !== 'NOKV_CONFLICT';
  return refused(code, message, { hint, isRetryable, details, outcome });
}

export const NOT_LEADER = refused('NOKV_NOT_LEADER', 'Cannot answer: this store is not the leader', {
  isRetryable: true,
});

export const NO_LEADER = refused('NOKV_NOT_LEADER', 'Cannot answer: the region has no leader', {
  hint: 'An election is in progress, or no majority of the nodes can reach each other',
  isRetryable: true,
});

/**
 * The replica has met corruption, and the leadership moves to a healthy one. Clients of all releases follow this code
 * to the leader.
 */
export const CORRUPT_REPLICA = refused('NOKV_NOT_LEADER', 'Cannot answer: the replica is corrupt', {
  hint: 'A healthy replica takes over. "nokv doctor" shows the state of the repair',
  isRetryable: true,
});

export const EXPIRED = refused('NOKV_TIMEOUT', 'Cannot answer in time: no quorum responded', {
  isRetryable: true,
});

/**
 * The write was proposed, but timed out or its store stopped. A retry with the same request id is safe, because leaders
 * deduplicate.
 */
export const EXPIRED_UNKNOWN = refused(
  'NOKV_TIMEOUT',
  'Cannot confirm the write in time: it may or may not be applied',
  {
    outcome: 'unknown',
    isRetryable: true,
  },
);

/** The store is shutting down. The client should retry at another store. */
export const STOPPING = refused('NOKV_CLOSED', 'Cannot answer: the store is shutting down', {
  hint: 'Use another node, or restart this one',
  isRetryable: true,
});

export const OVERLOADED = refused('NOKV_BUSY', 'Cannot accept the request: the store is overloaded', {
  isRetryable: true,
});

export const NO_RESPONSE_ROOM: Reply = {
  outcome: 'none',
  result: undefined,
  failure: RESPONSES_UNREAD,
};

export const OVERTAKING: Reply = { outcome: 'none', result: undefined, failure: OUT_OF_ORDER };

/** The reply to a repeated write whose atomic operation was refused. The reason is not stored. */
export const REFUSED_BEFORE = refused(
  'NOKV_INVALID',
  'Cannot write: an earlier attempt of the atomic operation was refused',
);

export const FORGOTTEN = refused(
  'NOKV_TIMEOUT',
  'Cannot tell whether the write was applied: its first attempt is too old to be deduplicated',
  { outcome: 'unknown' },
);

/**
 * A first attempt looks too old to be deduplicated. If a retry has overtaken it, the client is in doubt already.
 * Otherwise this was the only attempt, and the client sends a new one.
 */
export const STALE_ATTEMPT = refused('NOKV_BUSY', 'Cannot accept the request: it is too old to be deduplicated', {
  isRetryable: true,
});
