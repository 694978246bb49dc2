/** The base of the stores that add a check to another store. */

import type {
  ObjectSource,
  ObjectStore,
  StoredObject,
  TargetContent,
  TargetLock,
  TargetSealing,
} from '../../base/object-store.js';
import { DirectoryStore } from './directory-store.js';

export class ForwardingStore implements ObjectStore {
  readonly inner: ObjectStore;

  constructor(inner: ObjectStore) {
    this.inner = inner;
  }

  get location(): string {
    return this.inner.location;
  }

  get directory(): string | undefined {
    return this.inner.directory;
  }

  /** @internal */
  get sealing(): TargetSealing | undefined {
    return this.inner.sealing;
  }

  get rewriteIntervalMs(): number | undefined {
    return this.inner.rewriteIntervalMs;
  }

  put(name: string, bytes: Uint8Array, signal?: AbortSignal): Promise<void> {
    return this.inner.put(name, bytes, signal);
  }

  putFrom(name: string, source: ObjectSource, signal?: AbortSignal): Promise<void> {
    return this.inner.putFrom(name, source, signal);
  }

  get(name: string, signal?: AbortSignal): Promise<Uint8Array | undefined> {
    return this.inner.get(name, signal);
  }

  getRange(name: string, start: number, length: number, signal?: AbortSignal): Promise<Uint8Array | undefined> {
    return this.inner.getRange(name, start, length, signal);
  }

  content(signal?: AbortSignal): Promise<TargetContent> {
    return this.inner.content(signal);
  }

  list(folder: string, signal?: AbortSignal): Promise<StoredObject[]> {
    return this.inner.list(folder, signal);
  }

  listDirect(folder: string, signal?: AbortSignal): Promise<StoredObject[]> {
    return this.inner.listDirect(folder, signal);
  }

  remove(name: string, signal?: AbortSignal): Promise<void> {
    return this.inner.remove(name, signal);
  }

  discardUnfinished(folder: string, signal?: AbortSignal, isOurs?: (name: string) => boolean): Promise<void> {
    return this.inner.discardUnfinished(folder, signal, isOurs);
  }

  lock(folder: string, signal?: AbortSignal): Promise<TargetLock> {
    return this.inner.lock(folder, signal);
  }

  close(): void {
    this.inner.close();
  }
}

/** Returns the DirectoryStore behind a store, or undefined if the target is not a directory. */
export function directoryBehind(store: ObjectStore): DirectoryStore | undefined {
  if (store instanceof ForwardingStore) return directoryBehind(store.inner);
  return store.directory !== undefined && store instanceof DirectoryStore ? store : undefined;
}
