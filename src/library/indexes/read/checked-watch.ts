/**
 * A watch of stored rows that delivers only rows of the version of its handle.
 *
 * A version never falls. If the definition still has the handle's version after a change has arrived, that change
 * therefore precedes the next upgrade. The other end needs no read: a handle exists only once its upgrade has finished,
 * so a watch can reach older rows only through a token. From version 2 on, the tokens carry a mark of the collection
 * and its version, and the watch refuses all others.
 */

import { crc32Of } from '../../../base/bytes/crc32.js';
import { hasCode, NokvError } from '../../../base/errors.js';
import type { Change, Watch } from '../../../base/rows/change.js';
import { Backoff } from '../../../base/time/backoff.js';
import { Poller } from '../../../base/time/poll.js';
import type { CollectionKeys } from '../collection-keys.js';
import { mustFitRows } from './definition-check.js';

/** An embedded watch has a `position`, and a watch of a cluster counts its `responses`. */
type StoredWatch = Watch & { readonly position?: string | undefined; readonly responses?: number };
type Step = IteratorResult<Change, undefined>;

const DONE = { done: true, value: undefined } as const;
const MARK = /^v\d+\.[0-9a-z]+\./;
const RETRY_MS_MIN = 10;
const RETRY_MS_MAX = 1000;

export class CheckedWatch implements Watch {
  readonly #keys: CollectionKeys;
  readonly #watch: StoredWatch;
  readonly #signal: AbortSignal | undefined;
  /** What the tokens begin with. It is empty for version 1. */
  readonly #mark: string;
  /** The latest token that the consumer may have seen, without the mark. */
  #lastToken: string | undefined;
  /** True while a change has arrived but has not been delivered, so that the token of the stored watch is too new. */
  #isHolding = false;
  /** The number of the last response after which the definition has been read. */
  #checkedResponses: number | undefined;
  /** The definition that has been read after the latest change arrived. */
  #definition: Uint8Array | undefined;
  #isEnded = false;
  #refusal: NokvError | undefined;
  /** The latest call of `next` that has not settled. Later calls wait for it, which keeps the changes in order. */
  #pending: Promise<Step> | undefined;

  /** `options` have stored bounds, and `open` starts a watch of stored rows. @throws the errors of `open` */
  constructor(keys: CollectionKeys, options: object, open: (options: object) => Watch) {
    const { version } = keys.form;
    const { after, signal } = (options as { after?: unknown; signal?: AbortSignal } | null) ?? {};
    const given = typeof after === 'string' ? (MARK.exec(after)?.[0] ?? '') : undefined;
    this.#keys = keys;
    this.#signal = signal;
    this.#mark = version === undefined ? '' : `v${version}.${crc32Of(keys.plainPrefix).toString(36)}.`;
    this.#watch = open(given ? { ...options, after: (after as string).slice(given.length) } : options);
    if (given === undefined || given === this.#mark || version === undefined) {
      this.#lastToken = 'position' in this.#watch ? this.#watch.position : this.#watch.token;
      return;
    }
    this.#refusal = olderToken(keys, version);
    this.#isHolding = true;
    void this.#watch.return();
  }

  get token(): string | undefined {
    if (!this.#isHolding) this.#lastToken = this.#watch.token;
    return this.#marked(this.#lastToken);
  }

  /** See `DecodedWatch`, which reads it at the start. */
  get position(): string | undefined {
    return this.#marked(this.#lastToken);
  }

  #marked(token: string | undefined): string | undefined {
    return token && this.#mark + token;
  }

  next(): Promise<Step> {
    const take = (): Promise<Step> => this.#take();
    const step = (this.#pending?.then(take, take) ?? take()).finally(() => {
      if (this.#pending === step) this.#pending = undefined;
    });
    return (this.#pending = step);
  }

  async #take(): Promise<Step> {
    if (this.#isEnded) return DONE;
    if (this.#refusal !== undefined) {
      this.#isEnded = true;
      throw this.#refusal;
    }
    const step = await this.#watch.next();
    if (step.done === true) return step;
    const { responses } = this.#watch;
    this.#isHolding = true;
    try {
      const { host, definitionKey } = this.#keys;
      if (host.isEmbedded) this.#definition = host.store.get(definitionKey) as Uint8Array | undefined;
      else if (responses !== this.#checkedResponses && !(await this.#readPatiently())) return DONE;
      mustFitRows(this.#keys, this.#definition, step.value.type === 'put');
    } catch (error) {
      await this.return();
      throw error;
    }
    this.#checkedResponses = responses;
    this.#isHolding = false;
    const { token } = step.value;
    this.#lastToken = token;
    return this.#mark === '' ? step : { done: false, value: { ...step.value, token: this.#mark + token } };
  }

  /** A watch outlasts failovers, so this read must too. Resolves to false if the watch has ended meanwhile. */
  async #readPatiently(): Promise<boolean> {
    const { env, open, store } = this.#keys.host;
    const backoff = new Backoff(RETRY_MS_MIN, RETRY_MS_MAX, env.random);
    const poller = new Poller(env.clock, { delayMs: () => backoff.nextMs() });
    for (; !this.#isEnded; await poller.sleep()) {
      this.#signal?.throwIfAborted();
      try {
        this.#definition = await store.get(this.#keys.definitionKey);
        return !this.#isEnded;
      } catch (error) {
        if (open.isClosed) return false;
        if (!(error instanceof NokvError && (error.retryable || hasCode(error, 'NOKV_TIMEOUT')))) throw error;
      }
    }
    return false;
  }

  async return(): Promise<Step> {
    this.#isEnded = true;
    await this.#watch.return();
    return DONE;
  }

  [Symbol.asyncIterator](): this {
    // An embedded watch notes that a loop consumes it.
    this.#watch[Symbol.asyncIterator]();
    return this;
  }
}

function olderToken({ name: collection }: CollectionKeys, version: number): NokvError {
  const reason = `the token is not from a watch of its version ${version}`;
  return new NokvError('NOKV_HISTORY_GONE', `Cannot watch collection "${collection}": ${reason}`, {
    details: { collection, version },
    hint: 'The upgrade has changed every row. Read the rows again, and watch without a token',
  });
}
