/** Finds text in a decoded value, at any depth and ignoring case. */

import { asBuffer } from '../../base/bytes/bytes.js';

/**
 * Bytes are decoded in windows of this size, because the text of a large value may exceed the maximum length of a
 * string.
 */
const WINDOW_BYTES = 1024 * 1024;
/** The most bytes that one character takes in UTF-8. */
const CHARACTER_BYTES_MAX = 4;
/**
 * A search starts to remember the objects that it has visited after this many. Cycles end that way, and small rows pay
 * nothing.
 */
const UNTRACKED_OBJECTS = 256;

/**
 * Returns a test of whether a value contains `text` in a string, a number, a date or UTF-8 bytes. Field names are not
 * searched.
 */
export function textSearch(text: string): (value: unknown) => boolean {
  // Every special character is escaped, so the pattern is a literal. It folds case as Unicode does, without copying
  // each string.
  const literal = new RegExp(RegExp.escape(text), 'iu');
  const overlapBytes = text.length * CHARACTER_BYTES_MAX;
  // Formatting numbers and dates is slow, and most text cannot occur in them.
  const canBeInNumber = /^[-+.\de]*$/i.test(text) || literal.test('NaN -Infinity');
  const canBeInDate = /^[-+.:\dTZ]*$/i.test(text);

  const isInLeaf = (leaf: unknown): boolean => {
    if (typeof leaf === 'string') return literal.test(leaf);
    if (typeof leaf === 'number' || typeof leaf === 'bigint') return canBeInNumber && literal.test(String(leaf));
    // eslint-disable-next-line no-restricted-globals -- the type of a value, not the current time
    if (leaf instanceof Date) return canBeInDate && !Number.isNaN(leaf.getTime()) && literal.test(leaf.toISOString());
    if (!(leaf instanceof Uint8Array)) return false;
    const bytes = asBuffer(leaf);
    for (let at = 0; at === 0 || at < bytes.length; at += WINDOW_BYTES) {
      if (literal.test(bytes.toString('utf8', at, at + WINDOW_BYTES + overlapBytes))) return true;
    }
    return false;
  };

  return (value) => {
    if (!isContainer(value)) return isInLeaf(value);
    const pending: object[] = [value];
    let visited: Set<object> | undefined;
    for (let count = 0, next = pending.pop(); next !== undefined; next = pending.pop()) {
      if (++count > UNTRACKED_OBJECTS) {
        visited ??= new Set();
        if (visited.has(next)) continue;
        visited.add(next);
      }
      for (const property of propertiesOf(next)) {
        if (isContainer(property)) pending.push(property);
        else if (isInLeaf(property)) return true;
      }
    }
    return false;
  };
}

/** True for an object that has fields or elements. Dates and bytes are single values. */
export function isContainer(value: unknown): value is object {
  return (
    typeof value === 'object' &&
    value !== null &&
    // eslint-disable-next-line no-restricted-globals -- the type of a value, not the current time
    !(value instanceof Date) &&
    !ArrayBuffer.isView(value)
  );
}

function propertiesOf(container: object): readonly unknown[] {
  if (Array.isArray(container)) return container;
  if (container instanceof Map || container instanceof Set) return [...container.values()];
  return Object.values(container);
}
