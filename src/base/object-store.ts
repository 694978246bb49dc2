/**
 * The storage of a backup target, which is a directory or a prefix in an S3 bucket. The interface offers only what both
 * can do: there is no rename, append or hard link. Object names are relative to the target, and use `/` as the
 * separator.
 *
 * Every method rejects with a NokvError that names the target, or with the reason of `signal`.
 */

import type { SecretKey } from './encryption-keys/key-types.js';

export interface StoredObject {
  readonly name: string;
  readonly bytes: number;
}

/** The content of an object that may be too large for memory. */
export interface ObjectSource {
  readonly bytes: number;
  /** Returns exactly this range. The store reads each byte once and in order, and it stores nothing if a read fails. */
  read(start: number, length: number): Promise<Uint8Array>;
}

/** What lies at a target. Locks and unfinished objects do not count. The last four complete the message "it is ...". */
export type TargetContent =
  | 'absent'
  | 'empty'
  | 'a file'
  | 'a database'
  | 'a directory with other files'
  | 'a prefix with other objects';

/**
 * The credentials that the provider function of an S3 target returns. They have the same fields as those of the AWS
 * SDK.
 */
export interface S3Credentials {
  /** The id of the access key. */
  readonly accessKeyId: string;
  /** The secret of the access key. */
  readonly secretAccessKey: string;
  /** The token of temporary credentials. */
  readonly sessionToken?: string | undefined;
  /** When the credentials expire. Without it, they are used until the server refuses them. */
  readonly expiration?: Date | undefined;
}

/**
 * How to reach an S3 target. The standard `AWS_*` variable applies where a field is undefined. A directory needs none
 * of them.
 */
export interface S3Options {
  /** The URL of an S3-compatible server. Default: `AWS_ENDPOINT_URL_S3`, `AWS_ENDPOINT_URL`, or else Amazon S3. */
  readonly endpoint?: string | undefined;
  /** Default: `AWS_REGION`, `AWS_DEFAULT_REGION`, or else `us-east-1`. */
  readonly region?: string | undefined;
  /**
   * Where requests name the bucket: `'virtual'` in the host name, or `'path'` in the path. Default: `'path'` with an
   * `endpoint`, and otherwise `'virtual'` if the name of the bucket allows it.
   */
  readonly addressingStyle?: 'path' | 'virtual' | undefined;
  /**
   * The value of the header `x-amz-server-side-encryption` in every upload. Default: no header, so the default of the
   * bucket applies.
   */
  readonly sse?: 'AES256' | 'aws:kms' | 'aws:kms:dsse' | undefined;
  /** The id or ARN of the KMS key, if `sse` begins with `aws:kms`. Without it, Amazon S3 takes its key `aws/s3`. */
  readonly sseKmsKeyId?: string | undefined;
  /** Default: `AWS_ACCESS_KEY_ID`. */
  readonly accessKeyId?: string | undefined;
  /** Default: `AWS_SECRET_ACCESS_KEY`. */
  readonly secretAccessKey?: string | undefined;
  /** Default: `AWS_SESSION_TOKEN`. */
  readonly sessionToken?: string | undefined;
  /**
   * A credential provider, such as `fromNodeProviderChain()` of the AWS SDK. It is called again before its credentials
   * expire, and has 30 seconds to answer. It cannot be combined with `accessKeyId`, `secretAccessKey` or
   * `sessionToken`. See docs/operations/s3.md.
   */
  readonly credentials?: (() => Promise<S3Credentials> | S3Credentials) | undefined;
  /**
   * The value of `--s3-credential-process`.
   * @internal
   */
  readonly credentialProcess?: string | undefined;
}

/** An exclusive lock on a part of a target. */
export interface TargetLock {
  /**
   * Call this before a step that commits or deletes something. @throws (rejects) LockedError if the lock has been lost
   */
  confirm(): Promise<void>;
  /** Idempotent. Never rejects. */
  release(): Promise<void>;
}

/** Reads ranges of one object, like `ObjectStore.getRange`. @internal */
export type RangeReader = (start: number, length: number, signal?: AbortSignal) => Promise<Uint8Array | undefined>;

