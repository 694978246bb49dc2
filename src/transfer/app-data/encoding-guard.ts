/**
 * Keeps a command that lacks an encoding flag from writing text into a collection of `ordered` keys or `msgpack`
 * values. One such row makes the application's scans fail. Keys and values are judged separately, and a flag or its
 * variable is always trusted.
 *
 * The guard never fails a command on its own account. If the sample cannot be read, for example because the role has a
 * grant of only some of the keys or a region is unavailable, the command goes on unchecked.
 */

import { NokvError } from '../../base/errors.js';
import { isCollectionKey } from '../../encoding/collection-prefix.js';
import { fieldBytes } from '../lines/row-line.js';
import type { ViewFlags } from './app-view.js';
import { formatPath, prefixOfPath } from './collections.js';
import {
  decodedUnlessText,
  SAMPLE_ROWS,
  type SampledEncodings,
  sampleEncodings,
  sampleOr,
  type SampleSource,
} from './encoding-sample.js';
import { isRedisView } from './open-view.js';

const NOTHING_FOUND: SampledEncodings = { hasOrderedKeys: false, hasMsgpackValues: false };
const ENCODING_OF = { key: 'ordered', value: 'msgpack' } as const;

type Part = keyof typeof ENCODING_OF;

/** A stored key or key prefix that a command is about to change, with the stored value if the command writes one. */
export interface GuardedWrite {
  readonly key: Uint8Array | string;
  readonly value?: Uint8Array | string;
}

export class EncodingGuard {
  readonly #source: SampleSource;
  readonly #flags: ViewFlags;
  readonly #prefix: Uint8Array;
  #sample: Promise<SampledEncodings> | undefined;

  /** The guard takes its sample once, when it first needs it. The collection's name must be valid. */
  constructor(source: SampleSource, flags: ViewFlags) {
    this.#source = source;
    this.#flags = flags;
    this.#prefix = prefixOfPath(flags.collection ?? []);
  }

  /**
   * Judges `writes` by the first of them. Bytes that already have the collection's encoding pass, so an export without
   * encodings can be imported again. Resolves to false if no write belongs to the collection. `verb` names the command
   * in the error.
   * @throws (rejects) NokvError NOKV_INVALID, which names the missing flags
   */
  async check(verb: string, writes: readonly GuardedWrite[]): Promise<boolean> {
    const given: Record<Part, Uint8Array[]> = { key: [], value: [] };
    for (const { key, value } of writes) {
      if (this.#prefix.length === 0 && isCollectionKey(key)) continue;
      if (value !== undefined) given.value.push(fieldBytes(value));
      if (given.key.push(fieldBytes(key).subarray(this.#prefix.length)) === SAMPLE_ROWS) break;
    }
    if (given.key.length === 0) return false;
    const missing = (await this.#missing(given.value.length > 0)).filter(
      (part) => decodedUnlessText(given[part], ENCODING_OF[part]) === undefined,
    );
    if (missing.length === 0) return true;
    const asBytes = missing.map((part) => `--${part}-encoding bytes`).join(' ');
    throw new NokvError('NOKV_INVALID', `Cannot ${verb}: ${this.#finding(missing)}`, {
      hint: `Give ${flagsText(missing)}. To use the bytes as they are, give ${asBytes}`,
      details: Object.fromEntries(missing.map((part) => [`${part}_encoding`, ENCODING_OF[part]])),
    });
  }

  /** Returns the notes for a command that has printed the keys, and with `hasValues` the values. */
  async notes(hasValues: boolean): Promise<string[]> {
    const missing = await this.#missing(hasValues);
    if (missing.length === 0) return [];
    return [`${this.#finding(missing)}; to decode them, give ${flagsText(missing)}`];
  }

  /** Returns the parts for which the sample shows an encoding and the flags name none. */
  async #missing(hasValues: boolean): Promise<Part[]> {
    const flags = this.#flags;
    const parts: Part[] = hasValues ? ['key', 'value'] : ['key'];
    const unnamed = parts.filter((part) => flags[`${part}-encoding`] === undefined);
    if (unnamed.length === 0 || isRedisView(flags)) return [];
    const { hasOrderedKeys, hasMsgpackValues } = await (this.#sample ??= this.#takeSample());
    return unnamed.filter((part) => (part === 'key' ? hasOrderedKeys : hasMsgpackValues));
  }

  #takeSample(): Promise<SampledEncodings> {
    const { 'column-family': columnFamily = 'default', 'value-encoding': named } = this.#flags;
    const hasMsgpackValues = named === undefined ? undefined : named === 'msgpack';
    const scope = { prefix: this.#prefix, columnFamily, hasMsgpackValues };
    return sampleOr(NOTHING_FOUND, sampleEncodings(this.#source, scope));
  }

  #finding(parts: readonly Part[]): string {
    const { collection = [] } = this.#flags;
    const place = collection.length === 0 ? 'the database' : `the collection ${formatPath(collection)}`;
    const found = parts.map((part) => `${ENCODING_OF[part]} ${part}s`).join(' and ');
    return `${place} seems to have ${found}`;
  }
}

function flagsText(parts: readonly Part[]): string {
  return parts.map((part) => `--${part}-encoding ${ENCODING_OF[part]}`).join(' ');
}
