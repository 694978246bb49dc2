/**
 * Formats a row for `scan --json`, with field names that `nokv import` reads. The key and the value are base64, and
 * have a field `NAME_utf8` if they are printable text. Only a row that expires has `expires_at`.
 */

import { base64Of } from '../../base/bytes/bytes.js';
import { printableText } from '../../base/text/escaped-text.js';
import type { ShownRow } from '../../tools/decoded-rows/app-view.js';

/** Yields one line in pieces, because a large value may exceed the maximum length of a string. */
export function* jsonRowPieces({ key, value, expiresAt }: ShownRow, isKeyOnly: boolean): Generator<string, void, void> {
  yield `{${textField('key', key)}"key_base64":"${base64Of(key)}"`;
  if (!isKeyOnly) {
    yield `,${textField('value', value)}"value_base64":"`;
    yield base64Of(value);
    yield '"';
  }
  yield expiresAt > 0 ? `,"expires_at":${expiresAt}}` : '}';
}

/** Returns the field with its trailing comma, or '' if the bytes are not printable text. */
function textField(name: string, bytes: Uint8Array): string {
  const text = printableText(bytes);
  return text === undefined ? '' : `"${name}_utf8":${JSON.stringify(text)},`;
}
