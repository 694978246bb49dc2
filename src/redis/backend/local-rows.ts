/**
 * Maps the rows of local collections between the gateway's row keys (rows/row-keys.ts) and the column families that
 * store them. The stored key lacks the section, and so begins with the Redis key. Every other row has the same key in
 * the default family.
 */

import { FAMILY_DEFAULT, FAMILY_ELEMENTS, FAMILY_OWNERS } from '../../engine/key.js';
import { isInSection, LOCAL_ELEMENT_ROWS, LOCAL_PARENT_ROWS, type RowSpan, SECTION_BYTES } from '../rows/row-keys.js';

export interface StoredSpan extends RowSpan {
  readonly family: number;
}

export function familyOfRow(row: Uint8Array): number {
  if (isInSection(LOCAL_ELEMENT_ROWS, row)) return FAMILY_ELEMENTS;
  return isInSection(LOCAL_PARENT_ROWS, row) ? FAMILY_OWNERS : FAMILY_DEFAULT;
}

/** Returns the key of a row in its family. */
export function storedKeyOfRow(row: Uint8Array, family = familyOfRow(row)): Uint8Array {
  return family === FAMILY_DEFAULT ? row : row.subarray(SECTION_BYTES);
}

/** The inverse of `storedKeyOfRow`. */
export function rowOfStored(family: number, key: Uint8Array): Uint8Array {
  if (family === FAMILY_ELEMENTS) return Buffer.concat([LOCAL_ELEMENT_ROWS.start, key]);
  return family === FAMILY_OWNERS ? Buffer.concat([LOCAL_PARENT_ROWS.start, key]) : key;
}

/** A span that starts among the rows of local collections is cut at the end of its section. */
export function storedSpanOf({ start, end }: RowSpan): StoredSpan {
  const family = familyOfRow(start);
  if (family === FAMILY_DEFAULT) return { family, start, end };
  const isBounded = end !== undefined && familyOfRow(end) === family;
  return {
    family,
    start: storedKeyOfRow(start, family),
    end: isBounded ? storedKeyOfRow(end, family) : undefined,
  };
}
