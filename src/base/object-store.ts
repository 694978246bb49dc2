/**
 * The storage of a backup target, which is a directory or a prefix in an S3 bucket. The interface offers only what both can do: there
 * is no rename, append or hard link. Object names are relative to the target, and use `/` as the separator.
 *
 * Every method rejects with a NokvError that names the target, or with the reason of `signal`.
 */

export interface StoredObject {
  readonly name: string;
  readonly bytes: number;
}

/** An exclusive lock on a part of a target. */
export interface TargetLock {
  /** Call this before a step that commits or deletes something. @throws (rejects) LockedError if the lock has been lost */
  confirm(): Promise<void>;
  /** Idempotent. Never rejects. */
  release(): Promise<void>;
}

export interface ObjectStore {
  /** The target as messages show it. It contains no credentials. */
  readonly location: string;
  /** Stores an object atomically and durably, and replaces any object of that name. */
  put(name: string, bytes: Uint8Array, signal?: AbortSignal): Promise<void>;
  /** Returns the content of an object, or undefined if it does not exist. */
  get(name: string, signal?: AbortSignal): Promise<Uint8Array | undefined>;
  /** Returns all objects in a folder and its subfolders, sorted by name. `folder` is empty or ends with `/`. */
  list(folder: string, signal?: AbortSignal): Promise<StoredObject[]>;
  /** Like `list`, but returns only the objects that lie directly in the folder. */
  listDirect(folder: string, signal?: AbortSignal): Promise<StoredObject[]>;
  /** Deletes an object if it exists. */
  remove(name: string, signal?: AbortSignal): Promise<void>;
  /** Locks a folder. The lock of a process that has died is taken over. @throws (rejects) LockedError */
  lock(folder: string, signal?: AbortSignal): Promise<TargetLock>;
  /** Releases connections. Idempotent. */
  close(): void;
}
