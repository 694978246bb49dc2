/**
 * Size samples say where in the key space the bytes of a table or memtable lie. Each sample is the key of an entry, and
 * stands for that entry and the following ones of its size class. Sizes are those before compression, and include the
 * values in the value log.
 *
 * Each size class is sampled by itself, so that large values never count for a neighbouring range of small rows. Within
 * a class, an entry becomes a sample if it contains a multiple of the class's step. The samples of a range therefore
 * miss its bytes by less than one step for each class and column family.
 *
 *   encoded = (varint shared | varint unshared | key[unshared] | varint (bytes * 2 + isSeparated))*, in key order, as
 *   base64
 */

import { asBuffer } from '../../base/bytes/bytes.js';
import { putVarint, VarintReader } from '../../base/bytes/codec.js';
import { KIB, MIB } from '../../base/limits.js';
import { KIND_VALUE_POINTER } from '../entry.js';
import type { EntryCursor } from '../iterators/entry-cursor.js';
import { FAMILY_SYSTEM } from '../key.js';
import { pointerRawLength } from '../value-pointer.js';
import { VALUE_RECORD_HEADER_BYTES } from '../vlog/format.js';

export interface SizeSample {
  readonly family: number;
  /** The encoded key without its family byte, or a prefix of that, as `keyText` returns it. */
  readonly key: string;
  readonly bytes: number;
  /** True if the values of these rows are in the value log. */
  readonly isSeparated: boolean;
}

/** The smallest step in a table. A table with fewer bytes has no samples. */
export const TABLE_STEP_MIN = 4 * KIB;
/** The step of a class in a table doubles whenever the class has more samples than this. */
export const TABLE_SAMPLES_MAX = 128;
/**
 * From this step on, a class may have FINE_SAMPLES_MAX samples, because a small table can point to the values of many
 * regions.
 */
const FINE_STEP = MIB;
const FINE_SAMPLES_MAX = 16_384;
/** The sizes from which an inline row and a separated row belong to the larger of their two classes. */
const LARGE_INLINE_BYTES = 256;
const LARGE_SEPARATED_BYTES = 64 * KIB;
/** A longer key is stored only as far as it takes to distinguish it from the neighbouring samples. */
const KEY_BYTES_KEPT = 128;
/**
 * Beyond KEY_BYTES_KEPT, a sample stores at most one byte of its key for this many that it stands for, so that tables
 * hardly grow.
 */
const BYTES_PER_KEY_BYTE = 64;
/** The most bytes that the three varints of a sample take. */
const VARINTS_BYTES_MAX = 24;

/**
 * Returns bytes as a string with one character for each. Such strings sort like the bytes, and take far less memory
 * than arrays.
 */
export function keyText(bytes: Uint8Array, start: number, end: number): string {
  return asBuffer(bytes).toString('latin1', start, end);
}

/** Returns the size of an entry's encoded key and of its uncompressed value, wherever that value is stored. */
export function rowBytesOf(
  keyLength: number,
  kind: number,
  valueBytes: Uint8Array,
  valueStart: number,
  valueLength: number,
): number {
  if (kind !== KIND_VALUE_POINTER) return keyLength + valueLength;
  const recordBytes = pointerRawLength(valueBytes, valueStart, valueLength);
  return Math.max(keyLength, recordBytes - VALUE_RECORD_HEADER_BYTES);
}

interface Mark {
  readonly family: number;
  readonly key: string;
  /** The bytes of the class that precede the entry. */
  readonly offset: number;
}

class SizeClass {
  total = 0;
  readonly #samplesMax: number;
  #step: number;
  /** The lowest multiple of the step that no entry contains yet. */
  #next = 0;
  #family = -1;
  #marks: Mark[] = [];

  constructor(step: number, samplesMax: number) {
    this.#samplesMax = samplesMax;
    this.#step = step;
  }

  add(keyBytes: Uint8Array, keyStart: number, keyLength: number, bytes: number): void {
    this.total += bytes;
    // The first entry of a family is always a sample, because its key is unrelated to the last key of the previous
    // family.
    if (this.total > this.#next || keyBytes[keyStart] !== this.#family) {
      this.#mark(keyBytes, keyStart, keyLength, bytes);
    }
  }

  samples(isSeparated: boolean): SizeSample[] {
    return this.#marks.map(({ family, key, offset }, i) => {
      return { family, key, bytes: this.#endOf(i) - offset, isSeparated };
    });
  }

  #mark(keyBytes: Uint8Array, keyStart: number, keyLength: number, bytes: number): void {
    this.#family = keyBytes[keyStart] as number;
    const key = keyText(keyBytes, keyStart + 1, keyStart + keyLength);
    this.#marks.push({ family: this.#family, key, offset: this.total - bytes });
    while (this.#marks.length > (this.#step < FINE_STEP ? this.#samplesMax : FINE_SAMPLES_MAX)) {
      this.#step *= 2;
      this.#marks = this.#marks.filter(
        ({ family, offset }, i, all) => this.#multipleFrom(offset) < this.#endOf(i) || family !== all[i - 1]?.family,
      );
    }
    this.#next = this.#multipleFrom(this.total);
  }

  #multipleFrom(offset: number): number {
    return Math.ceil(offset / this.#step) * this.#step;
  }

  #endOf(index: number): number {
    return this.#marks[index + 1]?.offset ?? this.total;
  }
}

