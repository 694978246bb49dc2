/**
 * Builds external tables from JSON Lines whose rows are sorted by key. It streams the input, so it needs only the
 * memory of the table writer. An invalid or out-of-order line ends it with an error that names the line.
 */

import { NokvError } from '../../base/errors.js';
import type { TableWriter } from '../../engine/external/table-writer.js';
import type { FamilyName } from '../../engine/options.js';
import { textChunks } from '../../env/input-text.js';
import { LineReader } from '../json-lines/line-reader.js';
import type { ParsedLine } from '../json-lines/parse-line.js';
import { isLocalRow } from '../row-store/export-rows.js';
import { TableSource } from './table-source.js';

export interface BuildOptions {
  /** The name of the source in error messages. */
  readonly source: string;
  readonly columnFamily: FamilyName;
  /** Returns the wall time in milliseconds. Rows that have already expired are counted and skipped. */
  readonly nowMs: () => number;
  readonly signal?: AbortSignal;
  /** Called periodically with the number of source bytes that have been read. */
  readonly onProgress?: (bytes: number) => void;
}

/**
 * Adds every row of the input to the writer, which the caller must finish. Resolves to the number of expired rows that
 * were skipped.
 * @throws NokvError NOKV_INVALID, which names the line; as `TableSource.finish`
 */
export async function buildTables(
  input: AsyncIterable<Uint8Array>,
  writer: TableWriter,
  options: BuildOptions,
): Promise<number> {
  const reader = new LineReader(0, 0, 0);
  const source = new TableSource(options.source);
  let expired = 0;
  const take = (): void => {
    if (!takeLine(source.parse(reader), reader.line, writer, options)) expired++;
  };
  try {
    for await (const chunk of textChunks(input, options.source)) {
      options.signal?.throwIfAborted();
      reader.push(chunk);
      while (reader.next()) take();
      options.onProgress?.(reader.offset);
    }
  } catch (error) {
    // If the signal has destroyed the input stream, the signal's reason is clearer than the stream's error.
    options.signal?.throwIfAborted();
    throw error;
  }
  if (reader.finish()) take();
  source.finish();
  return expired;
}

/** Adds the row of the current line to the writer. Returns false if the row has expired. */
function takeLine(
  row: ParsedLine,
  line: number,
  writer: TableWriter,
  { source, columnFamily, nowMs }: BuildOptions,
): boolean {
  if (typeof row !== 'object') return true;
  if ('problem' in row) throw badLine(source, line, `: ${row.problem}`, 'Correct the line');
  if (row.isRedis === true) {
    const hint = 'Take the line out, and write it with "nokv import"';
    throw badLine(source, line, ' is the empty key of Redis', hint);
  }
  const { key, value, expiresAt } = row;
  // The row belongs to another column family, so it is out of order here.
  if (columnFamily === 'default' && isLocalRow(key)) {
    throw badLine(source, line, ' belongs to a Redis collection of a cluster', 'Give --sort');
  }
  if (expiresAt > 0 && expiresAt <= nowMs()) return false;
  try {
    writer.put(key, value, expiresAt === 0 ? { columnFamily } : { columnFamily, expiresAt });
    return true;
  } catch (error) {
    if (!(error instanceof NokvError) || error.code !== 'NOKV_INVALID') throw error;
    throw new NokvError('NOKV_INVALID', `Line ${line} of ${source}: ${error.message}`, {
      hint: 'Sort the rows by the bytes of their keys, each key once, or give --sort',
      details: { ...error.details, source, line },
      cause: error,
    });
  }
}

/** `rest` ends the message after the name of the source. */
function badLine(source: string, line: number, rest: string, hint: string): NokvError {
  const message = `Cannot build tables: line ${line} of ${source}${rest}`;
  return new NokvError('NOKV_INVALID', message, { hint, details: { source, line } });
}
