/**
 * Lets `prune` run without changing its target. This store drops every change, and hides the objects that it was told
 * to remove, so that the later steps of a prune decide as they would after a real deletion.
 */

import type { StoredObject, TargetLock } from '../../base/object-store.js';
import { ForwardingStore } from './forwarding-store.js';

/** A dry run takes no lock, so it needs no write access and delays no backup. */
export const NO_LOCK: TargetLock = {
  confirm: () => Promise.resolve(),
  release: () => Promise.resolve(),
};

export class DryRunStore extends ForwardingStore {
  readonly #removed = new Set<string>();

  override put(): Promise<void> {
    return Promise.resolve();
  }

  override putFrom(): Promise<void> {
    return Promise.resolve();
  }

  override discardUnfinished(): Promise<void> {
    return Promise.resolve();
  }

  override remove(name: string): Promise<void> {
    this.#removed.add(name);
    return Promise.resolve();
  }

  override async list(folder: string, signal?: AbortSignal): Promise<StoredObject[]> {
    return this.#remaining(await super.list(folder, signal));
  }

  override async listDirect(folder: string, signal?: AbortSignal): Promise<StoredObject[]> {
    return this.#remaining(await super.listDirect(folder, signal));
  }

  #remaining(objects: readonly StoredObject[]): StoredObject[] {
    return objects.filter(({ name }) => !this.#removed.has(name));
  }
}
