/**
 * Rewrites a file of rows as an export would have written it, so that its checksum does not depend on how the file was
 * saved.
 */

import { LineReader } from './line-reader.js';
import { parseLine } from './parse-line.js';
import { encodeRow, fieldBytes, type JsonParts } from './row-line.js';
import { encodeVersionLine, versionLineAt } from './version-line.js';

/** Passes the line of each valid row, and each line that states a version, to `onLine`, without its line end. */
export async function canonicalLines(
  chunks: AsyncIterable<Uint8Array>,
  onLine: (line: string | Uint8Array, isRow: boolean) => void,
  parts: JsonParts = {},
): Promise<void> {
  const reader = new LineReader(0, 0, 0);
  const takeLine = (): void => {
    const row = parseLine(reader, parts);
    const stated = typeof row === 'object' ? undefined : versionLineAt(reader);
    if (stated !== undefined) onLine(encodeVersionLine(stated), false);
    // The import itself reports a line that is no row.
    if (typeof row !== 'object' || 'problem' in row) return;
    onLine(encodeRow({ ...row, ...parts, key: fieldBytes(row.key), value: fieldBytes(row.value) }), true);
  };
  for await (const chunk of chunks) {
    reader.push(chunk);
    while (reader.next()) takeLine();
  }
  if (reader.finish()) takeLine();
}
