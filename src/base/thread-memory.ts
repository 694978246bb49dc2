/**
 * The memory limit of the process, and the budgets that the databases of one thread derive from it and share
 * (Env.threadMemory).
 */

/** A reference that may be weak. `deref` returns undefined once the target has been collected. */
export interface Held<T> {
  deref(): T | undefined;
  /** Cancels the call of `onCollected`. */
  release(): void;
}

/**
 * Refers to a part of a database. `onCollected` must not refer to the target, not even through the scope of its
 * closure.
 */
export type Hold = <T extends object>(target: T, onCollected?: () => void) => Held<T>;

/** A strong reference does not depend on the garbage collector, so it keeps simulations deterministic. */
export const holdStrongly: Hold = (target) => ({ deref: () => target, release: () => undefined });

export class ThreadMemory {
  /** The memory of the machine in bytes, or of the container if that has less. */
  readonly limitBytes: number;
  /**
   * Reports that the thread has stopped using a shared buffer, of which `residentBytes` have been touched. Only a
   * garbage collection can return that memory to the system.
   */
  readonly abandon: (buffer: SharedArrayBuffer, residentBytes: number) => void;
  /**
   * The budgets hold their databases with this function, so that one which the program has dropped unclosed can be
   * collected.
   */
  readonly hold: Hold;
  readonly #budgets = new Map<unknown, unknown>();

  constructor(limitBytes: number, abandon: ThreadMemory['abandon'] = () => undefined, hold: Hold = holdStrongly) {
    this.hold = hold;
    this.limitBytes = limitBytes;
    this.abandon = abandon;
  }

  /**
   * Returns the thread's only instance of a class. The first call creates it, with the size that `bytesFor` derives
   * from the limit.
   */
  shared<T>(Budget: new (bytes: number, hold: Hold) => T, bytesFor: (limitBytes: number) => number): T {
    if (!this.#budgets.has(Budget)) this.#budgets.set(Budget, new Budget(bytesFor(this.limitBytes), this.hold));
    return this.#budgets.get(Budget) as T;
  }
}
