/**
 * Lets the commands use the recorded encodings of the root or of a plain collection (encoding/encoding-record.ts). That
 * costs one point read.
 */

import { ConflictError, hasCode, NokvError } from '../../base/errors.js';
import { IN_METADATA } from '../../base/rows/metadata-key.js';
import { isCollectionKey } from '../../library/encoding/collection-prefix.js';
import {
  conflictingFields,
  decodeRecord,
  encodeRecord,
  type EncodingRecord,
  isEmptyRecord,
  recordKeyOf,
} from '../../library/encoding/encoding-record.js';
import { fieldBytes } from '../json-lines/row-line.js';
import type { RowStore, RowWrite } from '../row-store/row-store.js';
import type { EncodingFlags, ViewFlags } from './app-view.js';
import { firstRows, formatPath, prefixOfPath, type ScanSource } from './collections.js';
import { type DefinitionSource, withDefinition } from './definitions.js';
import { isRedisView, openRowCodec } from './open-view.js';

const FLAG_OF = { keyEncoding: 'key-encoding', valueEncoding: 'value-encoding' } as const;

type Known = Pick<ViewFlags, 'isDefined' | 'isDefinitionDenied' | 'record' | 'rowVersion' | 'upgrading'>;

/**
 * Returns the flags with the encodings of the definition or of the record. The flag `bytes` overrides a record, because
 * it asks for the stored bytes.
 * @throws (rejects) NokvError NOKV_INVALID for a flag that contradicts the record; the errors of `withDefinition`
 */
export async function withEncodings<F extends ViewFlags>(source: DefinitionSource, given: F): Promise<F & Known> {
  const flags = await withDefinition(source, given);
  if (flags['key-encoding'] === 'bytes' && flags['value-encoding'] === 'bytes') return flags;
  const record = await readRecord(source, flags);
  if (record === undefined) return flags;
  mustMatch(record, flags);
  const { 'key-encoding': key = record.keyEncoding, 'value-encoding': value = record.valueEncoding } = flags;
  return { ...flags, 'key-encoding': key, 'value-encoding': value, record };
}

/** True if the flags name no collection and no encoding. An export or an import then copies all stored keys. */
export function namesNothing(flags: EncodingFlags): boolean {
  return (flags.collection ?? flags['key-encoding'] ?? flags['value-encoding']) === undefined;
}

/**
 * Refuses a write to a plain collection whose encodings are neither recorded nor given, because the application could
 * misread the row. In a collection without rows, the keys may default to bytes. The root needs no flags: without a
 * record, it cannot be told from a database of bytes. `flags` come from `withEncodings`, and `source` is undefined if
 * there is no database yet.
 * @throws (rejects) NokvError NOKV_INVALID
 */
export async function mustKnowEncodings(
  source: ScanSource | undefined,
  flags: ViewFlags,
  verb: string,
  writes: 'keys' | 'rows',
): Promise<void> {
  const { collection = [], 'column-family': columnFamily = 'default' } = flags;
  if (collection.length === 0 || flags.record !== undefined || !mayHaveRecord(flags, true)) return;
  const missing: string[] = writes === 'rows' && flags['value-encoding'] === undefined ? [FLAG_OF.valueEncoding] : [];
  if (flags['key-encoding'] === undefined && source !== undefined) {
    const rows = await firstRows(source, { prefix: prefixOfPath(collection), columnFamily, limit: 1 }).catch(ifDenied);
    if (rows?.length !== 0) missing.unshift(FLAG_OF.keyEncoding);
  }
  if (missing.length === 0) return;
  const reason =
    flags.isDefinitionDenied === true ? 'you may not read the encodings of' : 'no encodings are recorded for';
  throw new NokvError('NOKV_INVALID', `Cannot ${verb}: ${reason} the collection ${formatPath(collection)}`, {
    hint: `Give ${missing.map((flag) => `--${flag}`).join(' and ')}, as in the application. The encoding bytes uses the text as it is`,
    details: { collection: formatPath(collection) },
  });
}

/**
 * Records the encodings of the flags before the first row of a new collection. Only a program records those of older
 * rows, because a mistaken flag would lock that program out. `flags` come from `withEncodings`.
 * @throws (rejects) NokvError NOKV_INVALID if another writer has just recorded other encodings
 */
