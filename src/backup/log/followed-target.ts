/**
 * The target of a running follower. A path or a URL can come to lead to another place: a disk is unmounted or swapped,
 * or a bucket is emptied. Each change therefore first proves that the target still has the follower's chain, whose id
 * is random. Without that proof, the follower would start a new target on the bare mount point, and report no lag.
 *
 * The full backups of the follower must use the same instance.
 */

import { NokvError } from '../../base/errors.js';
import type { ObjectSource, ObjectStore, TargetLock } from '../../base/object-store.js';
import { directoryBehind, ForwardingStore } from '../target/forwarding-store.js';
import { exists } from '../target/read-object.js';
import { BASE_NAME, CHAIN_NAME, chainFolder, chainName } from './layout.js';

export class FollowedTarget extends ForwardingStore {
  /** The chain that the follower has begun or resumed last. Until there is one, every target is accepted. */
  chain: string | undefined;

  static of(store: ObjectStore): FollowedTarget {
    return store instanceof FollowedTarget ? store : new FollowedTarget(store);
  }

  /**
   * The values that `location` may have at a later start. While the disk of a directory hangs, its symbolic links
   * cannot be resolved.
   */
  get locations(): string[] {
    return [...new Set([this.location, directoryBehind(this)?.disk.path ?? this.location])];
  }

  /** @throws (rejects) NokvError NOKV_NOT_FOUND if this is not the target that the follower has been writing */
  async mustBeSame(signal: AbortSignal | undefined): Promise<void> {
    const { chain, inner } = this;
    if (chain === undefined || (await exists(inner, chainName(chain), signal))) return;
    // If only that object is lost, the mark of the base is proof too. The head is not, because a put may just have
    // reached the wrong place.
    const marks = await inner.listDirect(chainFolder(chain), signal);
    if (marks.some(({ name }) => BASE_NAME.test(name))) return;
    // A prune may remove a chain as soon as the next one has begun.
    if (chain !== this.chain) return this.mustBeSame(signal);
    throw new NokvError(
      'NOKV_NOT_FOUND',
      `Cannot continue the change log in ${this.location}: the log is no longer there, so this may be another disk or bucket`,
      {
        hint: 'Mount the disk again, and a running follower continues. To start a new log in this place, restart the follower',
        retryable: true,
        details: { directory: this.location },
      },
    );
  }

  override async put(name: string, bytes: Uint8Array, signal?: AbortSignal): Promise<void> {
    await this.mustBeSame(signal);
    await super.put(name, bytes, signal);
    this.chain = CHAIN_NAME.exec(name)?.[1] ?? this.chain;
  }

  override async putFrom(name: string, source: ObjectSource, signal?: AbortSignal): Promise<void> {
    await this.mustBeSame(signal);
    await super.putFrom(name, source, signal);
  }

  /**
   * An object counts as missing only in the right target. The follower would otherwise give up its chain or its base.
   */
  override async get(name: string, signal?: AbortSignal): Promise<Uint8Array | undefined> {
    const bytes = await super.get(name, signal);
    if (bytes === undefined) await this.mustBeSame(signal);
    return bytes;
  }

  override async remove(name: string, signal?: AbortSignal): Promise<void> {
    await this.mustBeSame(signal);
    await super.remove(name, signal);
  }

  override async lock(folder: string, signal?: AbortSignal): Promise<TargetLock> {
    await this.mustBeSame(signal);
    return super.lock(folder, signal);
  }
}
