/**
 * Implements `modify` of a transaction. In an embedded database, a call with a synchronous function ends before it
 * returns. Any other call spans several turns of the event loop, in which the program may use the transaction. These
 * rules keep it from losing a write meanwhile:
 *
 * - The calls for one key read the row and run their functions in the order of the calls.
 * - If the transaction writes the row during the read, the call reads it again.
 * - If the transaction writes the row while the function runs, the call fails. To wait for an asynchronous function
 *   instead would deadlock if that function modifies the same row, and to run it again would repeat its other writes in
 *   the transaction.
 * - `rollbackTo` fails the running calls, because their writes would otherwise follow the rollback and survive it. They
 *   all began after the savepoint, because `savepoint` fails while a call is running.
 * - A commit fails while a call is running.
 */

import type { Caller } from '../../base/arguments/stray-writes.js';
import type { RowEntry } from '../../base/arguments/types.js';
import { typeError } from '../../base/errors.js';
import { type Modifier, resultOf, whenResolved } from './modify-function.js';
import { checkModify, type ModifiedRow, type TxnModifyOptions } from './modify.js';

/** The key of the row within its transaction. */
export interface OwnKey {
  /** The stored key as a Latin-1 string. */
  readonly id: string;
  /**
   * Returns a token for the transaction's last write of the key, or undefined if there is none. @throws
   * TransactionDoneError
   */
  ownWrite(): unknown;
}

/**
 * Holds the result of a call whose function has returned. The result may be a promise, for which the next call must not
 * wait.
 */
interface Started {
  readonly result: unknown;
}

const NAMES = new Set(['ttlMs', 'expiresAt']);

/** The calls of `modify` in one transaction that have returned a promise, and have not ended. */
export class RunningModifies {
  /** The last call of each key whose function has not returned yet. */
  readonly #starting = new Map<string, Promise<unknown>>();
  readonly #running = new Set<Promise<unknown>>();
  #hasRefused = false;
  #rollbacks = 0;

  /** Calls `start` in the turn of its key, and returns the result. `start` returns `Started`, or a promise of it. */
  run(id: string, start: () => unknown): unknown {
    const started = this.#starting.get(id)?.then(start, start) ?? start();
    if (started instanceof Promise) {
      const leave = (): unknown => this.#starting.get(id) === started && this.#starting.delete(id);
      this.#starting.set(id, started);
      started.then(leave, leave);
    }
    const result = whenResolved(started, (one) => (one as Started).result);
    if (!(result instanceof Promise)) return result;
    const tracked: Promise<unknown> = result.finally(() => this.#running.delete(tracked));
    this.#running.add(tracked);
    return tracked;
  }

  /**
   * @throws TypeError if a call is running, because its write would come after the savepoint although the call came
   * before
   */
  mustAllowSavepoint(): void {
    if (this.#running.size > 0) throw typeError('Cannot set a savepoint: a modify of this transaction was not awaited');
  }

  /**
   * Makes the running calls fail before they write. A commit then lacks nothing, so it does not have to wait for them.
   */
  cancel(): void {
    this.#rollbacks++;
    this.#running.clear();
  }

  /** Returns a function that throws a TypeError if `cancel` has been called since. */
  cancellationCheck(): () => void {
    const rollbacks = this.#rollbacks;
    return () => {
      if (rollbacks !== this.#rollbacks) {
        throw typeError('Cannot modify: rollbackTo has cancelled the call. Await each modify before rollbackTo');
      }
    };
  }

  /**
   * Refuses a commit that would lack the write of a running call. That error replaces those of the calls, which the
   * program has not awaited. A call may then fail unnoticed, so every later commit is refused too. @throws TypeError
   */
  mustBeDone(): void {
    if (this.#running.size === 0 && !this.#hasRefused) return;
    this.#hasRefused = true;
    for (const call of this.#running) call.catch(() => undefined);
    throw typeError('Cannot commit: a modify of this transaction was not awaited');
  }
}

/**
 * Returns the new value, or undefined if the row is absent. The result is a promise if the read or `fn` returns one.
 */
export function modifyInTransaction<X>(
  caller: Caller & { modifies: RunningModifies | undefined },
  transaction: X,
  row: ModifiedRow<X> & OwnKey,
  fn: Modifier,
  options: TxnModifyOptions = {},
): unknown {
  const expiry = checkModify(fn, options, NAMES);
  const modifies = (caller.modifies ??= new RunningModifies());
  const mustNotBeCancelled = modifies.cancellationCheck();
  const ownWrite = (): unknown => {
    mustNotBeCancelled();
    return row.ownWrite();
  };
  const change = ({ value, expiresAt }: RowEntry, seen: unknown): unknown =>
    whenResolved(
      resultOf((argument) => row.strayWrites.run(caller, fn, argument), row.decode(value)),
      (result) => {
        if (ownWrite() !== seen) {
          throw typeError(
            'Cannot modify: the transaction has written the row while the function ran. Await each modify before the next write of its row',
          );
        }
        // On a cluster, a buffered put with a TTL has no expiry time yet, so the read cannot report one.
        const kept = seen === undefined ? { expiresAt } : { keepExpiry: true as const };
        return row.write(transaction, result, expiry ?? kept, value);
      },
    );
  const start = (): unknown => {
    const seen = ownWrite();
    return whenResolved(row.read(transaction), (entry) => {
      if (ownWrite() !== seen) return start();
      return { result: entry && change(entry as RowEntry, seen) } satisfies Started;
    });
  };
  return modifies.run(row.id, start);
}