/** What the key files of an encrypted target say. @internal */
export interface TargetKeyState {
  readonly keyId: string;
  readonly dataKeyId: string;
  /**
   * False if the creation of the target may be unfinished, so that a writer must claim it before it stores anything.
   */
  readonly isReady: boolean;
  /** Key files that differ, and plain backups, by their stored names. */
  readonly faults: readonly { readonly name: string; readonly what: string }[];
}

/** The calls that only an encrypted target has (backup/sealed). `lock` is the lock of the whole target. @internal */
export interface TargetSealing {
  /**
   * Reads the key files. Returns undefined if there is no target yet.
   * @throws (rejects) NokvError NOKV_DENIED if the keys do not fit; CorruptionError, FormatError
   */
  read(signal?: AbortSignal): Promise<TargetKeyState | undefined>;
  /** @throws NokvError NOKV_DENIED if there is no key for a new target */
  checkCreation(): void;
  /** Writes the key files of a new target. The caller has found the place empty under `lock`. */
  create(lock: TargetLock, signal?: AbortSignal): Promise<void>;
  /**
   * Like `read`, and replaces a key file that is missing, damaged or foreign. Returns false if there is no target yet.
   */
  repair(lock: TargetLock, signal?: AbortSignal): Promise<boolean>;
  /** Seals the data key with another key, after proving that it is the data key of the stored objects. */
  changeKey(lock: TargetLock, key: SecretKey, signal?: AbortSignal): Promise<void>;
  /**
   * Reads the key files again if that is due, or if `isForced` is set, and puts back lost ones. A writer that runs for
   * long calls it often.
   * @throws (rejects) LockedError if both are lost and another process has the lock of the target; the errors of the
   * store
   */
  keepKeyFiles(isForced: boolean, signal?: AbortSignal): Promise<void>;
  /** Returns the name under which an object is stored. Call it after `read`. */
  storedName(name: string): string;
  /**
   * Returns a reader whose ranges all belong to one version of the object. Only a range that reaches past the end
   * proves the length.
   */
  rangesOf(name: string): RangeReader;
  /** Returns a store with the same keys around another view of the stored objects. */
  around(inner: ObjectStore): ObjectStore;
}

export interface ObjectStore {
  /** Present if the store encrypts. @internal */
  readonly sealing?: TargetSealing | undefined;
  /** The target as messages show it. It contains no credentials. */
  readonly location: string;
  /** The absolute path of a target that is a directory. */
  readonly directory: string | undefined;
  /**
   * The store may refuse a put that begins less than this long after the last put of the same name. Absent if it has no
   * such limit.
   */
  readonly rewriteIntervalMs?: number | undefined;
  /**
   * Stores an object atomically and durably, and replaces any object of that name. Two puts of one name must not
   * overlap.
   */
  put(name: string, bytes: Uint8Array, signal?: AbortSignal): Promise<void>;
  /** Like `put`, but holds only a part of the object in memory at a time. */
  putFrom(name: string, source: ObjectSource, signal?: AbortSignal): Promise<void>;
  /** Returns the content of an object, or undefined if it does not exist. */
  get(name: string, signal?: AbortSignal): Promise<Uint8Array | undefined>;
  /** Like `get`, for a range of at least one byte. The result is shorter if the object ends earlier. */
  getRange(name: string, start: number, length: number, signal?: AbortSignal): Promise<Uint8Array | undefined>;
  /** Tells what lies at the target without listing all of it. */
  content(signal?: AbortSignal): Promise<TargetContent>;
  /** Returns all objects in a folder and its subfolders, sorted by name. `folder` is empty or ends with `/`. */
  list(folder: string, signal?: AbortSignal): Promise<StoredObject[]>;
  /** Like `list`, but returns only the objects that lie directly in the folder. */
  listDirect(folder: string, signal?: AbortSignal): Promise<StoredObject[]>;
  /** Deletes an object if it exists. */
  remove(name: string, signal?: AbortSignal): Promise<void>;
  /**
   * Frees the space of interrupted puts in a folder and its subfolders. The caller holds the lock that guards the
   * folder. If other programs may write there too, `isOurs` must recognize the names that nokv gives.
   */
  discardUnfinished(folder: string, signal?: AbortSignal, isOurs?: (name: string) => boolean): Promise<void>;
  /** Locks a folder. The lock of a process that has died is taken over. @throws (rejects) LockedError */
  lock(folder: string, signal?: AbortSignal): Promise<TargetLock>;
  /** Releases connections. Idempotent. */
  close(): void;
}
