/**
 * Prepares the bytes of a CSV file for the parser, and decodes the cells that the parser returns.
 *
 * UTF-16 and a charset that the user names are converted to UTF-8 before they are parsed. Any other file is either
 * UTF-8 or, as Excel's "CSV" is in western countries, Windows-1252. Both agree on ASCII, so the file is parsed as it
 * is, and the first record with other bytes decides. Line ends stay unchanged, because a quoted cell may contain them.
 */

import { isUtf8 } from 'node:buffer';
import { NokvError } from '../../base/errors.js';
import { encodingOf } from '../../base/text/text.js';

export const UTF8_BOM = Buffer.from('efbbbf', 'hex');
/** The first bytes of .xlsx and .ods files, which are zip archives, and of .xls files. */
const WORKBOOKS = ['504b0304', 'd0cf11e0'].map((hex) => Buffer.from(hex, 'hex'));
/** The number of leading bytes that identify the kind of a file. */
const MAGIC_BYTES = 8;
const LF = 0x0a;
const NOT_ASCII = /[\x80-\xff]/;

type Chunks = AsyncIterator<Uint8Array>;

export interface CsvBytes {
  readonly chunks: Chunks;
  /** True if the chunks are known to be UTF-8. */
  readonly isUtf8: boolean;
}

/** Reads at least `bytes` bytes, or all that there are. */
export async function readAhead(chunks: Chunks, bytes: number): Promise<Buffer> {
  const parts: Uint8Array[] = [];
  for (let length = 0; length < bytes;) {
    const next = await chunks.next();
    if (next.done === true) break;
    parts.push(next.value);
    length += next.value.length;
  }
  return Buffer.concat(parts);
}

/** Yields `head`, and then the remaining chunks. */
export async function* resumed(head: Uint8Array, chunks: Chunks): AsyncGenerator<Uint8Array, void, void> {
  yield head;
  for (let next = await chunks.next(); next.done !== true; next = await chunks.next()) yield next.value;
}

/**
 * A byte order mark overrides `charset`. @throws (rejects) NokvError NOKV_INVALID for a workbook, an archive or an
 * unknown charset
 */
export async function openCsvBytes(source: Chunks, name: string, charset: string | undefined): Promise<CsvBytes> {
  const named = charset === undefined ? undefined : canonicalCharset(charset);
  const head = await readAhead(source, MAGIC_BYTES);
  const startsWith = (magic: Buffer): boolean => magic.equals(head.subarray(0, magic.length));
  if (WORKBOOKS.some(startsWith)) {
    throw new NokvError('NOKV_INVALID', `Cannot read ${name}: it is a workbook or a zip archive, not CSV`, {
      hint: 'Save the sheet as "CSV UTF-8", or unpack the archive',
      details: { path: name },
    });
  }
  const detected = encodingOf(head, name);
  const encoding = detected !== 'utf-8' || startsWith(UTF8_BOM) ? detected : named;
  const chunks = resumed(head, source);
  if (encoding === undefined || encoding === 'utf-8') return { chunks, isUtf8: encoding !== undefined };
  return { chunks: converted(chunks, encoding, name), isUtf8: true };
}

function canonicalCharset(charset: string): string {
  try {
    return new TextDecoder(charset).encoding;
  } catch (cause) {
    throw new NokvError('NOKV_INVALID', `Cannot use --charset: there is no charset "${charset}"`, {
      hint: 'Give a name such as utf-8, windows-1252, windows-1251 or shift_jis',
      cause,
    });
  }
}

/** Converts line by line, so that an error can name its line. */
async function* converted(
  chunks: AsyncIterable<Uint8Array>,
  encoding: string,
  name: string,
): AsyncGenerator<Uint8Array, void, void> {
  const decoder = new TextDecoder(encoding, { fatal: true });
  const lineEndBytes = encoding === 'utf-16le' ? 2 : 1;
  let line = 1;
  const decode = (bytes?: Uint8Array): string => {
    try {
      const text = decoder.decode(bytes, { stream: bytes !== undefined });
      for (let at = text.indexOf('\n'); at >= 0; at = text.indexOf('\n', at + 1)) line++;
      return text;
    } catch (cause) {
      throw new NokvError('NOKV_INVALID', `Cannot import line ${line} of ${name}: it is not valid ${encoding}`, {
        hint: 'Save the file as UTF-8, or give its --charset',
        details: { source: name, line },
        cause,
      });
    }
  };
  for await (const chunk of chunks) {
    let text = '';
    for (let at = 0; at < chunk.length;) {
      const found = chunk.indexOf(LF, at);
      const end = found < 0 ? chunk.length : found + lineEndBytes;
      text += decode(chunk.subarray(at, end));
      at = end;
    }
    yield Buffer.from(text);
  }
  yield Buffer.from(decode());
}

/** Decodes the cells of one file. The parser returns them as Latin-1, which has one character for each byte. */
export class CellDecoder {
  readonly #windows = new TextDecoder('windows-1252');
  readonly #onWindows1252: (line: number) => void;
  /** Undefined as long as all records have been ASCII. */
  #isUtf8: boolean | undefined;
  /** The line that has decided the charset, if a line has. */
  #decidingLine: number | undefined;

  constructor(isKnownUtf8: boolean, onWindows1252: (line: number) => void = () => undefined) {
    this.#isUtf8 = isKnownUtf8 ? true : undefined;
    this.#onWindows1252 = onWindows1252;
  }

  /** Returns the text of the cells, or a clause that says why the record has none. */
  decode(cells: readonly string[], line: number): readonly string[] | string {
    if (!cells.some((cell) => NOT_ASCII.test(cell))) return cells;
    const bytes = cells.map((cell) => Buffer.from(cell, 'latin1'));
    const isValid = bytes.every((cell) => isUtf8(cell));
    if (this.#isUtf8 === undefined) {
      this.#isUtf8 = isValid;
      this.#decidingLine = line;
      if (!isValid) this.#onWindows1252(line);
    }
    if (isValid !== this.#isUtf8) {
      if (this.#decidingLine === undefined) return 'it is not valid UTF-8';
      const [own, other] = isValid ? ['UTF-8', 'is not'] : ['not UTF-8', 'is'];
      return `it is ${own}, but line ${this.#decidingLine} ${other}; give --charset if the file has one charset`;
    }
    // Without `stream`, some releases of Node decode this charset as Latin-1, which lacks the euro sign and the
    // typographic quotes.
    return bytes.map((cell) => (isValid ? cell.toString() : this.#windows.decode(cell, { stream: true })));
  }
}
