/** The part of `CollectionLayout` that derives, checks and names the keys of rows. */

import type { RowFormat } from '../../encoding/row-format.js';
import type { Encodings, RowForm } from './definition.js';

export interface RowLayout {
  readonly name: string;
  readonly encodings: Encodings;
  readonly form: RowForm;
  readonly format: RowFormat;
  shownKey(stored: Uint8Array): string;
}

/**
 * Returns the key of a row for `details`: the key itself if it is a string or a finite number, and otherwise its text
 * in messages.
 */
export function keyDetail(keys: RowLayout, stored: Uint8Array): string | number {
  const key = keys.format.nameOf(stored) === undefined ? undefined : keys.format.keyFrom(stored);
  const isPlain = typeof key === 'string' || Number.isFinite(key);
  return isPlain ? (key as string | number) : keys.shownKey(stored);
}
