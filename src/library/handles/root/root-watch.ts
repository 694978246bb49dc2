/**
 * A watch of the root, which drops the changes of collections and locks. If the last change of a batch is dropped, the
 * root's last change must carry `isWhole` instead. The watch therefore reads ahead within a batch, by one change.
 */

import type { Awaitable } from '../../../base/awaitable.js';
import { compareArrays } from '../../../base/bytes/bytes.js';
import { prefixEnd } from '../../../base/key-range.js';
import type { Change, DeleteRangeChange, Watch } from '../../../base/rows/change.js';
import { COLLECTIONS_MARK, INNER, OWN } from '../../../base/rows/collection-key.js';
import { collectionSpanOf } from '../../../base/rows/foreign-keys.js';
import type { ByteReads } from '../backend.js';
import { RootKeys } from './root-keys.js';

type ByteWatch = Watch & {
  /** Like `token`, but it never blocks. Only the watch of an embedded database has it. */
  readonly position?: string | undefined;
  /** The number of responses that a cluster watch has received. */
  readonly responses?: number;
};

export class RootWatch implements Watch {
  readonly #watch: ByteWatch;
  readonly #rows: ByteReads;
  readonly #family: number;
  readonly #signal: AbortSignal | undefined;
  readonly #loop: AsyncGenerator<Change, undefined, undefined>;
  /** The lookups for the changes of one response. */
  #lookups: { readonly responses: number | undefined; readonly keys: RootKeys } | undefined = undefined;
  /** True while a change that has been read is neither delivered nor dropped. `#token` is the position then. */
  #isAhead = false;
  #token: string | undefined = undefined;
  #isReturned = false;

  constructor(watch: ByteWatch, rows: ByteReads, family: number, signal: AbortSignal | undefined) {
    this.#watch = watch;
    this.#rows = rows;
    this.#family = family;
    this.#signal = signal;
    this.#loop = this.#run();
  }

  get token(): string | undefined {
    return this.#isAhead ? this.#token : this.#watch.token;
  }

  /** Like `token`, but it never blocks. @internal */
  get position(): string | undefined {
    if (this.#isAhead) return this.#token;
    return 'position' in this.#watch ? this.#watch.position : this.#watch.token;
  }

  next(): Promise<IteratorResult<Change, undefined>> {
    return this.#loop.next();
  }

  async return(): Promise<IteratorResult<Change, undefined>> {
    this.#isReturned = true;
    await this.#watch.return();
    return this.#loop.return(undefined);
  }

  [Symbol.asyncIterator](): this {
    // An embedded watch notes that a loop consumes it.
    this.#watch[Symbol.asyncIterator]();
    return this;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.return();
  }

  /** If the watch ends while a change is held, the token stays before that change. */
  async *#run(): AsyncGenerator<Change, undefined, undefined> {
    try {
      for (let held: Change | undefined; ;) {
        if (held === undefined) this.#token = this.position ?? this.#token;
        const { done, value: change } = await this.#watch.next();
        if (done === true) return undefined;
        this.#isAhead = true;
        const found = this.#isOwn(change);
        const isOwn = found instanceof Promise ? await found : found;
        if (isOwn && held !== undefined) {
          if (this.#isOver()) return undefined;
          this.#token = held.token;
          yield held;
        }
        if (isOwn) held = change;
        if (held !== undefined && !change.isWhole) continue;
        if (held !== undefined && this.#isOver()) return undefined;
        this.#isAhead = false;
        const last = held;
        held = undefined;
        if (last !== undefined) yield last === change ? last : { ...last, token: change.token, isWhole: true };
      }
    } finally {
      await this.#watch.return();
    }
  }

  /** @throws the reason of the signal */
  #isOver(): boolean {
    this.#signal?.throwIfAborted();
    return this.#isReturned;
  }

  #isOwn(change: Change): Awaitable<boolean> {
    if (change.type === 'deleteRange') return !isInOneCollection(change);
    const { responses } = this.#watch;
    if (responses === undefined || responses !== this.#lookups?.responses) {
      this.#lookups = { responses, keys: new RootKeys(this.#rows, this.#family) };
    }
    const span = this.#lookups.keys.spanFrom(change.key, false);
    return span instanceof Promise ? span.then((found) => found === undefined) : span === undefined;
  }
}

/** True if a range lies within one collection and those that are nested in it. */
function isInOneCollection({ start, end }: DeleteRangeChange): boolean {
  const nameEnd = start.findIndex((byte, i) => i >= COLLECTIONS_MARK.length && byte >= INNER);
  if (nameEnd === -1 || end === undefined) return false;
  const prefix = Uint8Array.of(...start.subarray(0, nameEnd), OWN);
  return collectionSpanOf(prefix) !== undefined && compareArrays(end, prefixEnd(prefix) as Uint8Array) <= 0;
}
