/**
 * Makes the two-phase commits that write a hot key run one after another. They could only take turns on its lock anyway, and a crowd of
 * them would keep rolling each other back until they time out. The commits of one client wait in its own lines. A commit that then
 * loses its key to another client waits in the leader's queue. See docs/internals/atomic-operations.md.
 */
import { compareArrays } from '../../base/bytes.js';
import type { Env } from '../../base/env.js';
import { ConflictError, TimeoutError } from '../../base/errors.js';
import { CONTENDED_KEYS_MAX, Ticket, type WaitLines } from '../../engine/txn/wait-lines.js';
import { hasAtomicOperation, isAtomicOperation, type WriteCall } from '../../rpc/messages/kv.js';
import type { RowKey } from '../../rpc/messages/txn.js';
import { RetryPause } from '../routing/retry-pause.js';
import type { Routes } from '../routing/routes.js';
import { Contention, type ReservingCalls, WAIT_TIMEOUTS_MAX } from './contention.js';
import { lockOf } from './lock-resolver.js';
import { asRead } from './reserve-rows.js';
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

/**
 * Returns the row that a two-phase commit has lost with this error, if the commit should wait in the leader's queue for it. That is a row
 * that another transaction has reserved, or the locked row of an atomic operation. A commit does not wait for a row that it has read,
 * because its rival is about to change that row.
 */
export function contendedRow(call: WriteCall, error: unknown): RowKey | undefined {
  const reserved = error instanceof ConflictError ? error.details['reservedKey'] : undefined;
  const isReserved = typeof reserved === 'string';
  // A commit that has its turn waits for a lock like any other commit.
  if (!isReserved && call.holder !== undefined) return undefined;
  const key = isReserved ? Buffer.from(reserved, 'hex') : lockOf(error)?.key;
  if (key === undefined) return undefined;
  const hasKey = (row: object): boolean =>
    'key' in row && compareArrays(row.key as Uint8Array, key) === 0;
  if (call.unchanged?.some(({ rows }) => hasKey(rows)) === true) return undefined;
  return call.operations.find((one) => hasKey(one) && (isReserved || isAtomicOperation(one)));
}

/**
 * Repeats a two-phase commit that has failed with `lost`, for which `contendedRow` has a row. Each attempt first reserves the contended
 * rows. A write with atomic operations gets a new deadline at its turn, and any other write keeps `endMs`.
 * @throws (rejects) TimeoutError if the turn does not come in time; the errors of `commit`
 */
export async function commitAtTurn<T>(
  calls: ReservingCalls,
  env: Pick<Env, 'clock' | 'random' | 'simulation'>,
  call: WriteCall,
  lost: unknown,
  endMs: number,
  commit: (call: WriteCall, endMs: number) => Promise<T>,
): Promise<T> {
  const { clock, random } = env;
  const contention = new Contention({ calls, clock, random });
  const atomic = call.operations.filter(isAtomicOperation).slice(0, CONTENDED_KEYS_MAX).map(asRead);
  const after = (timeouts: number): number =>
    atomic.length === 0 ? endMs : clock.monotonicMs() + timeouts * calls.timeoutMs;
  const waitEndMs = after(WAIT_TIMEOUTS_MAX);
  const pause = new RetryPause(env, 'commit', waitEndMs);
  for (let error = lost, own = call, attemptMs = 0; ;) {
    const row = contendedRow(own, error);
    if (row === undefined) throw error;
    // A reservation fails at once if the routes are stale, so a further attempt backs off.
    if (own !== call) await pause.sleep();
    contention.onConflict(atomic, asRead(row), attemptMs, false);
    await contention.reserve(waitEndMs);
    const startMs = clock.monotonicMs();
    own = { holder: contention.holder, ...call };
    try {
      pause.mustHaveTime(error as Error);
      return await commit(own, after(1));
    } catch (cause) {
      [error, attemptMs] = [cause, clock.monotonicMs() - startMs];
    } finally {
      contention.release();
    }
  }
}
