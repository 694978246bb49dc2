/**
 * Makes the two-phase commits of one client that write a hot key run one after another. They could only take turns on its lock anyway,
 * and a crowd of them would keep rolling each other back until they time out. See docs/internals/atomic-operations.md.
 */
import { TimeoutError } from '../../base/errors.js';
import { CONTENDED_KEYS_MAX, Ticket, type WaitLines } from '../../engine/txn/wait-lines.js';
import { hasAtomicOperation, isAtomicOperation, type WriteCall } from '../../rpc/messages/kv.js';
import type { Routes } from '../routing/routes.js';
import { splitWrite } from './split-write.js';
import { rowName } from './write-buffer.js';

/**
 * Returns the keys for which a write waits: all its keys if it is the commit of a managed transaction, and otherwise those of its atomic
 * operations. Returns undefined if the write need not wait.
 */
export function keysToWaitFor(
  routes: Routes,
  call: WriteCall,
  isManaged: boolean,
): readonly string[] | undefined {
  // The commits ahead in the line may be waiting for this holder's reservation.
  if (!routes.isSplit || call.holder !== undefined) return undefined;
  if (!isManaged && !hasAtomicOperation(call)) return undefined;
  if (splitWrite(routes, call)?.length === 1) return undefined;
  const atomic = call.operations.filter(isAtomicOperation);
  const rows = isManaged ? [...atomic, ...call.operations] : atomic;
  return rows.slice(0, CONTENDED_KEYS_MAX).map(({ family, key }) => rowName(family, key));
}

/** Runs a commit when its turn on the keys has come. It needs no lease, because `commit` has a deadline. */
export async function commitInLine<T>(
  lines: WaitLines,
  keys: readonly string[],
  commit: () => Promise<T>,
): Promise<T> {
  const ticket = new Ticket(lines);
  for (const key of keys) ticket.want(key);
  try {
    await ticket.waitForTurn();
    return await commit();
  } catch (error) {
    if (error instanceof TimeoutError) ticket.dissolveLines();
    throw error;
  } finally {
    ticket.leave();
  }
}
