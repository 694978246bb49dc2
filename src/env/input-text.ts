/**
 * Decodes every text file that users supply. A byte order mark (BOM) or the caller names the encoding, and the default
 * is UTF-8. Nothing is guessed: bytes that are invalid in that encoding are refused. Lines may end with LF, CRLF or CR.
 *
 *   decodeBytes  decodes a whole file, and keeps its line endings
 *   decodeText   decodes a whole file into a string with LF line endings
 *   utf8Chunks   streams a large file as UTF-8; UTF-8 input keeps its byte offsets and its BOM
 *   textChunks   does the same, with LF or CRLF line endings
 *
 * The decoder is not Node's, which garbles Korean and, in some releases, Windows-1252.
 */

import { getBOMEncoding, TextDecoder } from '@exodus/bytes/encoding-lite.js';
import { NokvError } from '../base/errors.js';

const CR = 0x0d;
const LF = 0x0a;
const ONE_CR = Uint8Array.of(CR);
const ONE_LF = Uint8Array.of(LF);
/** The number of leading bytes that hold a BOM or the signature of a binary format. */
const HEAD_BYTES = 6;

/** Ends the message for a row that is not UTF-8. */
export const CHARSET_ADVICE =
  'save the file as UTF-8, or import it with its charset, such as --charset windows-1252 for Western Excel';

const compressed = (name: string, tool: string): [what: string, hint: string] => [
  `compressed with ${name}`,
  `Unpack it first, with "${tool}"; where - stands for standard input, it can be piped in`,
];
const SAVE_SHEET = 'Save the sheet as "CSV UTF-8"';

/** The formats that users mistake for text, by their first bytes in hexadecimal. */
const BINARY_FORMATS: readonly (readonly [head: string, what: string, hint: string])[] = [
  ['1f8b', ...compressed('gzip', 'gzip -dc')],
  ['28b52ffd', ...compressed('zstd', 'zstd -dc')],
  ['fd377a585a00', ...compressed('xz', 'xz -dc')],
  ['425a68', ...compressed('bzip2', 'bzip2 -dc')],
  ['504b0304', 'a workbook or a zip archive', `${SAVE_SHEET}, or unpack the archive with "unzip -p"`],
  ['d0cf11e0', 'a workbook', SAVE_SHEET],
];

/**
 * Returns the text of a file without its BOM. `name` appears in errors, which never quote the file.
 * @throws NokvError NOKV_INVALID if the file is not text
 */
export function decodeBytes(bytes: Uint8Array, name: string): string {
  const encoding = getBOMEncoding(bytes) ?? 'utf-8';
  refuseZeroBytes(bytes, encoding, name, 'Save it as UTF-8');
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch (cause) {
    // The signatures are compared only now, because a password may begin like one.
    refuseBinary(bytes, name);
    const [valid = ''] = previewOf(bytes).split('\uFFFD', 1);
    const lines = valid.split(/\r\n?|\n/);
    const [line, column] = [lines.length, (lines.at(-1)?.length ?? 0) + 1];
    const message = `Cannot read ${name}: it is not ${encoding.toUpperCase()} (line ${line}, column ${column})`;
    const details = { path: name, encoding, line, column };
    throw new NokvError('NOKV_INVALID', message, { hint: 'Save it as UTF-8', details, cause });
  }
}

/** Like `decodeBytes`, with LF line endings. */
export function decodeText(bytes: Uint8Array, name: string): string {
  return decodeBytes(bytes, name).replaceAll(/\r\n?/g, '\n');
}

/**
 * Streams the source as UTF-8. `charset` is the canonical name of its encoding, unless it has a BOM. UTF-8 passes
 * through unchecked, so that the reader can refuse single lines. `name` appears in errors.
 * @throws NokvError NOKV_INVALID if the source is not text
 */
export async function* utf8Chunks(
  source: AsyncIterable<Uint8Array>,
  name: string,
  charset = 'utf-8',
): AsyncGenerator<Uint8Array, void, void> {
  let recoder: Recoder | undefined;
  let head: Uint8Array | undefined = new Uint8Array(0);
  for await (const chunk of source) {
    let bytes = chunk;
    if (head !== undefined) {
      head = bytes = joined(head, chunk);
      // The writer of a pipe may wait for the answer to a short first line.
      if (head.length < HEAD_BYTES && (head.length < 2 || head.at(-1) !== LF)) continue;
      recoder = recoderOf(head, name, charset);
      head = undefined;
    }
    yield recoder?.take(bytes) ?? bytes;
  }
  if (head !== undefined && head.length > 0) {
    recoder = recoderOf(head, name, charset);
    yield recoder?.take(head) ?? head;
  }
  if (recoder !== undefined) yield recoder.end();
}

