/**
 * JSON Lines into external tables: rows in the order of their keys, as they come. Memory is that of the table writer.
 * A line that is no row, or out of order, ends it with the line's number.
 */
import { NokvError } from '../../base/errors.js';
import { textChunks } from '../../base/text.js';
import type { FamilyName } from '../../engine/options.js';
import type { TableWriter } from '../../engine/external/table-writer.js';
import { LineReader } from './line-reader.js';
import { parseLine } from './parse-line.js';

export interface BuildOptions {
  /** Names the source in errors. */
  readonly source: string;
  readonly columnFamily: FamilyName;
  /** Wall milliseconds: rows that have expired by then are counted and left out. */
  readonly nowMs: () => number;
  readonly signal?: AbortSignal;
  /** Called now and then with the bytes of the source that were taken. */
  readonly onProgress?: (bytes: number) => void;
}

/**
 * Adds every row of the input to the writer, which the caller finishes. Resolves to how many were left out because their time
 * was over. @throws NokvError NOKV_INVALID naming a line
 */
export async function buildTables(
  input: AsyncIterable<Uint8Array>,
  writer: TableWriter,
  options: BuildOptions,
): Promise<number> {
  const reader = new LineReader(0, 0, 0);
  let expired = 0;
  const take = (): void => {
    if (!takeLine(reader, writer, options)) expired++;
  };
  try {
    for await (const chunk of textChunks(input, options.source)) {
      options.signal?.throwIfAborted();
      reader.push(chunk);
      while (reader.next()) take();
      options.onProgress?.(reader.offset);
    }
  } catch (error) {
    // A source that was torn down for the signal says so less clearly than its reason.
    options.signal?.throwIfAborted();
    throw error;
  }
  if (reader.finish()) take();
  return expired;
}

/** False when its row has expired. */
function takeLine(
  reader: LineReader,
  writer: TableWriter,
  { source, columnFamily, nowMs }: BuildOptions,
): boolean {
  const row = parseLine(reader);
  if (typeof row !== 'object') return true;
  const { line } = reader;
  if ('problem' in row) {
    throw new NokvError(
      'NOKV_INVALID',
      `Cannot build tables: line ${line} of ${source}: ${row.problem}`,
      {
        hint: 'Correct the line',
        details: { source, line },
      },
    );
  }
  if (row.isRedis === true) {
    throw new NokvError(
      'NOKV_INVALID',
      `Cannot build tables: line ${line} of ${source} is the empty key of Redis`,
      { hint: 'Take the line out, and write it with "nokv import"', details: { source, line } },
    );
  }
  const { key, value, expiresAt } = row;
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
