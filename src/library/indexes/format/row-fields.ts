/** Reads the fields of a decoded row for keys, indexes and queries. */

import { isDate, isMap, isSet } from 'node:util/types';
import { isBytes } from '../../../base/realms.js';

/** Stands for the value of a row that cannot be decoded. Such a row has no entries. */
export const UNREADABLE = Symbol('unreadable');

/** Stands for a field whose path leads into the elements of an array. */
export const INSIDE_ARRAY = Object.freeze({});

/**
 * Returns the field at a path. A missing field counts as null. If the path leads into the elements of a list or a map,
 * the result cannot be indexed. A null would hide the row from lookups, and exempt it from uniqueness.
 */
export function fieldAt(value: unknown, path: readonly string[]): unknown {
  let field = value;
  for (const part of path) {
    if (typeof field !== 'object' || field === null) return null;
    if (!Object.hasOwn(field, part)) return missingIn(field, part);
    field = (field as Record<string, unknown>)[part];
  }
  return field ?? null;
}

/** A position after the end of an array is an ordinary missing field. */
function missingIn(container: object, part: string): object | null {
  if (Array.isArray(container)) return /^\d+$/.test(part) ? null : INSIDE_ARRAY;
  return isMap(container) || isSet(container) ? container : null;
}

export const isIndexable = (field: unknown): boolean =>
  typeof field !== 'object' || field === null || isDate(field) || isBytes(field);
