/**
 * Compares the first rows of an import with a sample of its collection, and returns warnings. This file reads and
 * decodes the rows, and row-differences.ts judges them. Rows that cannot be read or decoded are left out, so the
 * comparison never fails an import.
 */

import { MIB } from '../../base/limits.js';
import { decodeUtf8 } from '../../encoding/utf8.js';
import type { IndexInfo } from '../../indexes/types.js';
import { fieldBytes, shown } from '../lines/row-line.js';
import type { RowStore, RowWrite, StoredRow } from '../rows/row-store.js';
import { keepsTypes, type RowCodec, type ViewFlags } from './app-view.js';
import type { CollectionImportFlags } from './collection-import.js';
import { prefixOfRows } from './collections.js';
import { sampleKeys, sampleOr } from './encoding-sample.js';
import type { ImportInput } from './import-input.js';
import { openRowCodec } from './open-view.js';
import { type DecodedRow, rowDifferences, WRONG_KEYS } from './row-differences.js';
import { formatTaggedJson, parseTaggedJson } from './tagged-json.js';

const FILE_ROWS = 1000;
const STORED_ROWS = 32;
/** No further row of either side is decoded once its values have this size. */
const SAMPLE_BYTES = MIB;
/** The number of keys that one read looks up. */
const PROBE_KEYS = 128;
const WARNINGS_MAX = 20;
const CASES = {
  lower: (text: string): string => text.toLowerCase(),
  upper: (text: string): string => text.toUpperCase(),
};

/**
 * Resolves to the warnings, and to the decoded values of the sampled rows. `flags` come from `withDefinition`, and name
 * a collection. `writes` is the first batch of the import.
 */
export async function compareImport(
  store: RowStore,
  flags: CollectionImportFlags,
  { format, columns = [], fields }: Pick<ImportInput, 'format' | 'columns' | 'fields'>,
  writes: readonly RowWrite[],
): Promise<{ warnings: string[]; sample: unknown[] }> {
  const sampler = new Sampler(store, flags, await openRowCodec(flags));
  const given = writes
    .slice(0, FILE_ROWS)
    .flatMap((write) =>
      write.type === 'put' ? [{ key: fieldBytes(write.key), value: fieldBytes(write.value), expiresAt: 0 }] : [],
    );
  const file = await sampler.decode(given);
  const { indexes, lastRows } = await indexesOf(store, flags);
  const [ends, indexed, replaced] = await Promise.all([
    sampleOr([], sampler.decode(sampler.endRows())),
    sampleOr([], sampler.decode(lastRows)),
    sampleOr([], sampler.decode(sampler.rowsAt(given.map(({ key }) => key)))),
  ]);
  const stored = [...ends, ...indexed];
  const csv = format === undefined || 'keyFields' in format ? undefined : format;
  const isUpdateOnly = flags['update-only'] === true;
  const merge =
    flags.merge === true
      ? {
          hasNewRows: sampler.hasAbsentKeys && !isUpdateOnly,
          isDeep: flags.deep === true,
          isUpdateOnly,
          keyFields: fields?.keyFields,
        }
      : undefined;
  const warnings = [
    ...(stored.length === 0 || isUpdateOnly ? [] : await sampleOr([], sampler.keyCaseWarnings(file, stored))),
    ...rowDifferences({ file, stored, replaced, indexes, csv, columns, flags, merge }),
  ];
  const more = warnings.splice(WARNINGS_MAX).length;
  if (more > 0) warnings.push(`the list of differences omits ${more} more`);
  return { warnings, sample: [...stored, ...replaced].map(({ value }) => value) };
}

/** Null sorts first, so the last row of an index shows the type of its field even if most rows lack that field. */
async function indexesOf(
  store: RowStore,
  { isDefined, collection = [] }: ViewFlags,
): Promise<{ indexes: readonly IndexInfo[]; lastRows: AsyncIterable<StoredRow> | StoredRow[] }> {
  if (isDefined !== true) return { indexes: [], lastRows: [] };
  const { openCollection, queryIndex } = await import('./index-rows.js');
  const rows = await openCollection(store, collection);
  const indexes = await rows.indexes();
  async function* lastRows(): AsyncGenerator<StoredRow, void, void> {
    for (const { name } of indexes.filter(({ state }) => state === 'ready')) {
      const { pages } = await queryIndex(rows, {
        index: name,
        values: [],
        limit: 1,
        reverse: true,
      });
      for await (const page of pages) yield* page;
    }
  }
  return { indexes, lastRows: lastRows() };
}

class Sampler {
  /** True once `rowsAt` has met a key without a row. */
  hasAbsentKeys = false;
  readonly #store: RowStore;
  readonly #flags: ViewFlags;
  readonly #codec: RowCodec;

  constructor(store: RowStore, flags: ViewFlags, codec: RowCodec) {
    this.#store = store;
    this.#flags = flags;
    this.#codec = codec;
  }

