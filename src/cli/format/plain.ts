/**
 * Converts values that JSON.stringify would reject or mangle. Bytes become base64, with a sibling field `NAME_utf8` if
 * they are printable text. A bigint becomes a string and a Set a list. A Map becomes an object if its keys are strings,
 * and a list of pairs otherwise.
 */

import { base64Of } from '../../base/bytes/bytes.js';
import { printableText } from '../../base/text/escaped-text.js';

/** Returns a copy of `value` that JSON.stringify prints without loss. `value` must have no cycles. */
export function toPlain(value: unknown): unknown {
  if (typeof value === 'bigint') return value.toString();
  if (typeof value !== 'object' || value === null) return value;
  if (value instanceof Uint8Array) return base64Of(value);
  if (value instanceof Map) return plainMap(value);
  if (Array.isArray(value) || value instanceof Set) return Array.from(value, toPlain);
  if (value instanceof Date) return value.toISOString();
  return plainObject(Object.entries(value));
}

function plainMap(map: ReadonlyMap<unknown, unknown>): unknown {
  const entries = [...map];
  return entries.every((entry): entry is [string, unknown] => typeof entry[0] === 'string')
    ? plainObject(entries)
    : entries.map(([key, value]) => [toPlain(key), toPlain(value)]);
}

function plainObject(entries: Iterable<[string, unknown]>): Record<string, unknown> {
  const plain: Record<string, unknown> = {};
  for (const [name, value] of entries) {
    plain[name] = toPlain(value);
    if (!(value instanceof Uint8Array)) continue;
    const text = printableText(value);
    if (text !== undefined) plain[`${name}_utf8`] = text;
  }
  return plain;
}
