/** Converts stored keys and values to the text that the page shows and edits, and back. */

import { isUtf8 } from 'node:buffer';
import { asBuffer } from '../../../base/bytes/bytes.js';
import { NokvError } from '../../../base/errors.js';
import { escapeUnprintableJson, isUnprintable } from '../../../base/text/escaped-text.js';
import { formatBytes } from '../../../base/text/units.js';
import { EXCERPT_BYTES, VALUE_BYTES_MAX } from '../shared/limits.js';
import type { ValueForm } from '../shared/messages.js';
import type { ShownValue } from './table.js';

/** Text that the commands would read as JSON, or that would look like another text. */
const NEEDS_QUOTES = /^\s|\s$|^$|^["'[{]|^(?:true|false|null|-?\d+(?:\.\d+)?(?:[eE][+-]?\d+)?)$|\uFFFD/;

/** Shows a string key without quotes wherever that is unambiguous. */
export function jsonKeyText(shown: Uint8Array): string {
  const json = asBuffer(shown).toString();
  const bare = json.startsWith('"') ? (JSON.parse(json) as string) : '';
  if (!NEEDS_QUOTES.test(bare) && !isUnprintable(bare)) return bare;
  return escapeUnprintableJson(json).replaceAll('\uFFFD', '\\ufffd');
}

/** Shows a value as text if it is UTF-8 without control characters other than white space, and otherwise as bytes. */
export function plainValue(content: Uint8Array): ShownValue {
  const isText = isUtf8(content) && content.every((byte) => byte >= 0x20 || (byte >= 0x09 && byte <= 0x0d));
  return { form: isText ? 'text' : 'bytes', content };
}

export function tooLarge(value: Uint8Array): ShownValue {
  const limit = formatBytes(VALUE_BYTES_MAX);
  const notice = `This value of ${formatBytes(value.length)} exceeds the limit of ${limit}, so only its start is shown`;
  // The excerpt ends between two characters, so that text stays valid.
  let end = EXCERPT_BYTES;
  while (end > EXCERPT_BYTES - 3 && ((value[end] as number) & 0xc0) === 0x80) end--;
  return { ...plainValue(value.subarray(0, end)), notice };
}

export function textOf({ form, content }: ShownValue): string {
  return asBuffer(content).toString(form === 'bytes' ? 'hex' : 'utf8');
}

/** The inverse of `textOf`. Hexadecimal digits may have white space between them. @throws NokvError NOKV_INVALID */
export function contentOf(form: ValueForm, text: string): Uint8Array {
  if (form !== 'bytes') {
    if (!/\p{Surrogate}/u.test(text)) return Buffer.from(text);
    throw new NokvError('NOKV_INVALID', 'Cannot use the value: it has half of a character', {
      hint: 'Remove the unpaired surrogate, which UTF-8 cannot store',
    });
  }
  const digits = text.replaceAll(/\s/g, '');
  if (digits.length % 2 === 0 && !/[^0-9a-f]/i.test(digits)) return Buffer.from(digits, 'hex');
  throw new NokvError('NOKV_INVALID', 'Cannot use the value: it is not hexadecimal', {
    hint: 'Write each byte as two digits, such as 00 ff',
  });
}
