/**
 * Formats a row for `scan --json`. Key and value appear twice: in the usual form (plain.ts), and under the field names that `nokv
 * import` reads. Only a row that expires has `expires_at`.
 */
import { base64Of, toPlain } from './plain.js';

interface ShownRow {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  /** Milliseconds since 1970, or 0 if the row never expires. */
  readonly expiresAt: number;
}

/** Yields one line in pieces, because a large value may exceed the maximum length of a string. */
export function* jsonRowPieces(
  { key, value, expiresAt }: ShownRow,
  isKeyOnly: boolean,
): Generator<string, void, void> {
  yield JSON.stringify(toPlain(isKeyOnly ? { key } : { key, value })).slice(0, -1);
  yield `,"key_base64":"${base64Of(key)}"`;
  if (!isKeyOnly) {
    yield ',"value_base64":"';
    yield base64Of(value);
    yield '"';
  }
  yield expiresAt > 0 ? `,"expires_at":${expiresAt}}` : '}';
}
