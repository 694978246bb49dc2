/**
 * A cluster takes a limited number of rows in one write. Commands that know their size check it here, before they read
 * the elements.
 */

import type { View } from '../backend.js';
import { AbortedError, RedisError } from '../protocol/reply.js';

/**
 * The error rolls back the whole transaction or script, so the outcome does not depend on when the excess is noticed.
 */
export function tooLargeForCluster(what: string, remedy: string): AbortedError {
  return new AbortedError(new RedisError(`ERR too large for a cluster: ${what}. Nothing was changed: ${remedy}`));
}

export const TOO_MANY_ROWS = tooLargeForCluster(
  'too many keys or elements for one write',
  'add, remove or copy them in parts of 10,000',
);

export function canWrite(view: View, rows: number): boolean {
  return view.writeRowsMax === undefined || rows <= view.writeRowsMax;
}

/** Fails early if the backend cannot write `rows` rows at once. @throws TOO_MANY_ROWS */
export function expectWrites(view: View, rows: number): void {
  if (!canWrite(view, rows)) throw TOO_MANY_ROWS;
}
