/**
 * Reads a name with dots, such as address.zip, as the path of a nested field. A field that has dots in its own name
 * takes precedence, at every level. Only own properties count, so __proto__ is a name like any other.
 */

import { type Fields, isPlainObject } from './row-fields.js';

/** A deep merge descends at most this many levels. */
export const MERGE_DEPTH_MAX = 100;

/** True for a name such as address.zip. A header such as "No. of seats" or "Qty." is not a path. */
export function isPath(name: string): boolean {
  return name.includes('.') && !/(^|[\s.])\.|\.(\s|$)/.test(name);
}

/** True for a part of a path that can be the position of an element in a list. */
export function isPosition(part: string): boolean {
  return /^(0|[1-9]\d*)$/.test(part);
}

/** True for the values that an empty cell can become. */
export function isBlank(value: unknown): boolean {
  return value === undefined || value === null || (typeof value === 'string' && value.trim() === '');
}

/**
 * Splits a name into the field of an object at which it begins, and the rest. `has` tells whether the object has a
 * field.
 */
export function firstStep(name: string, has: (name: string) => boolean): [field: string, rest?: string] {
  if (has(name) || !isPath(name)) return [name];
  const parts = name.split('.', MERGE_DEPTH_MAX);
  while (parts.length > 1 && !has(parts.join('.'))) parts.pop();
  const field = parts.join('.');
  return [field, name.slice(field.length + 1)];
}

/** Returns the field of a row that a column names, or undefined if the row lacks it. A column may be a path. */
export function fieldAt(row: unknown, column: string): { readonly value: unknown } | undefined {
  let [value, rest]: [unknown, string | undefined] = [row, column];
  while (rest !== undefined) {
    if (!isPlainObject(value)) return undefined;
    const parent: Fields = value;
    const has = (name: string): boolean => Object.hasOwn(parent, name);
    const step: [string, string?] = firstStep(rest, has);
    if (!has(step[0])) return undefined;
    [value, rest] = [parent[step[0]], step[1]];
  }
  return { value };
}

/**
 * Returns the paths of the values that are lost if the object `after` replaces the object `before` at `path`. A field
 * that is null has no value.
 */
export function droppedPaths(path: readonly string[], before: unknown, after: unknown): string[] {
  if (!isPlainObject(before) || !isPlainObject(after) || path.length >= MERGE_DEPTH_MAX) return [];
  return Object.entries(before).flatMap(([name, value]) => {
    // Any other value than an object erases all fields of the object that it replaces.
    if (Object.hasOwn(after, name)) {
      return droppedPaths([...path, name], value, isPlainObject(after[name]) ? after[name] : {});
    }
    return value === undefined || value === null ? [] : [[...path, name].join('.')];
  });
}
