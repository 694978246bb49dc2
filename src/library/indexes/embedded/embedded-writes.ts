/**
 * The writes to one defined collection of an embedded database. Each gets its place in the order of all writes at its
 * call, unless its result depends on a running `clear`. Such a write waits for that clear, and so do all later writes
 * to the collection. A mixed batch waits in the lines of all its collections.
 */

import type { Durability, WriteOptions } from '../../../base/arguments/types.js';
import { ClosedError, NokvError } from '../../../base/errors.js';
import { Fifo } from '../../../base/fifo.js';
import type { EncodedRange } from '../../../base/key-range.js';
import { spanOf } from '../../../engine/encoded-ranges.js';
import { rangeToClear } from '../../../engine/key-range.js';
import { FAMILY_DEFAULT } from '../../../engine/key.js';
import type { DbParts } from '../../../engine/parts.js';
import { checkOperations } from '../../../engine/requests.js';
import type { RunningClear } from '../../../engine/write/unqueued-writes.js';
import type { CollectionKeys } from '../collection-keys.js';
import type { ByteRange, DirectAccess } from '../host.js';
import type { CollectionWrites } from '../write/collection-writes.js';
import type { MixedBatch, Write } from '../write/writes.js';
import { CallGroupBuilder } from './call-group-builder.js';

const NOTHING = (): undefined => undefined;

interface HeldCall {
  /** The collections in whose lines the call waits. It starts when it is the first in all of them. */
  readonly queues: readonly EmbeddedWrites[];
  readonly mustWait: () => boolean;
  readonly start: () => void;
}

export class EmbeddedWrites implements CollectionWrites, RunningClear {
  readonly #parts: DbParts;
  readonly #groups: CallGroupBuilder;
  /** The range of the running clear. */
  #clearing: EncodedRange | undefined = undefined;
  readonly #held = new Fifo<HeldCall>();
  /** Resolves when the latest clear has ended, and the writes that it has held back have their places. */
  #cleared: Promise<void> = Promise.resolve();
  /** The result of `sync`, until the next clear is called. */
  #synced: Promise<void> | undefined = undefined;

  constructor(parts: DbParts) {
    this.#parts = parts;
    this.#groups = CallGroupBuilder.of(parts);
  }

  get isClearing(): boolean {
    return this.#clearing !== undefined || this.#held.first !== undefined;
  }

