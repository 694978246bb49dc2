/**
 * FILE.checksum, which `nokv export --out FILE` writes and `nokv import FILE` checks
 * (docs/reference/json-lines.md):
 *
 *   {"format":1,"rows":2,"sha256":"..."}
 *
 * The hash covers the file as it was exported. Every row has one canonical line, so the hash can also be computed from
 * a copy that an editor or another system has saved with other line ends, another encoding or other JSON spacing.
 */

import { createHash } from 'node:crypto';
import { readFile, realpath, rm } from 'node:fs/promises';
import { NokvError } from '../../base/errors.js';
import { parseObject } from '../../base/files/json-file.js';
import { formatBytes, formatCount, formatCountOf } from '../../base/text/units.js';
import { decodeText, textChunks } from '../../env/input-text.js';
import type { OutputFile } from '../../env/output-file.js';
import { startProgress } from './progress.js';
import type { Source } from './source.js';

const FORMAT = 1;
const SUFFIX = '.checksum';
/** Matches what sha256sum, cksum and similar programs print. Users may keep that under the same name. */
const FOREIGN_CHECKSUM = /^\s*\w/;

/** Passes the line that an export would have written for each row of a text to `onLine`. */
type CanonicalLines = (
  text: AsyncIterable<Uint8Array>,
  onLine: (line: string | Uint8Array, isRow: boolean) => void,
) => Promise<void>;

/** The encodings under which a file holds its keys and values as JSON. A part that is text or bytes has no entry. */
export interface JsonEncodings {
  readonly key_encoding?: unknown;
  readonly value_encoding?: unknown;
}

interface Checksum extends JsonEncodings {
  readonly rows: number;
  readonly sha256: string;
}

/**
 * Publishes an export that was written to `path`, and then its checksum. The checksum of an earlier export is removed
 * first, so after a crash the file has its own checksum or none. @throws a system error, with the path
 */
export async function commitExport(
  file: OutputFile,
  path: string,
  rows: number,
  encodings: JsonEncodings = {},
): Promise<void> {
  const { regularPath } = file;
  await file.commit(async () => {
    for (const name of [path, regularPath ?? path]) await rm(name + SUFFIX, { force: true });
  });
  if (regularPath === undefined) return;
  const second = await file.createSibling(SUFFIX);
  try {
    await second.line(JSON.stringify({ format: FORMAT, rows, sha256: file.sha256(), ...encodings }));
    await second.commit();
  } finally {
    await second.dispose();
  }
  // A concurrent export has replaced the file meanwhile, and this checksum may have replaced its own.
  if (await file.isReplaced()) await rm(regularPath + SUFFIX, { force: true });
}

/**
 * Compares a regular file with its checksum, if it has one. `encodings` are those of the import. Resolves to true if it
 * has one.
 * @throws NokvError NOKV_INVALID if they differ or the checksum is unreadable, NOKV_FORMAT; a system error
 */
export async function checkExport(
  { name, reread }: Source,
  canonicalLines: CanonicalLines,
  isQuiet: boolean,
  encodings: JsonEncodings = {},
): Promise<boolean> {
  if (reread === undefined) return false;
  // An open file may have no path any more, such as the temporary file behind /dev/stdin in a here-document.
  const path = await realpath(name).catch(() => name);
  const expected = (await readChecksum(name + SUFFIX)) ?? (await readChecksum(path + SUFFIX));
  if (expected === undefined) return false;
  checkEncodings(name, expected, encodings);
  const hash = createHash('sha256');
  for await (const chunk of withProgress(reread(), isQuiet)) hash.update(chunk);
  if (hash.digest('hex') === expected.sha256) return true;
  const found = await checksumOfRows(textChunks(withProgress(reread(), isQuiet), name), canonicalLines);
  if (found.sha256 === expected.sha256) return true;
  const what =
    found.rows === expected.rows
      ? 'its rows differ from those that were exported'
      : `it has ${formatCountOf(found.rows, 'row')}, but the export had ${formatCount(expected.rows)}`;
  throw new NokvError('NOKV_INVALID', `Cannot import ${name}: ${what}`, {
    hint: `Copy or export the file again. If you have edited it on purpose, give --ignore-checksum or delete ${expected.path}`,
    details: { source: name, rows: found.rows, expected_rows: expected.rows },
  });
}

/** These encodings hold the same values, so rows can move between an older and a newer defined collection. */
const INTERCHANGEABLE: readonly unknown[] = ['msgpack', 'object'];

/** The same line stands for other bytes under each encoding, so an import must use the encodings of the export. */
function checkEncodings(name: string, exported: JsonEncodings, given: JsonEncodings): void {
  for (const part of ['key', 'value'] as const) {
    const encoding = exported[`${part}_encoding`];
    const wanted = given[`${part}_encoding`];
    if (encoding === wanted || (INTERCHANGEABLE.includes(encoding) && INTERCHANGEABLE.includes(wanted))) continue;
    const how =
      typeof encoding === 'string' ? `with --${part}-encoding ${encoding}` : `with its ${part}s as text or bytes`;
    throw new NokvError('NOKV_INVALID', `Cannot import ${name}: it was exported ${how}`, {
      hint: `Give the --${part}-encoding of the export. To convert the ${part}s on purpose, give --ignore-checksum`,
      details: { source: name },
    });
  }
}

async function* withProgress(chunks: AsyncIterable<Uint8Array>, isQuiet: boolean): AsyncGenerator<Uint8Array> {
  const progress = await startProgress({ label: 'Checking', format: formatBytes, isQuiet });
  try {
    let bytes = 0;
    for await (const chunk of chunks) {
      progress.update((bytes += chunk.length));
      yield chunk;
    }
  } finally {
    progress.stop();
  }
}

async function checksumOfRows(text: AsyncIterable<Uint8Array>, canonicalLines: CanonicalLines): Promise<Checksum> {
  const hash = createHash('sha256');
  let rows = 0;
  await canonicalLines(text, (line, isRow) => {
    hash.update(line).update('\n');
    if (isRow) rows++;
  });
  return { rows, sha256: hash.digest('hex') };
}

async function readChecksum(path: string): Promise<(Checksum & { readonly path: string }) | undefined> {
  const bytes = await readFile(path).catch((error: unknown) => {
    if (['ENOENT', 'ENAMETOOLONG'].includes((error as NodeJS.ErrnoException).code ?? '')) return undefined;
    throw error;
  });
  if (bytes === undefined) return undefined;
  const text = decodeText(bytes, path);
  if (FOREIGN_CHECKSUM.test(text)) return undefined;
  const { format, rows, sha256, key_encoding, value_encoding } = parseObject(text);
  if (format === FORMAT && Number.isSafeInteger(rows) && typeof sha256 === 'string') {
    return {
      rows: rows as number,
      sha256: sha256.toLowerCase(),
      path,
      key_encoding,
      value_encoding,
    };
  }
  const isNewer = typeof format === 'number' && format > FORMAT;
  const why = isNewer ? 'a newer version of nokv has written it' : 'it is not the checksum of an export';
  throw new NokvError(isNewer ? 'NOKV_FORMAT' : 'NOKV_INVALID', `Cannot read ${path}: ${why}`, {
    hint: 'Give --ignore-checksum to import without the check',
    details: { path },
  });
}
