/**
 * The checksum that ends CURRENT, the index of the change history and backup records: eight hexadecimal digits and a
 * newline.
 */

import { TextEncoder } from 'node:util';
import { crc32Of } from '../bytes/crc32.js';
import { hex32 } from '../text/hex.js';

export const CHECKSUM_LINE_BYTES = 9;

/** Returns the line for the CRC-32 of the content. A string counts as UTF-8. */
export function checksumLine(content: string | Uint8Array): string {
  const bytes = typeof content === 'string' ? new TextEncoder().encode(content) : content;
  return `${hex32(crc32Of(bytes))}\n`;
}