/** Like `utf8Chunks`, for a reader that ends lines only at LF. */
export async function* textChunks(
  source: AsyncIterable<Uint8Array>,
  name: string,
): AsyncGenerator<Uint8Array, void, void> {
  const ends = new LineEnds();
  for await (const chunk of utf8Chunks(source, name)) yield* ends.take(chunk);
  yield* ends.end();
}

/** Decodes the start of a file, which may end within a character. Invalid bytes become U+FFFD. */
export function previewOf(head: Uint8Array, charset = 'utf-8'): string {
  return new TextDecoder(getBOMEncoding(head) ?? charset).decode(head);
}

function refuseBinary(bytes: Uint8Array, name: string): void {
  const hex = Buffer.from(bytes.subarray(0, HEAD_BYTES)).toString('hex');
  for (const [head, what, hint] of BINARY_FORMATS) {
    if (!hex.startsWith(head)) continue;
    throw new NokvError('NOKV_INVALID', `Cannot read ${name}: it is ${what}`, { hint, details: { path: name } });
  }
}

/** UTF-16 without a BOM is often valid UTF-8, and UTF-32 is valid UTF-16, but every other character is then U+0000. */
function refuseZeroBytes(bytes: Uint8Array, encoding: string, name: string, hint: string): void {
  const start = previewOf(bytes.subarray(0, HEAD_BYTES), encoding).slice(0, 2);
  if (!start.includes('\0')) return;
  const message = `Cannot read ${name}: it has zero bytes, like UTF-16 without a byte order mark, or UTF-32`;
  throw new NokvError('NOKV_INVALID', message, { hint, details: { path: name } });
}

/** Returns undefined for UTF-8. */
function recoderOf(head: Uint8Array, name: string, charset: string): Recoder | undefined {
  const encoding = getBOMEncoding(head) ?? charset;
  refuseBinary(head, name);
  refuseZeroBytes(head, encoding, name, `For UTF-16, import it with --charset utf-16le; otherwise ${CHARSET_ADVICE}`);
  return encoding === 'utf-8' ? undefined : new Recoder(encoding, name);
}

/** Converts a stream to UTF-8. It decodes line by line, so that an error can name its line. */
class Recoder {
  readonly #decoder: InstanceType<typeof TextDecoder>;
  readonly #name: string;
  #line = 1;

  constructor(encoding: string, name: string) {
    this.#decoder = new TextDecoder(encoding, { fatal: true });
    this.#name = name;
  }

  take(chunk: Uint8Array): Uint8Array {
    const lineEndBytes = this.#decoder.encoding === 'utf-16le' ? 2 : 1;
    let text = '';
    for (let at = 0; at < chunk.length;) {
      const found = chunk.indexOf(LF, at);
      const end = found < 0 ? chunk.length : found + lineEndBytes;
      text += this.#decode(chunk.subarray(at, end));
      at = end;
    }
    return Buffer.from(text);
  }

  /** @throws NokvError NOKV_INVALID if half a character is left */
  end(): Uint8Array {
    return Buffer.from(this.#decode());
  }

  #decode(bytes?: Uint8Array): string {
    try {
      const text = this.#decoder.decode(bytes, { stream: bytes !== undefined });
      for (let at = text.indexOf('\n'); at >= 0; at = text.indexOf('\n', at + 1)) this.#line++;
      return text;
    } catch (cause) {
      const [source, line, { encoding }] = [this.#name, this.#line, this.#decoder];
      throw new NokvError('NOKV_INVALID', `Cannot read line ${line} of ${source}: it is not valid ${encoding}`, {
        hint: `Correct the line, or ${CHARSET_ADVICE}`,
        details: { source, line },
        cause,
      });
    }
  }
}

/** Replaces each CR that is not followed by LF with LF. A chunk without such a CR passes through uncopied. */
class LineEnds {
  /** True if the last chunk ended with a CR, which is held back until the next byte is known. */
  #isCrOpen = false;

  *take(chunk: Uint8Array): Generator<Uint8Array, void, void> {
    if (chunk.length === 0) return;
    if (this.#isCrOpen) yield chunk[0] === LF ? ONE_CR : ONE_LF;
    this.#isCrOpen = chunk[chunk.length - 1] === CR;
    const bytes = this.#isCrOpen ? chunk.subarray(0, -1) : chunk;
    let changed: Uint8Array | undefined;
    for (let at = bytes.indexOf(CR); at >= 0; at = bytes.indexOf(CR, at + 1)) {
      if (bytes[at + 1] === LF) continue;
      changed ??= new Uint8Array(bytes);
      changed[at] = LF;
    }
    if (bytes.length > 0) yield changed ?? bytes;
  }

  *end(): Generator<Uint8Array, void, void> {
    if (this.#isCrOpen) yield ONE_LF;
  }
}

function joined(a: Uint8Array, b: Uint8Array): Uint8Array {
  if (a.length === 0) return b;
  const both = new Uint8Array(a.length + b.length);
  both.set(a);
  both.set(b, a.length);
  return both;
}
