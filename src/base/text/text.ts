/**
 * Decodes every text file that users supply. It accepts UTF-8 with or without a byte order mark (BOM), and UTF-16 in
 * either byte order, detected by the BOM or by the zero byte in the first character. Lines may end with LF, CRLF or CR.
 * A compressed file is rejected with an error that names its format.
 *
 *   decodeText     decodes a whole file into a string with LF line endings
 *   decodeLoosely  decodes a whole file that has its own checksum, and tolerates invalid bytes
 *   textChunks     streams a large file as UTF-8 with LF or CRLF line endings; UTF-8 input keeps its byte offsets and
 *                  its BOM
 */

import { isUtf8 } from 'node:buffer';
import { NokvError } from '../errors.js';

const CR = 0x0d;
const LF = 0x0a;
const ONE_CR = Uint8Array.of(CR);
const ONE_LF = Uint8Array.of(LF);
/** The number of leading bytes needed to detect the format. */
const HEAD_BYTES = 6;

type Encoding = 'utf-8' | 'utf-16le' | 'utf-16be';

/** The magic bytes of each compression format, and the command that decompresses it. */
const PACKERS: readonly {
  readonly name: string;
  readonly head: readonly number[];
  readonly tool: string;
}[] = [
  { name: 'gzip', head: [0x1f, 0x8b], tool: 'gzip -dc' },
  { name: 'zstd', head: [0x28, 0xb5, 0x2f, 0xfd], tool: 'zstd -dc' },
  { name: 'xz', head: [0xfd, 0x37, 0x7a, 0x58, 0x5a, 0x00], tool: 'xz -dc' },
  { name: 'bzip2', head: [0x42, 0x5a, 0x68], tool: 'bzip2 -dc' },
  { name: 'zip', head: [0x50, 0x4b, 0x03, 0x04], tool: 'unzip -p' },
];

/**
 * Returns the text of a file. `name` appears in errors. With `isLatinToo`, for formats that specify ISO 8859-1, input
 * that is not valid UTF-8 is decoded as ISO 8859-1.
 * @throws NokvError NOKV_INVALID if the file is not text
 */
export function decodeText(bytes: Uint8Array, name: string, isLatinToo = false): string {
  const encoding = encodingOf(bytes, name);
  if (isLatinToo && encoding === 'utf-8' && !isUtf8(bytes)) {
    return withLineFeeds(new TextDecoder('latin1').decode(bytes));
  }
  const decoder = new TextDecoder(encoding, { fatal: true });
  const text = decoded(() => decoder.decode(bytes), name, encoding);
  return withLineFeeds(text);
}

/**
 * Like `decodeText`, but keeps the line endings and replaces invalid bytes with U+FFFD. The caller verifies a checksum.
 * @throws NokvError NOKV_INVALID for a compressed file
 */
export function decodeLoosely(bytes: Uint8Array, name: string): string {
  return new TextDecoder(encodingOf(bytes, name)).decode(bytes);
}

function withLineFeeds(text: string): string {
  return text.replaceAll(/\r\n?/g, '\n');
}

/**
 * Streams the source as UTF-8 chunks. UTF-16 is converted; UTF-8 passes through without validation. `name` appears in
 * errors.
 * @throws NokvError NOKV_INVALID if the source is not text
 */
export async function* textChunks(
  source: AsyncIterable<Uint8Array>,
  name: string,
): AsyncGenerator<Uint8Array, void, void> {
  const ends = new LineEnds();
  let recoder: Recoder | undefined;
  let head: Uint8Array | undefined = new Uint8Array(0);
  for await (const chunk of source) {
    let bytes = chunk;
    if (head !== undefined) {
      head = bytes = joined(head, chunk);
      if (head.length < HEAD_BYTES) continue;
      recoder = recoderOf(head, name);
      head = undefined;
    }
    yield* ends.take(recoder?.take(bytes) ?? bytes);
  }
  if (head !== undefined && head.length > 0) {
    recoder = recoderOf(head, name);
    yield* ends.take(recoder?.take(head) ?? head);
  }
  recoder?.end();
  yield* ends.end();
}

/** Detects the encoding. @throws NokvError NOKV_INVALID for a compressed file */
export function encodingOf(bytes: Uint8Array, name: string): Encoding {
  for (const { name: packer, head, tool } of PACKERS) {
    if (!head.every((byte, i) => bytes[i] === byte)) continue;
    throw new NokvError('NOKV_INVALID', `Cannot read ${name}: it is compressed with ${packer}`, {
      hint: `Unpack it first, with "${tool}"; where - stands for standard input, it can be piped in`,
      details: { path: name, packer },
    });
  }
  const [first, second] = bytes;
  if (first === 0xff && second === 0xfe) return 'utf-16le';
  if (first === 0xfe && second === 0xff) return 'utf-16be';
  if (second === 0 && first !== undefined && first !== 0) return 'utf-16le';
  return first === 0 && second !== undefined && second !== 0 ? 'utf-16be' : 'utf-8';
}

/** Runs `decode`. @throws NokvError NOKV_INVALID if the input is not valid in the encoding */
function decoded(decode: () => string, name: string, encoding: Encoding): string {
  try {
    return decode();
  } catch (cause) {
    const what = encoding === 'utf-8' ? 'UTF-8' : 'whole UTF-16';
    throw new NokvError('NOKV_INVALID', `Cannot read ${name}: it is not ${what}`, {
      hint: 'Save it as UTF-8',
      details: { path: name, encoding },
      cause,
    });
  }
}

/** undefined for UTF-8. */
function recoderOf(head: Uint8Array, name: string): Recoder | undefined {
  const encoding = encodingOf(head, name);
  return encoding === 'utf-8' ? undefined : new Recoder(encoding, name);
}

/** UTF-16 into UTF-8. */
class Recoder {
  readonly #decoder: InstanceType<typeof TextDecoder>;
  readonly #encoding: Encoding;
  readonly #name: string;

  constructor(encoding: Encoding, name: string) {
    this.#decoder = new TextDecoder(encoding, { fatal: true });
    this.#encoding = encoding;
    this.#name = name;
  }

  take(bytes: Uint8Array): Uint8Array {
    const decode = (): string => this.#decoder.decode(bytes, { stream: true });
    const text = decoded(decode, this.#name, this.#encoding);
    return new TextEncoder().encode(text);
  }

  /** @throws NokvError when half a character is left */
  end(): void {
    decoded(() => this.#decoder.decode(), this.#name, this.#encoding);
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
