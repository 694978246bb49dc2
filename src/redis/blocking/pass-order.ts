/**
 * Keeps first come, first served within one pass over a line of a cluster. Its tries may read at different moments, so an
 * element can arrive between two of them. A later waiter then leaves it for the next pass, which that write causes.
 */
import type { Keyspace } from '../keyspace/keyspace.js';
import type { Reply } from '../protocol/reply.js';
import { NotServed, type Waiter } from './waiter.js';

export type TryBody = (keyspace: Keyspace) => Reply | NotServed;

export class PassOrder {
  /** By rivalry: the position of the first waiter whose latest run has found nothing. */
  readonly #firstUnserved = new Map<string | undefined, number>();
  #count = 0;

  /** The body for the next waiter. Requires that bodies run, and run again, in this order. */
  next(waiter: Waiter, key: Buffer): TryBody {
    const { rivalry } = waiter;
    const position = this.#count++;
    return (keyspace) => {
      const isBehind = (this.#firstUnserved.get(rivalry) ?? Infinity) < position;
      if (!isBehind) this.#firstUnserved.delete(rivalry);
      // Passes over several keys race, and the order of a client's keys is their priority.
      const result = waiter.tryKey(keyspace, waiter.preferredKey(keyspace, key), isBehind);
      const isFirst = !isBehind && result instanceof NotServed && waiter.ending === undefined;
      if (isFirst && rivalry !== undefined) this.#firstUnserved.set(rivalry, position);
      return result;
    };
  }
}
