/** Parses one line of a JSON Lines file into a row. Both import and the table builder use it. */

import { isUtf8 } from 'node:buffer';
import { CHARSET_ADVICE } from '../../env/input-text.js';
import type { LineReader } from './line-reader.js';
import { type JsonParts, parseRow, TRAILER } from './row-line.js';

const BYTE_ORDER_MARK = '\uFEFF';
const REPLACEMENT = '\uFFFD';

export type ParsedLine = ReturnType<typeof parseRow>;

/** Parses the reader's current line with `parse`. An empty line is reported as TRAILER, because neither is a row. */
export function parseLine(reader: LineReader, parts?: JsonParts, parse = parseRow): ParsedLine {
  let text = reader.bytes.toString('utf8', reader.start, reader.end);
  // Decoding replaces invalid UTF-8, which would silently change the row's bytes.
  if (text.includes(REPLACEMENT) && !isUtf8(reader.bytes.subarray(reader.start, reader.end))) {
    return { problem: `it is not valid UTF-8; give bytes as key_base64 and value_base64, ${CHARSET_ADVICE}` };
  }
  if (reader.line === 1 && text.startsWith(BYTE_ORDER_MARK)) text = text.slice(1);
  if (text.trim() === '') return TRAILER;
  return (reader.line === 1 ? problemOfLayout(text.trim()) : undefined) ?? parse(text, parts);
}

/** Recognizes by its first line a file that is ordinary JSON instead of JSON Lines. */
function problemOfLayout(text: string): { readonly problem: string } | undefined {
  if (text.startsWith('[')) {
    return {
      problem: `it begins an array, instead of one row per line; "jq -c '.[]'" makes such lines`,
    };
  }
  if (text !== '{') return undefined;
  return { problem: 'its row spans several lines; "jq -c ." puts each row on one line' };
}
