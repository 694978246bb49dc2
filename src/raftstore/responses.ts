/** Answers of a store, and why it has none: in one shape, so that a client can decide by code and outcome. */
import { NokvError, type NokvErrorCode } from '../base/errors.js';
import type { Answer, Failure, Result } from '../rpc/messages/calls.js';

/** What a replica says of an answer; the store adds its clock. */
export type Reply = Omit<Answer, 'clockMs' | 'leaderStore' | 'term'>;

const WRITTEN = found({ kind: 'write', unmet: -1 });

/** Of a write whose entry is applied. `unmet`: as of NamedCommand. */
export function written(unmet: number): Reply {
  return unmet < 0 ? WRITTEN : found({ kind: 'write', unmet });
}

export function found(result: Result): Reply {
  return { outcome: 'done', result, failure: undefined };
}

/** `outcome` none: nothing was done, and nothing will be. */
export function refused(
  code: NokvErrorCode,
  message: string,
  init: Partial<Failure> & { readonly outcome?: 'none' | 'unknown' } = {},
): Reply {
  const { outcome = 'none', hint = '', isRetryable = false, details = {} } = init;
  return { outcome, result: undefined, failure: { code, message, hint, isRetryable, details } };
}

/** Of an error that was thrown before anything was done. */
export function refusedFor(error: unknown): Reply {
  if (!(error instanceof NokvError)) {
    const message = error instanceof Error ? error.message : String(error);
    return refused('NOKV_INVALID', message);
  }
  const { code, message, hint, retryable, details, outcome } = error;
  // The same request would meet the same conflict.
  const isRetryable = retryable && code !== 'NOKV_CONFLICT';
  return refused(code, message, { hint, isRetryable, details, outcome });
}

export const NOT_LEADER = refused('NOKV_NOT_LEADER', 'Cannot answer: another store leads', {
  isRetryable: true,
});

export const NO_LEADER = refused('NOKV_NOT_LEADER', 'Cannot answer: no store leads', {
  hint: 'An election is under way, or fewer than half of the nodes reach each other',
  isRetryable: true,
});

export const EXPIRED = refused('NOKV_TIMEOUT', 'Cannot answer in time: no quorum took part', {
  isRetryable: true,
});

/** Also of a store that stops: asked again by the same name, the next leader knows. */
export const EXPIRED_UNKNOWN = refused('NOKV_TIMEOUT', 'Cannot say in time whether it is written', {
  outcome: 'unknown',
  isRetryable: true,
});

/** The others go on without this store. */
export const STOPPING = refused('NOKV_CLOSED', 'Cannot answer: the store stops', {
  hint: 'Ask another node, or start this one again',
  isRetryable: true,
});

export const OVERLOADED = refused('NOKV_BUSY', 'Cannot take more: too much is under way', {
  isRetryable: true,
});

export const FORGOTTEN = refused(
  'NOKV_TIMEOUT',
  'Cannot say whether it is written: it was sent too long ago',
  { outcome: 'unknown' },
);
