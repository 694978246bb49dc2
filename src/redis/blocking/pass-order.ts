/**
 * Preserves FIFO order within one pass over a wait queue on a cluster. The attempts of a pass may read different snapshots, so an
 * element can arrive between two of them. A later waiter must then leave the element for the next pass, which that write
 * triggers.
 */
import type { Keyspace } from '../keyspace/keyspace.js';
import type { Reply } from '../protocol/reply.js';
import { NotServed, type Waiter } from './waiter.js';

export type AttemptClosure = (keyspace: Keyspace) => Reply | NotServed;

export class PassOrder {
  /** For each class of competing waiters (Waiter.rivalry), the position of the first one whose latest run found nothing. */
  readonly #firstUnserved = new Map<string | undefined, number>();
  #count = 0;

  /** Returns the closure for the next waiter. The closures must run, and rerun, in the order of these calls. */
  next(waiter: Waiter, key: Buffer): AttemptClosure {
    const { rivalry } = waiter;
    const position = this.#count++;
    return (keyspace) => {
      const isBehind = (this.#firstUnserved.get(rivalry) ?? Infinity) < position;
      if (!isBehind) this.#firstUnserved.delete(rivalry);
      // Passes over different keys race with each other, but a client must get the first of its keys that is ready.
      const result = waiter.tryKey(keyspace, waiter.preferredKey(keyspace, key), isBehind);
      const isFirst = !isBehind && result instanceof NotServed && waiter.ending === undefined;
      if (isFirst && rivalry !== undefined) this.#firstUnserved.set(rivalry, position);
      return result;
    };
  }
}
