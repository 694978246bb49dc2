/**
 * A backup target below a prefix of an S3 bucket. This module loads the AWS SDK, so it is imported only when such a
 * target is opened.
 *
 * While the store holds the lock of a folder, it confirms the lock before every attempt to write or delete an object
 * there. A request that is retried for a long time therefore does not outlive the lock.
 */

import { NokvError } from '../../base/errors.js';
import { MIB } from '../../base/limits.js';
import type { ObjectSource, ObjectStore, StoredObject, TargetContent, TargetLock } from '../../base/object-store.js';
import { LeaseLock, LOCK_PREFIX, type LockObjects } from './lease-lock.js';
import { type Change, S3Bucket } from './s3-bucket.js';
import { RETRY_POLICY, REWRITE_INTERVAL_MS, type RetryPolicy, S3Connection, type S3Env } from './s3-connection.js';
import type { S3Settings } from './s3-settings.js';

export interface S3Tuning extends RetryPolicy {
  /** A larger object is uploaded in parts of this size. S3 requires at least 5 MiB. */
  readonly partBytes: number;
  /** The number of objects in one page of a listing. */
  readonly pageKeys: number;
}

const TUNING: S3Tuning = { ...RETRY_POLICY, partBytes: 16 * MIB, pageKeys: 1000 };

export class S3Store implements ObjectStore {
  readonly location: string;
  readonly directory = undefined;
  readonly rewriteIntervalMs: number = REWRITE_INTERVAL_MS;
  readonly #env: S3Env;
  readonly #tuning: S3Tuning;
  readonly #connection: S3Connection;
  readonly #bucket: S3Bucket;
  /** The locks that this store holds, by folder. */
  readonly #locks = new Map<string, TargetLock>();

  /** Tests may pass `tuning`. */
  constructor(env: S3Env, settings: S3Settings, tuning: Partial<S3Tuning> = {}) {
    this.location = settings.location;
    this.#env = env;
    this.#tuning = { ...TUNING, ...tuning };
    this.#connection = new S3Connection(env, settings, this.#tuning);
    this.#bucket = new S3Bucket(this.#connection, settings);
  }

  put(name: string, bytes: Uint8Array, signal?: AbortSignal): Promise<void> {
    const read = (start: number, length: number): Promise<Uint8Array> =>
      Promise.resolve(bytes.subarray(start, start + length));
    return this.putFrom(name, { bytes: bytes.length, read }, signal);
  }

  async putFrom(name: string, source: ObjectSource, signal?: AbortSignal): Promise<void> {
    const { partBytes } = this.#tuning;
    const change = this.#changeOf(name, signal);
    if (source.bytes > partBytes) await this.#bucket.putInParts(name, source, partBytes, change);
    else await this.#bucket.put(name, await source.read(0, source.bytes), change);
  }

  get(name: string, signal?: AbortSignal): Promise<Uint8Array | undefined> {
    return this.#bucket.get(name, undefined, signal);
  }

  getRange(name: string, start: number, length: number, signal?: AbortSignal): Promise<Uint8Array | undefined> {
    return this.#bucket.get(name, { start, length }, signal);
  }

  async content(signal?: AbortSignal): Promise<TargetContent> {
    const listing = { isDirect: false, pageKeys: this.#tuning.pageKeys };
    for await (const page of this.#bucket.pages('', listing, signal)) {
      if (page.some(isOrdinary)) return 'a prefix with other objects';
    }
    return 'empty';
  }

  async list(folder: string, signal?: AbortSignal): Promise<StoredObject[]> {
    return (await this.#listAll(folder, false, signal)).filter(isOrdinary);
  }

  async listDirect(folder: string, signal?: AbortSignal): Promise<StoredObject[]> {
    return (await this.#listAll(folder, true, signal)).filter(isOrdinary);
  }

  remove(name: string, signal?: AbortSignal): Promise<void> {
    return this.#bucket.remove(name, this.#changeOf(name, signal));
  }

  /**
   * A server that lacks the calls, or credentials that do not allow them, cause only a warning, because no backup
   * depends on them.
   */
  async discardUnfinished(
    folder: string,
    signal?: AbortSignal,
    isOurs: (name: string) => boolean = () => true,
  ): Promise<void> {
    try {
      for (const upload of await this.#bucket.uploads(folder, signal)) {
        if (!isOurs(upload.name) && !this.#bucket.abandoned.has(upload.id)) continue;
        // The upload is dead only while this store holds the lock, because the next holder starts uploads of its own.
        await this.#bucket.abort(upload, this.#changeOf(upload.name, signal));
      }
    } catch (error) {
      signal?.throwIfAborted();
      const status = error instanceof NokvError ? error.details['status'] : undefined;
      if (status !== 403 && status !== 405 && status !== 501) throw error;
      const { message } = error as NokvError;
      this.#env.log.write('warn', 'unfinished uploads were not discarded', { message });
    }
  }

  async lock(folder: string, signal?: AbortSignal): Promise<TargetLock> {
    const lock = await LeaseLock.take(this.#env, this.#lockObjects(folder), signal);
    this.#locks.set(folder, lock);
    return {
      confirm: () => lock.confirm(),
      release: () => {
        if (this.#locks.get(folder) === lock) this.#locks.delete(folder);
        return lock.release();
      },
    };
  }

  close(): void {
    this.#connection.close();
    // This stops the renewals of a lock that was never released. Its lease ends by itself.
    for (const lock of this.#locks.values()) void lock.release();
  }

  /** The innermost locked folder guards an object. */
  #changeOf(name: string, signal: AbortSignal | undefined): Change {
    const [folder] = [...this.#locks.keys()].filter((one) => name.startsWith(one)).sort((a, b) => b.length - a.length);
    const lock = folder === undefined ? undefined : this.#locks.get(folder);
    return lock === undefined ? { signal } : { signal, guard: () => lock.confirm() };
  }

  async #listAll(start: string, isDirect: boolean, signal?: AbortSignal): Promise<StoredObject[]> {
    const objects: StoredObject[] = [];
    const listing = { isDirect, pageKeys: this.#tuning.pageKeys };
    for await (const page of this.#bucket.pages(start, listing, signal)) objects.push(...page);
    return objects.sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  #lockObjects(folder: string): LockObjects {
    const bucket = this.#bucket;
    return {
      location: `${this.location}/${folder}`.replace(/\/$/, ''),
      names: async (signal) => {
        const objects = await this.#listAll(folder + LOCK_PREFIX, true, signal);
        return objects.map(({ name }) => name.slice(folder.length));
      },
      read: async (name, signal) => {
        const bytes = await bucket.get(folder + name, undefined, signal);
        return bytes && Buffer.from(bytes).toString();
      },
      write: (name, text, signal) => bucket.put(folder + name, Buffer.from(text), { signal }),
      remove: (name, signal) => bucket.remove(folder + name, { signal }),
    };
  }
}

/** False for a lock object, and for the empty object with which a web console represents a folder. */
function isOrdinary({ name }: StoredObject): boolean {
  const last = name.slice(name.lastIndexOf('/') + 1);
  return last !== '' && !last.startsWith(LOCK_PREFIX);
}
