/** The checksum of an export, computed from its rows, so that it does not depend on how the file was saved. */
import { createHash } from 'node:crypto';
import { LineReader } from './line-reader.js';
import { parseLine } from './parse-line.js';
import { encodeRow } from './row-line.js';

/** Computes the checksum that an export of the valid rows of a text would have. */
export async function checksumOfRows(
  chunks: AsyncIterable<Uint8Array>,
): Promise<{ readonly rows: number; readonly sha256: string }> {
  const hash = createHash('sha256');
  const reader = new LineReader(0, 0, 0);
  const bytesOf = (field: string | Uint8Array): Uint8Array =>
    typeof field === 'string' ? Buffer.from(field) : field;
  let rows = 0;
  const takeLine = (): void => {
    const row = parseLine(reader);
    // The import itself reports a line that is no row.
    if (typeof row !== 'object' || 'problem' in row) return;
    hash
      .update(encodeRow({ ...row, key: bytesOf(row.key), value: bytesOf(row.value) }))
      .update('\n');
    rows++;
  };
  for await (const chunk of chunks) {
    reader.push(chunk);
    while (reader.next()) takeLine();
  }
  if (reader.finish()) takeLine();
  return { rows, sha256: hash.digest('hex') };
}
