/**
 * A row as `scan --json` prints it: bytes as everywhere (plain.ts), and once more under the names that `nokv import` reads them
 * by. When it expires is there only of a row that does.
 */
import { base64Of, toPlain } from './plain.js';

interface ShownRow {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  /** Wall milliseconds; 0: never. */
  readonly expiresAt: number;
}

/** Pieces of one line: a large value makes it longer than a string can be. */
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
