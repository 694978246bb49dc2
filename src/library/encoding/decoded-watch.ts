/** Wraps a byte-level watch and decodes each change. The database and the cluster client share it. */

import { compareArrays } from '../../base/bytes/bytes.js';
import { containsKey } from '../../base/key-range.js';
import type { Change, DeleteRangeChange, Watch } from '../../base/rows/change.js';
import type { RowFormat } from './row-format.js';

type AnyChange = Change<unknown, unknown>;

const DONE = { done: true, value: undefined } as const;

/**
 * A change that cannot be decoded ends the watch. The token stays before that change, so that resuming does not skip
 * it.
 */
export class DecodedWatch implements Watch<AnyChange> {
  readonly #watch: Watch;
  readonly #format: RowFormat;
  /** The token of the last delivered change. */
  #lastToken: string | undefined;
  #hasFailed = false;
  /** The check of the handle against the recorded encodings, until it has passed. */
  #checked: Promise<void> | undefined;

  /** The watch of an embedded database has a `position`, because its `token` may block at the start. */
  constructor(watch: Watch & { readonly position?: string | undefined }, format: RowFormat, checked?: Promise<void>) {
    this.#watch = watch;
    this.#checked = checked;
    this.#format = format;
    this.#lastToken = 'position' in watch ? watch.position : watch.token;
  }

  get token(): string | undefined {
    return this.#hasFailed ? this.#lastToken : this.#watch.token;
  }

  async next(): Promise<IteratorResult<AnyChange, undefined>> {
    if (this.#checked !== undefined) await this.#awaitCheck();
    const step = await this.#watch.next();
    if (step.done === true || this.#hasFailed) return DONE;
    try {
      const value = this.#decode(step.value);
      this.#lastToken = value.token;
      return { done: false, value };
    } catch (error) {
      this.#hasFailed = true;
      await this.#watch.return();
      throw error;
    }
  }

  async #awaitCheck(): Promise<void> {
    try {
      await this.#checked;
    } catch (error) {
      this.#hasFailed = true;
      await this.#watch.return();
      throw error;
    } finally {
      this.#checked = undefined;
    }
  }

  async return(): Promise<IteratorResult<AnyChange, undefined>> {
    await this.#watch.return();
    return DONE;
  }

  [Symbol.asyncIterator](): this {
    // An embedded watch notes that a loop consumes it.
    this.#watch[Symbol.asyncIterator]();
    return this;
  }

  #decode(change: Change): AnyChange {
    if (change.type === 'deleteRange') return decodeRange(change, this.#format);
    const key = this.#format.keyFrom(change.key);
    if (change.type === 'del') return { ...change, key };
    return { ...change, key, value: this.#format.valueFrom(change.value, key) };
  }
}

/** A bound outside of the collection becomes an open end. */
function decodeRange(change: DeleteRangeChange, format: RowFormat): AnyChange {
  const { start, end } = change;
  const { prefix } = format;
  const ownPart = (bound: Uint8Array): Uint8Array | undefined =>
    compareArrays(bound.subarray(0, prefix.length), prefix) === 0 ? bound.slice(prefix.length) : undefined;
  const includes = (key: unknown): boolean => containsKey({ start, end }, Buffer.from(format.keyOf(key)));
  const own = {
    ...change,
    start: ownPart(start) ?? new Uint8Array(0),
    end: end && ownPart(end),
    includes,
  };
  // The function is not enumerable, so that `postMessage` can clone the change.
  return Object.defineProperty(own, 'includes', { enumerable: false });
}
