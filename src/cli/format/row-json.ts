/**
 * Formats a row for `scan --json`. Key and value appear twice: in the usual form (plain.ts), and under the field names
 * that `nokv import` reads. Only a row that expires has `expires_at`.
 */

import type { ShownRow } from '../../transfer/app-data/app-view.js';
import { base64Of, toPlain } from './plain.js';

/** Yields one line in pieces, because a large value may exceed the maximum length of a string. */
export function* jsonRowPieces({ key, value, expiresAt }: ShownRow, isKeyOnly: boolean): Generator<string, void, void> {
  yield JSON.stringify(toPlain(isKeyOnly ? { key } : { key, value })).slice(0, -1);
  yield `,"key_base64":"${base64Of(key)}"`;
  if (!isKeyOnly) {
    yield ',"value_base64":"';
    yield base64Of(value);
    yield '"';
  }
  yield expiresAt > 0 ? `,"expires_at":${expiresAt}}` : '}';
}
