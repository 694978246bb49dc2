/**
 * Refuses stray writes. A write is stray if the function of a transaction or of `modify` starts it synchronously on the
 * same database, but outside that transaction. It would survive a rollback and repeat with every retry, whereas users
 * of better-sqlite3 and lmdb-js expect it to roll back. After its first `await`, a function cannot be told from other
 * code without the cost of an asynchronous context, so its later writes are separate.
 *
 * The refusal also fails the transaction, which reports it. The promise of the write is therefore marked as handled.
 * That mark does not pass to a derived promise, so the outermost method of every handle must make the check.
 *
 * A nested transaction may only read. Its commit is refused if it has writes.
 */

import { typeError } from '../errors.js';

/** A transaction or a `modify` that calls a function of the program. */
export interface Caller {
  /** A function that has committed or rolled back by itself may write. */
  readonly isOpen: boolean;
  readonly hasWrites?: boolean;
  /** The error of the first stray write. A caller that has one must fail with it. */
  refusal?: Error | undefined;
  /** The caller whose function has started this transaction. */
  enclosing?: Caller | undefined;
}

/** The key of `Caller.enclosing` in the options of a transaction. As a symbol, it passes the checks of option names. */
export const ENCLOSING = Symbol('enclosing transaction');

export interface NestedOptions {
  readonly [ENCLOSING]?: Caller;
}

const NOTHING = (): undefined => undefined;

/** All handles of one database or cluster client share this object. */
export class StrayWrites {
  /** The caller whose function is on the stack. */
  #running: Caller | undefined = undefined;

  /** Calls a function of the program on behalf of `caller`. */
  run<A, R>(caller: Caller | undefined, fn: (argument: A) => R, argument: A): R {
    const before = this.#running;
    this.#running = caller;
    try {
      const result = fn(argument);
      // The enclosing function may not await this transaction, and would then commit before the commit of this one.
      if (caller?.enclosing !== undefined && caller.isOpen && caller.hasWrites === true) fail('commit', caller);
      return result;
    } finally {
      this.#running = before;
    }
  }

  /** Runs the library's own writes that belong to no transaction, such as those of a lock or of `define`. */
  exempt<R>(start: () => R): R {
    return this.run(undefined, start, undefined);
  }

  /** Returns the rejected promise of a write that is stray, and otherwise undefined. */
  refuse(call: string): Promise<never> | undefined {
    if (this.#running === undefined) return undefined;
    const caller = openCaller(this.#running);
    return caller && rejection(fail(call, caller), true);
  }

  /**
   * Rolls back an open transaction that has started a stray write or is one itself, and returns the rejected promise
   * of its commit. `isManaged` is true if a retry loop reports the failure.
   */
  refuseCommit(transaction: Caller & { rollback(): void }, isManaged: boolean): Promise<never> | undefined {
    const running = this.#running === transaction ? undefined : openCaller(this.#running);
    if (transaction.hasWrites === true && (running ?? transaction.enclosing) !== undefined) {
      fail('commit', transaction, running);
    }
    const { refusal } = transaction;
    if (refusal === undefined) return undefined;
    transaction.rollback();
    return rejection(refusal, isManaged || running?.refusal !== undefined);
  }

  /** Starts a managed transaction, and tells it through its options if it is nested. */
  nest(start: (options: object | undefined) => Promise<unknown>, options: object | undefined): Promise<unknown> {
    const enclosing = openCaller(this.#running);
    if (enclosing === undefined) return start(options);
    const started = this.exempt(() => start({ [ENCLOSING]: enclosing, ...options }));
    const result: Promise<unknown> = started.catch((error: unknown) => {
      // An enclosing transaction that had already ended does not report the refusal.
      if (error === enclosing.refusal) result.catch(NOTHING);
      throw error;
    });
    return result;
  }
}

function openCaller(caller: Caller | undefined): Caller | undefined {
  return caller === undefined || caller.isOpen ? caller : openCaller(caller.enclosing);
}

/** Makes the open ones of these callers and of those that enclose them fail, and returns the error. */
function fail(call: string, ...callers: (Caller | undefined)[]): Error {
  const error = typeError(
    `Cannot ${call}: the function of a transaction or of modify has started this write outside its transaction, ` +
      'so a rollback would not undo it. Write through txn or txn.in(collection), or after the transaction has ended',
  );
  for (const first of callers) {
    for (let caller = openCaller(first); caller !== undefined; caller = openCaller(caller.enclosing)) {
      caller.refusal ??= error;
    }
  }
  return error;
}

function rejection(error: Error, isReported: boolean): Promise<never> {
  const rejected = Promise.reject(error);
  if (isReported) rejected.catch(NOTHING);
  return rejected;
}

type Method = (...args: unknown[]) => Promise<unknown>;

/**
 * Makes these methods of a class refuse stray writes, and makes `transaction` nest. The wrappers share their code,
 * which adds about 20 ns to a call, so the hottest methods call `refuse` themselves.
 */
export function guardWrites<T extends object>(
  { prototype }: { readonly prototype: T },
  names: readonly (keyof T & string)[],
  strayWritesOf: (self: T) => StrayWrites,
): void {
  for (const name of names) {
    const method = prototype[name] as Method;
    // The object literal gives the function its name, which stack traces show.
    const { [name]: value } = {
      [name](this: T, ...args: unknown[]): Promise<unknown> {
        const strayWrites = strayWritesOf(this);
        if (name !== 'transaction') return strayWrites.refuse(name) ?? method.apply(this, args);
        return strayWrites.nest((options) => method.call(this, args[0], options), args[1] as object | undefined);
      },
    };
    Object.defineProperty(prototype, name, { value, writable: true, configurable: true });
  }
}