  write(keys: CollectionKeys, writes: readonly Write[], durability?: Durability): Promise<void> {
    if (keys.host.open.isClosed) throw new ClosedError('write');
    const { unqueued } = this.#parts;
    const call = { keys, writes };
    if (unqueued.clears.size === 0) return this.#groups.add(call, durability);
    const written = this.#inOrder(
      () => this.#dependsOnClear(keys, writes),
      async () => this.#groups.add(call, durability),
    );
    return durability === undefined ? written : unqueued.afterClears(written, { durability });
  }

  writeMixed(
    { defined, plain }: MixedBatch,
    queues: readonly EmbeddedWrites[],
    durability?: Durability,
  ): Promise<void> {
    const { unqueued, env, key } = this.#parts;
    const operations = checkOperations(plain, env.clock.nowMs());
    // This validates the keys.
    for (const operation of operations) key.encode(operation.family, operation.key);
    const add = (): Promise<void> => this.#groups.addAtomic([...defined, ...operations], durability);
    if (unqueued.clears.size === 0) return add();
    const written = this.#inOrder(
      () => defined.some(({ keys, writes }, i) => (queues[i] as EmbeddedWrites).#dependsOnClear(keys, writes)),
      async () => add(),
      [...new Set(queues)],
    );
    for (const queue of queues) {
      if (queue.#held.first === undefined) continue;
      unqueued.clears.add(queue);
      queue.#cleared = Promise.allSettled([queue.#cleared, written]).then(NOTHING);
      queue.#synced = undefined;
    }
    return durability === undefined ? written : unqueued.afterClears(written, { durability });
  }

  clear(keys: CollectionKeys, range: ByteRange, options: WriteOptions, steps: () => Promise<void>): Promise<void> {
    if (keys.host.open.isClosed) throw new ClosedError('write');
    const done = this.#inOrder(
      () => this.#clearing !== undefined,
      () => this.#clear(range, steps),
    );
    this.#cleared = done.catch(NOTHING);
    this.#synced = undefined;
    return this.#parts.unqueued.afterClears(done, options);
  }

  settled(): Promise<void> | undefined {
    return this.isClearing ? this.#cleared.then(() => this.#groups.settled()) : this.#groups.settled();
  }

  sync(): Promise<void> {
    return (this.#synced ??= this.#cleared.then(() => this.#groups.sync()).catch(failedToSync));
  }

  syncAfter(ended: Promise<void>): void {
    const { clears } = this.#parts.unqueued;
    let synced: Promise<void> | undefined;
    const held: RunningClear = {
      sync: () => (synced ??= ended.then(() => this.#groups.sync()).catch(failedToSync)),
    };
    clears.add(held);
    void ended.then(() => clears.delete(held));
  }

  /** Calls `start` after the held calls, as soon as `mustWait` returns false. Neither function may throw. */
  #inOrder(
    mustWait: () => boolean,
    start: () => Promise<void>,
    queues: readonly EmbeddedWrites[] = [this],
  ): Promise<void> {
    if (queues.every((queue) => queue.#held.first === undefined) && !mustWait()) return start();
    return new Promise((resolve) => {
      const call = { queues, mustWait, start: () => resolve(start()) };
      for (const queue of queues) queue.#held.push(call);
    });
  }

  /**
   * Starts the held calls that no longer have to wait. A mixed batch among them may also free the calls of other
   * collections.
   */
  #startHeld(): void {
    const moved: EmbeddedWrites[] = [this];
    for (let queue = moved.pop(); queue !== undefined; queue = moved.pop()) {
      if (!queue.isClearing) this.#parts.unqueued.clears.delete(queue);
      const call = queue.#held.first;
      if (call === undefined || call.queues.some((one) => one.#held.first !== call) || call.mustWait()) continue;
      for (const one of call.queues) one.#held.shift();
      call.start();
      moved.push(...call.queues);
    }
  }

  async #clear(range: ByteRange, steps: () => Promise<void>): Promise<void> {
    const { clears } = this.#parts.unqueued;
    this.#clearing = rangeToClear(range);
    clears.add(this);
    try {
      await this.#groups.settled();
      await steps();
    } finally {
      this.#clearing = undefined;
      this.#startHeld();
    }
  }

  #dependsOnClear(keys: CollectionKeys, writes: readonly Write[]): boolean {
    if (this.#clearing === undefined) return false;
    const [{ key }, spans] = [this.#parts, [this.#clearing]];
    for (const write of writes) {
      if (write.end !== undefined) return true;
      key.encode(FAMILY_DEFAULT, write.key);
      if (spanOf(spans, key.bytes, 0, key.length) !== undefined) return true;
    }
    // A row outside the range may need a unique value that the clear has yet to free.
    return writes.some(({ value }) => value !== undefined) && mayHaveUniqueIndex(keys);
  }
}

function mayHaveUniqueIndex(keys: CollectionKeys): boolean {
  try {
    const definition = (keys.host.direct as DirectAccess).read().get(keys.definitionKey);
    return keys.maintainedOf(definition).some(({ unique }) => unique);
  } catch {
    // The write reads the definition again, and then reports the error.
    return true;
  }
}

/** The error goes to a caller whose own write has taken effect, so it must not have the outcome `none`. */
function failedToSync(cause: unknown): never {
  if (!(cause instanceof NokvError)) throw cause;
  const { code, message, details } = cause;
  throw new NokvError(code, message, { details, outcome: 'unknown', cause });
}
