/** The reading side of an import: it turns a JSON Lines or CSV source into the stored rows of a collection. */

import { crc32Of } from '../../base/bytes/crc32.js';
import { hasCode } from '../../base/errors.js';
import { readableKey } from '../../base/text/escaped-text.js';
import { decodeUtf8 } from '../../library/encoding/utf8.js';
import type { Columns } from '../csv/columns.js';
import { type EncodingFlags, keepsTypes, type RowCodec } from '../decoded-rows/app-view.js';
import type { CsvOptions, FileFields, ObjectFields } from '../json-lines/import-format.js';
import { objectParser } from '../json-lines/object-line.js';
import { type ParsedLine, parseLine } from '../json-lines/parse-line.js';
import { fieldBytes } from '../json-lines/row-line.js';
import { keyedParser, withStoredKey } from './derived-keys.js';
import type { ImportOptions } from './import.js';
import { LineOffsets } from './line-offsets.js';

/** The number of characters of a key that a message shows. */
const SHOWN_KEY_LENGTH = 60;

export interface MergeFlags {
  readonly merge?: boolean | undefined;
  /** A merge is deep unless this is false. */
  readonly deep?: boolean | undefined;
  readonly 'update-only'?: boolean | undefined;
}

type InputFlags = EncodingFlags & MergeFlags;

export interface InputSource {
  readonly name: string;
  readonly chunks: AsyncIterable<Uint8Array>;
}

export interface ImportInput {
  /** The input and the options for `importLines`. */
  readonly lines: AsyncIterable<Uint8Array>;
  readonly options: Required<Pick<ImportOptions, 'parse' | 'variant'>>;
  readonly format: CsvOptions | ObjectFields | undefined;
  /** The columns of a CSV file. */
  readonly table?: Columns;
  /** Undefined unless each value is a whole record of the file. */
  readonly fields?: FileFields | undefined;
  /** Returns the source's offset of the end of a line. It exists only if the lines are not the source's own. */
  readonly sourceBytes?: (line: number) => number;
  close(): Promise<void>;
}

/** Without `format`, the source has the JSON Lines of an export. @throws (rejects) as `openCsvLines` */
export async function openImportInput(
  { name, chunks }: InputSource,
  flags: InputFlags,
  codec: RowCodec,
  given: CsvOptions | ObjectFields | undefined,
): Promise<ImportInput> {
  const { storedKey } = flags;
  const format = withStoredKey(given, storedKey, flags.merge === true);
  const isObjects = format !== undefined && 'keyFields' in format;
  const optionsOf = (parse: typeof parseLine): ImportInput['options'] => ({
    parse: (reader) => storedRow(parse(reader, codec), codec),
    variant: variantOf(flags, codec) + (isObjects ? `#${checksumOf(format)}` : ''),
  });
  if (format === undefined || isObjects) {
    const parse = format ? objectParser(format, codec) : storedKey ? keyedParser(storedKey, codec) : undefined;
    const options = optionsOf((reader) => parseLine(reader, codec, parse));
    const fields = format && format.valueField === undefined ? { header: [], keyFields: format.keyFields } : undefined;
    return { lines: chunks, options, format, fields, close: () => Promise.resolve() };
  }
  const { openCsvLines, parseCsvLine } = await import('../csv/csv-lines.js');
  const offsets = new LineOffsets();
  const counted = (async function* () {
    for await (const chunk of chunks) {
      offsets.add(chunk);
      yield chunk;
    }
  })();
  // An open standard input would keep the process alive after an error.
  const close = async (): Promise<void> => {
    await counted.return();
  };
  try {
    let header: Pick<ImportInput, 'table' | 'fields'> = {};
    const onColumns = (table: Columns): void => void (header = { table, fields: table.fields });
    const lines = await openCsvLines({ name, chunks: counted, onColumns }, format, {
      isKeyJson: codec.isKeyJson === true,
      isValueJson: codec.isValueJson === true,
      // A key from fields must equal them, so it holds a date as text if the value does.
      hasKeyDates:
        keepsTypes(flags['key-encoding']) && (storedKey === undefined || keepsTypes(flags['value-encoding'])),
      hasValueDates: keepsTypes(flags['value-encoding']),
    });
    return {
      lines,
      format,
      ...header,
      options: optionsOf((reader) => parseCsvLine(reader, codec)),
      sourceBytes: (line) => offsets.bytesThrough(line),
      close,
    };
  } catch (error) {
    await close();
    throw error;
  }
}

/** Formats a stored key for a message. */
export function shownKey(codec: RowCodec, stored: Uint8Array): string {
  const { key } = codec.shownRow({ key: stored, value: stored, expiresAt: 0 }, true);
  const text = codec.isKeyJson === true ? decodeUtf8(key) : readableKey(key);
  return text.length > SHOWN_KEY_LENGTH ? `${text.slice(0, SHOWN_KEY_LENGTH)}...` : text;
}

function storedRow(row: ParsedLine, codec: RowCodec): ParsedLine {
  if (codec.isPlain || typeof row !== 'object' || 'problem' in row) return row;
  if (row.isRedis === true) return { problem: 'it is a Redis key, which has no collection or encoding' };
  try {
    const key = fieldBytes(row.key);
    return {
      key: codec.storedKey(key),
      value: codec.storedValue(fieldBytes(row.value), key),
      expiresAt: row.expiresAt,
      ...(row.isPermanent && { isPermanent: true }),
    };
  } catch (error) {
    if (!hasCode(error, 'NOKV_INVALID')) throw error;
    return { problem: (error as Error).message.replace(/^Cannot/, 'cannot') };
  }
}

/** The same file may go into several collections, and each of those imports needs its own checkpoint. */
function variantOf(flags: InputFlags, codec: RowCodec): string {
  if (codec.isPlain) return '';
  const target = [
    flags.collection ?? [],
    flags['key-encoding'] ?? 'bytes',
    flags['value-encoding'] ?? 'bytes',
    ...(flags.isDefined === true ? ['defined'] : []),
    ...(flags.merge !== true ? [] : flags.deep === false ? ['merge'] : ['merge', 'deep']),
    ...(flags['update-only'] === true ? ['update-only'] : []),
  ];
  return `#${checksumOf(target)}`;
}

function checksumOf(settings: object): string {
  return crc32Of(Buffer.from(JSON.stringify(settings))).toString(16);
}
