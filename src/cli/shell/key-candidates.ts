/**
 * Finds tab-completion candidates for a key prefix. Keys are cut after their next separator, so that millions of keys
 * collapse into a few candidates. Each candidate costs one seek, and no values are read.
 */

import { prefixEnd, successorOf } from '../../base/key-range.js';
import type { ShownPages, ShownRange } from '../../tools/decoded-rows/app-view.js';

interface KeySource {
  scan(range: ShownRange): ShownPages;
}

/** More candidates than this would not be useful on a screen. */
const CANDIDATES_MAX = 40;
/** Matches a string that would be read as other JSON, or that needs escapes. */
const NEEDS_QUOTES = /^\s*(-?[\d.]+([eE][+-]?\d+)?|true|false|null)?\s*$|^\s*['[{]|["\\\p{C}]/u;
const SEPARATORS = new Set(new TextEncoder().encode(':/|#\0'));

/**
 * Returns the candidates in key order. If there are too many, the list ends with the last candidate of all, so that the
 * common prefix of the list is also that of all matching keys. If `isLate` returns true before the search ends, the
 * result is empty.
 */
export async function keyCandidates(
  rows: KeySource,
  prefix: Uint8Array,
  isLate: () => boolean = () => false,
): Promise<Uint8Array[]> {
  const found: Uint8Array[] = [];
  let from = prefix;
  while (!isLate()) {
    const key = await oneKey(rows, { ...within(prefix), gte: from });
    if (key === undefined) return found;
    if (found.length === CANDIDATES_MAX) {
      const last = await oneKey(rows, { ...within(prefix), reverse: true });
      return last === undefined ? found : [...found, cutAfterSeparator(last, prefix.length)];
    }
    const candidate = cutAfterSeparator(key, prefix.length);
    found.push(candidate);
    const next = candidate.length === key.length ? successorOf(key) : prefixEnd(candidate);
    if (next === undefined) return found;
    from = next;
  }
  // A partial list could have a common prefix that the remaining keys do not share.
  return [];
}

/**
 * Like `keyCandidates`, for the strings among `ordered` keys, which `rows` shows as JSON. The prefix and the candidates
 * are plain text. A string such as "7" is left out, because without its quotes it names another key.
 */
export async function stringKeyCandidates(rows: KeySource, typed: Uint8Array): Promise<Uint8Array[]> {
  const prefix = Buffer.from(JSON.stringify(Buffer.from(typed).toString()));
  const keys: Uint8Array[] = [];
  for await (const page of rows.scan({ prefix, limit: CANDIDATES_MAX, keysOnly: true })) {
    keys.push(...page.map(({ key }) => key));
  }
  const last = await oneKey(rows, { prefix, reverse: true });
  const all = [...keys, ...(last === undefined ? [] : [last])].map((key): unknown =>
    JSON.parse(Buffer.from(key).toString()),
  );
  return [...new Set(all)].flatMap((key) =>
    typeof key === 'string' && !NEEDS_QUOTES.test(key) ? [Buffer.from(key)] : [],
  );
}

const within = (prefix: Uint8Array) => (prefix.length === 0 ? {} : { prefix });

async function oneKey(
  rows: KeySource,
  range: { prefix?: Uint8Array; gte?: Uint8Array; reverse?: boolean },
): Promise<Uint8Array | undefined> {
  const { gte, ...rest } = range;
  const bounds = gte === undefined || gte.length === 0 ? rest : { ...rest, gte };
  for await (const [row] of rows.scan({ ...bounds, limit: 1, keysOnly: true })) return row?.key;
  return undefined;
}

function cutAfterSeparator(key: Uint8Array, at: number): Uint8Array {
  const found = key.subarray(at).findIndex((byte) => SEPARATORS.has(byte));
  return found < 0 ? key : key.slice(0, at + found + 1);
}