  /** Yields rows from both ends of the collection. It reads one value at a time, because values may be large. */
  async *endRows(): AsyncGenerator<StoredRow, void, void> {
    const { 'column-family': columnFamily = 'default' } = this.#flags;
    const scope = { prefix: prefixOfRows(this.#flags), columnFamily };
    for (const key of await sampleKeys(this.#store, scope, STORED_ROWS)) {
      const row = await this.#store.get(key, { columnFamily });
      if (row !== undefined) yield row;
    }
  }

  /** Yields the stored rows with these keys. It begins with few keys, because values may be large. */
  async *rowsAt(keys: Uint8Array[]): AsyncGenerator<StoredRow, void, void> {
    for (let count = 1; keys.length > 0; count = Math.min(2 * count, PROBE_KEYS)) {
      const some = keys.splice(0, count);
      const values = await this.#store.notes?.valuesOf(some, this.#flags['column-family'] ?? 'default');
      for (const [i, key] of some.entries()) {
        const value = values?.[i];
        if (value === undefined) this.hasAbsentKeys = true;
        else yield { key, value, expiresAt: 0 };
      }
    }
  }

  async decode(rows: AsyncIterable<StoredRow> | Iterable<StoredRow>): Promise<DecodedRow[]> {
    const { 'key-encoding': keyEncoding, 'value-encoding': valueEncoding } = this.#flags;
    const decoded: DecodedRow[] = [];
    let bytes = 0;
    for await (const row of rows) {
      const isKeyOnly = row.value.length > SAMPLE_BYTES;
      try {
        const { key, value } = this.#codec.shownRow(row, isKeyOnly);
        decoded.push({
          key: this.#codec.isKeyJson === true ? jsonIn(key, keepsTypes(keyEncoding)) : decodeUtf8(key),
          value: isKeyOnly ? undefined : jsonIn(value, keepsTypes(valueEncoding)),
        });
      } catch {
        // A row with binary keys or other encodings has nothing to compare.
      }
      if ((bytes += row.value.length) >= SAMPLE_BYTES) break;
    }
    return decoded;
  }

  /**
   * Warns if a key of the file is stored only in another case, or if the two sides have their keys in opposite cases.
   */
  async keyCaseWarnings(file: readonly DecodedRow[], stored: readonly DecodedRow[]): Promise<string[]> {
    const pair = await this.#storedInOtherCase(file, stored);
    if (pair !== undefined) {
      const [given, found] = pair.map((key) => (typeof key === 'string' ? shown(key) : formatTaggedJson(key)));
      return [
        `the key ${given} differs only in case from the stored key ${found}, so it becomes a second row. ` +
          `Spell the keys of the file like the stored ones. ${WRONG_KEYS}`,
      ];
    }
    const [given, found] = [caseOfKeys(file), caseOfKeys(stored)];
    if (given === undefined || found === undefined || given === found) return [];
    return [
      `the keys of the file are in ${given} case, but the stored keys are in ${found} case. ` +
        `Change the keys of the file to ${found} case. ${WRONG_KEYS}`,
    ];
  }

  /**
   * Looks up each key in lower case, in upper case, and as the sample spells it. Returns the first key and spelling
   * that differ.
   */
  async #storedInOtherCase(file: readonly DecodedRow[], stored: readonly DecodedRow[]): Promise<unknown[] | undefined> {
    const foldedOf = (key: unknown): string => formatTaggedJson(inCase(key, CASES.lower));
    const sampled = new Map(stored.map(({ key }) => [foldedOf(key), key]));
    // A file that has both spellings means them to be two rows.
    const given = new Set(file.map(({ key }) => formatTaggedJson(key)));
    const pairs = file.flatMap(({ key }) =>
      [inCase(key, CASES.lower), inCase(key, CASES.upper), sampled.get(foldedOf(key)) ?? key]
        .filter((other) => !given.has(formatTaggedJson(other)))
        .map((other) => [key, other]),
    );
    // The read returns whole values, so it begins with few keys in case all of them exist.
    for (let count = 1; pairs.length > 0; count = Math.min(2 * count, PROBE_KEYS)) {
      const some = pairs.splice(0, count);
      const pair = some[await this.#firstStored(some.map(([, other]) => other))];
      // If both spellings are stored, the application tells keys apart by their case.
      if (pair !== undefined) return (await this.#firstStored([pair[0]])) < 0 ? pair : undefined;
    }
    return undefined;
  }

  /** Returns the position of the first key that has a row, or -1. */
  async #firstStored(keys: readonly unknown[]): Promise<number> {
    const codec = this.#codec;
    const stored = keys.map((key) =>
      codec.storedKey(Buffer.from(codec.isKeyJson === true ? formatTaggedJson(key) : (key as string))),
    );
    const values = await this.#store.notes?.valuesOf(stored, this.#flags['column-family'] ?? 'default');
    return values?.findIndex((value) => value !== undefined) ?? -1;
  }
}

/** Returns undefined for bytes that are not JSON, which a collection without a value encoding may have. */
function jsonIn(bytes: Uint8Array, isTagged: boolean): unknown {
  try {
    const text = decodeUtf8(bytes);
    return isTagged ? parseTaggedJson(text) : JSON.parse(text);
  } catch {
    return undefined;
  }
}

function inCase(key: unknown, convert: (text: string) => string): unknown {
  const converted = (part: unknown): unknown => (typeof part === 'string' ? convert(part) : part);
  return Array.isArray(key) ? key.map(converted) : converted(key);
}

/** Returns undefined if the keys have no letters, or letters of both cases. */
function caseOfKeys(rows: readonly DecodedRow[]): keyof typeof CASES | undefined {
  const text = rows
    .flatMap(({ key }) => key)
    .filter((part) => typeof part === 'string')
    .join(' ');
  const [isLower, isUpper] = [CASES.lower(text) === text, CASES.upper(text) === text];
  return isLower === isUpper ? undefined : isLower ? 'lower' : 'upper';
}