/**
 * Takes samples of entries that arrive in key order. It allocates only for a sample. The engine's own families do not
 * count.
 */
export class SizeSampler {
  /** Small and large inline rows, and then small and large separated rows. */
  readonly #classes: readonly SizeClass[];

  /** The defaults are those of a table. */
  constructor(stepMin: number = TABLE_STEP_MIN, samplesMax: number = TABLE_SAMPLES_MAX) {
    this.#classes = Array.from({ length: 4 }, () => new SizeClass(stepMin, samplesMax));
  }

  /** The bytes of all entries so far. */
  get bytes(): number {
    return this.#classes.reduce((sum, { total }) => sum + total, 0);
  }

  /** `rowBytes` comes from `rowBytesOf`. `weight` is greater than that if the entry also stands for others. */
  add(keyBytes: Uint8Array, keyStart: number, keyLength: number, kind: number, rowBytes: number, weight: number): void {
    if ((keyBytes[keyStart] as number) >= FAMILY_SYSTEM) return;
    let index = rowBytes < LARGE_INLINE_BYTES ? 0 : 1;
    if (kind === KIND_VALUE_POINTER) index = rowBytes < LARGE_SEPARATED_BYTES ? 2 : 3;
    (this.#classes[index] as SizeClass).add(keyBytes, keyStart, keyLength, weight);
  }

  /** Adds the current entry of a cursor. */
  addCurrent(cursor: EntryCursor): void {
    const { keyBytes, keyStart, keyLength, kind, valueBytes, valueStart, valueLength } = cursor;
    const bytes = rowBytesOf(keyLength, kind, valueBytes, valueStart, valueLength);
    this.add(keyBytes, keyStart, keyLength, kind, bytes, bytes);
  }

  /** Returns the samples, sorted by family and key. */
  finish(): SizeSample[] {
    return this.#classes
      .flatMap((sizeClass, index) => sizeClass.samples(index >= 2))
      .sort((a, b) => a.family - b.family || compareSampleKeys(a, b));
  }
}

/** The bytes of the rows whose values are inline, and of the others. */
export interface SampleTotals {
  inline: number;
  separated: number;
}

export function totalsOf(samples: readonly SizeSample[]): SampleTotals {
  const totals = { inline: 0, separated: 0 };
  for (const { bytes, isSeparated } of samples) totals[isSeparated ? 'separated' : 'inline'] += bytes;
  return totals;
}

/** Orders samples by their user keys, whatever their families are. */
export function compareSampleKeys(a: SizeSample, b: SizeSample): number {
  return a.key < b.key ? -1 : Number(a.key > b.key);
}

/** Encodes the result of `SizeSampler.finish`. */
export function encodeSizeSamples(samples: readonly SizeSample[]): string {
  const keys = samples.map(({ family, key }) => String.fromCharCode(family) + key);
  const out = Buffer.alloc(keys.reduce((sum, key) => sum + key.length + VARINTS_BYTES_MAX, 0));
  let [at, last] = [0, ''];
  samples.forEach(({ bytes, isSeparated }, i) => {
    const key = keys[i] as string;
    const neighbours = [keys[i - 1] ?? '', keys[i + 1] ?? ''];
    const needed = 1 + Math.max(...neighbours.map((other) => sharedLength(other, key)));
    const shared = sharedLength(last, key);
    const affordable = shared + Math.ceil(bytes / BYTES_PER_KEY_BYTE);
    last = key.slice(0, Math.max(KEY_BYTES_KEPT, Math.min(needed, affordable)));
    const unshared = last.slice(shared);
    at = putVarint(out, putVarint(out, at, shared), unshared.length);
    at += out.write(unshared, at, 'latin1');
    at = putVarint(out, at, 2 * bytes + Number(isSeparated));
  });
  return out.toString('base64', 0, at);
}

/** Returns undefined if the text is malformed. Samples only serve estimates, so that does not make a table corrupt. */
export function decodeSizeSamples(text: string): SizeSample[] | undefined {
  const payload = Buffer.from(text, 'base64');
  const reader = new VarintReader(payload, 0, payload.length);
  const samples: SizeSample[] = [];
  const key = new Uint8Array(payload.length);
  let length = 0;
  while (reader.at < payload.length) {
    const [shared, unshared] = [reader.read(), reader.read()];
    if (shared > length || shared + unshared === 0) return undefined;
    if (unshared > payload.length - reader.at) return undefined;
    key.set(payload.subarray(reader.at, reader.at + unshared), shared);
    length = shared + unshared;
    reader.at += unshared;
    const tagged = reader.read();
    if (!reader.ok) return undefined;
    samples.push({
      family: key[0] as number,
      key: keyText(key, 1, length),
      bytes: Math.floor(tagged / 2),
      isSeparated: tagged % 2 === 1,
    });
  }
  return samples;
}

function sharedLength(a: string, b: string): number {
  let length = 0;
  while (length < a.length && a[length] === b[length]) length++;
  return length;
}
