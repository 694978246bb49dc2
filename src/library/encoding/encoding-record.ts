/**
 * The record of the encodings of a key space, which is the root or a plain collection. It is the metadata row
 * `encodings`, and its value is JSON (docs/internals/formats/collections.md):
 *
 *   {"keyEncoding":"ordered","valueEncoding":"msgpack"}
 *
 * A field is absent if that part of the rows has only been written as bytes or with a custom encoding.
 */

import { NokvError } from '../../base/errors.js';
import { splitCollectionKey } from '../../base/rows/collection-key.js';
import { metadataKeyOf } from '../../base/rows/metadata-key.js';
import type { EncodingName } from './encoding.js';

export interface EncodingRecord {
  readonly keyEncoding?: EncodingName | undefined;
  readonly valueEncoding?: EncodingName | undefined;
}

/** A check of a format against the record that has not ended yet. */
export interface RunningCheck {
  /** Rejects if the call that waits for the check must fail. A rejection needs no handler. */
  readonly done: Promise<void>;
  /**
   * The record that the check is trying to store, if it knew that record before its first wait. The check of another
   * handle may extend the value, so a write must read it when the write is sent.
   */
  readonly proposal: { readonly key: Uint8Array; readonly value: Uint8Array } | undefined;
}

/** Checks the format of a handle against the record (library/handles/encoding-guards.ts). */
export interface FormatGuard {
  /** True if the handle may read and delete rows without a check. */
  readonly isReadable: boolean;
  /** True if the handle may also store rows without a check. */
  readonly isWritable: boolean;
  /** The guard of `add`, `min` and `max` on byte values in the same key space. Its check never stores a record. */
  readonly counters: FormatGuard;
  /**
   * Checks the format, and with `isStoring` also records it. Returns undefined if the call may go on at once.
   * @throws NokvError NOKV_ENCODING if the record names other encodings; the errors of a read
   */
  check(isStoring: boolean): RunningCheck | undefined;
}

/** The guard of the formats that need no check, such as that of a single call. */
export const UNGUARDED: FormatGuard = {
  isReadable: true,
  isWritable: true,
  get counters() {
    return UNGUARDED;
  },
  check: () => undefined,
};

export const RECORD_FIELDS = ['keyEncoding', 'valueEncoding'] as const;

/** Returns the stored key of the record. `prefix` is that of the key space. */
export const recordKeyOf = (prefix: Uint8Array): Uint8Array => metadataKeyOf(prefix, 'encodings');

export const isEmptyRecord = (record: EncodingRecord): boolean => RECORD_FIELDS.every((field) => !record[field]);

/** Equal records have equal bytes, which conditional writes rely on. */
export function encodeRecord({ keyEncoding, valueEncoding }: EncodingRecord): Uint8Array {
  return Buffer.from(JSON.stringify({ keyEncoding, valueEncoding }));
}

/** Returns an empty record for an absent row. @throws NokvError NOKV_ENCODING if the row is malformed */
export function decodeRecord(stored: Uint8Array | undefined, prefix: Uint8Array): EncodingRecord {
  if (stored === undefined) return {};
  try {
    const { keyEncoding, valueEncoding } = JSON.parse(Buffer.from(stored).toString()) as EncodingRecord;
    return { keyEncoding, valueEncoding };
  } catch (cause) {
    throw new NokvError(
      'NOKV_ENCODING',
      `Cannot use ${keySpaceName(prefix)}: the record of its encodings is malformed`,
      {
        hint: 'Call recordEncodings on a handle that has the encodings of the rows',
        cause,
      },
    );
  }
}

/** Returns the fields in which `wanted` contradicts the record. */
export function conflictingFields(record: EncodingRecord, wanted: EncodingRecord): (keyof EncodingRecord)[] {
  return RECORD_FIELDS.filter((field) => record[field] && wanted[field] && record[field] !== wanted[field]);
}

/** @throws NokvError NOKV_ENCODING if a handle with the encodings `wanted` would misread the rows */
export function mustMatchRecord(record: EncodingRecord, wanted: EncodingRecord, prefix: Uint8Array): void {
  const fields = conflictingFields(record, wanted);
  if (fields.length === 0) return;
  const listed = (one: EncodingRecord): string => fields.map((field) => `${field} '${one[field]}'`).join(' and ');
  const message = `Cannot use ${keySpaceName(prefix)} with ${listed(wanted)}: its rows have ${listed(record)}`;
  const { keyEncoding = null, valueEncoding = null } = record;
  throw new NokvError('NOKV_ENCODING', message, {
    details: { collection: collectionNameOf(prefix) ?? null, keyEncoding, valueEncoding },
    hint:
      'Pass the encodings of the rows. If the record is wrong, or if you have converted or deleted the rows, ' +
      'call recordEncodings() on a handle with the right encodings',
  });
}

/**
 * A counter on byte values is decimal text, and the numbers 48 to 57 of `msgpack` and `object` look like digits.
 * @throws NokvError NOKV_ENCODING if such a counter would corrupt the rows
 */
export function mustHoldTextNumbers({ keyEncoding, valueEncoding }: EncodingRecord, prefix: Uint8Array): void {
  if (valueEncoding !== 'msgpack' && valueEncoding !== 'object') return;
  const reason = `its rows have valueEncoding '${valueEncoding}'`;
  throw new NokvError('NOKV_ENCODING', `Cannot use add, min or max on bytes in ${keySpaceName(prefix)}: ${reason}`, {
    details: { collection: collectionNameOf(prefix) ?? null, keyEncoding: keyEncoding ?? null, valueEncoding },
    hint: `Pass valueEncoding '${valueEncoding}'. If the record is wrong, call recordEncodings() on a handle with the right encodings`,
  });
}

/** Returns the error of a write whose proposal has lost against a record that fits its handle too. */
export function lostRaceError(recordKey: Uint8Array): NokvError {
  const name = keySpaceNamed(splitCollectionKey(recordKey)?.names.at(-2));
  return new NokvError('NOKV_ENCODING', `Cannot write: another process has just recorded other encodings for ${name}`, {
    hint: 'Repeat the write. To avoid this race between first writes, pass the same encodings in all processes',
    retryable: true,
  });
}

/** Returns the name of the innermost collection, or undefined for the root. */
export const collectionNameOf = (prefix: Uint8Array): string | undefined => splitCollectionKey(prefix)?.names.at(-1);

const keySpaceName = (prefix: Uint8Array): string => keySpaceNamed(collectionNameOf(prefix));

function keySpaceNamed(name: string | undefined): string {
  return name === undefined ? 'the database' : `collection "${name}"`;
}