export async function recordIfNew(store: RowStore, flags: ViewFlags): Promise<void> {
  const { collection = [] } = flags;
  const wanted = recordOfFlags(flags);
  if (collection.length === 0 || flags.record !== undefined || !mayHaveRecord(flags) || isEmptyRecord(wanted)) return;
  const prefix = prefixOfPath(collection);
  try {
    if ((await firstRows(store, { prefix, limit: 1 })).length === 0) {
      return await store.put(recordKeyOf(prefix), encodeRecord(wanted), { ifAbsent: true, ...IN_METADATA });
    }
  } catch (error) {
    if (hasCode(error, 'NOKV_DENIED')) return;
    if (!(error instanceof ConflictError)) throw error;
  }
  mustMatch((await readRecord(store, flags)) ?? {}, flags);
}

/**
 * Returns the check for the batches of an import of stored keys. It refuses a row of the root that the recorded
 * encodings cannot decode, because such a row would make the application's scans fail.
 */
export async function storedRowCheckOf(
  source: DefinitionSource,
  flags: ViewFlags,
): Promise<((writes: readonly RowWrite[]) => void) | undefined> {
  const record = namesNothing(flags) ? await readRecord(source, flags) : undefined;
  if (record === undefined) return undefined;
  const { keyEncoding = 'bytes', valueEncoding = 'bytes' } = record;
  const codec = await openRowCodec({ 'key-encoding': keyEncoding, 'value-encoding': valueEncoding });
  return (writes) => {
    for (const write of writes) {
      const isOfRoot = write.columnFamily === undefined || write.columnFamily === flags['column-family'];
      if (write.type !== 'put' || !isOfRoot || isCollectionKey(fieldBytes(write.key))) continue;
      try {
        codec.decodedRow({ key: fieldBytes(write.key), value: fieldBytes(write.value), expiresAt: 0 });
      } catch (cause) {
        const message = `Cannot import: the database has ${keyEncoding} keys and ${valueEncoding} values, but a row of the file has not`;
        throw new NokvError('NOKV_INVALID', message, {
          hint:
            `Give --key-encoding ${keyEncoding} --value-encoding ${valueEncoding}. ` +
            'To use the bytes as they are, give --key-encoding bytes --value-encoding bytes',
          cause,
        });
      }
    }
  };
}

/** Returns undefined if there is no record, or if the role may not read it. `flags` come from `withDefinition`. */
async function readRecord(source: DefinitionSource, flags: ViewFlags): Promise<EncodingRecord | undefined> {
  if (!mayHaveRecord(flags)) return undefined;
  const prefix = prefixOfPath(flags.collection ?? []);
  const row = await source.get(recordKeyOf(prefix), IN_METADATA).catch(ifDenied);
  return row && decodeRecord(row.value, prefix);
}

function ifDenied(error: unknown): undefined {
  if (hasCode(error, 'NOKV_DENIED')) return undefined;
  throw error;
}

/**
 * The rows of locks and of Redis have no encodings. A role that may not read the definition may not read the record
 * either, and each denied read goes to the audit log.
 */
function mayHaveRecord(flags: ViewFlags, evenIfDenied = false): boolean {
  if (flags.isDefined === true || flags['column-family'] === 'lock' || isRedisView(flags)) return false;
  return evenIfDenied || flags.isDefinitionDenied !== true;
}

function recordOfFlags({ 'key-encoding': key, 'value-encoding': value }: EncodingFlags): EncodingRecord {
  return { keyEncoding: key === 'bytes' ? undefined : key, valueEncoding: value === 'bytes' ? undefined : value };
}

function mustMatch(record: EncodingRecord, flags: EncodingFlags): void {
  const [field] = conflictingFields(record, recordOfFlags(flags));
  if (field === undefined) return;
  const { collection = [] } = flags;
  const flag = FLAG_OF[field];
  const place = collection.length === 0 ? 'the database' : `the collection ${formatPath(collection)}`;
  const found = `${record[field]} ${field === 'keyEncoding' ? 'keys' : 'values'}`;
  throw new NokvError('NOKV_INVALID', `Cannot use --${flag} ${flags[flag]}: ${place} has ${found}`, {
    hint: `Omit --${flag}, and unset NOKV_${flag.toUpperCase().replace('-', '_')}. For the stored bytes, give --${flag} bytes`,
    details: { key_encoding: record.keyEncoding ?? null, value_encoding: record.valueEncoding ?? null },
  });
}
