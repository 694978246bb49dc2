/** The memory limit of the process, and the budgets that the databases of one thread derive from it and share (Env.threadMemory). */

export class ThreadMemory {
  /** The memory of the machine in bytes, or of the container if that has less. */
  readonly limitBytes: number;
  /**
   * Reports that the thread has stopped using a shared buffer, of which `residentBytes` have been touched. Only a garbage collection can
   * return that memory to the system.
   */
  readonly abandon: (buffer: SharedArrayBuffer, residentBytes: number) => void;
  readonly #budgets = new Map<unknown, unknown>();

  constructor(limitBytes: number, abandon: ThreadMemory['abandon'] = () => undefined) {
    this.limitBytes = limitBytes;
    this.abandon = abandon;
  }

  /** Returns the thread's only instance of a class. The first call creates it, with the size that `bytesFor` derives from the limit. */
  shared<T>(Budget: new (bytes: number) => T, bytesFor: (limitBytes: number) => number): T {
    if (!this.#budgets.has(Budget))
      this.#budgets.set(Budget, new Budget(bytesFor(this.limitBytes)));
    return this.#budgets.get(Budget) as T;
  }
}
