/** The AsyncContext of a real process. */

import { AsyncLocalStorage } from 'node:async_hooks';
import type { AsyncContext } from '../base/env.js';

const NO_TAGS: readonly object[] = [];

export class NodeAsyncContext implements AsyncContext {
  #storage: AsyncLocalStorage<readonly object[]> | undefined = undefined;
  /** The tags of the calls of `run` that have not settled. */
  readonly #running = new Set<object>();

  async run<T>(tag: object, fn: () => T | Promise<T>): Promise<T> {
    const storage = (this.#storage ??= new AsyncLocalStorage());
    // Work that a function leaves behind keeps its context. Without the filter, a chain of such work would collect ever
    // more tags.
    const tags = [...this.tags().filter((one) => this.#running.has(one)), tag];
    this.#running.add(tag);
    try {
      return await storage.run(tags, fn);
    } finally {
      this.#running.delete(tag);
    }
  }

  tags(): readonly object[] {
    return this.#storage?.getStore() ?? NO_TAGS;
  }
}
