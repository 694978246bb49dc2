/**
 * What may follow the beginning of a key, for those who type one: keys, cut behind their next separator, so that millions of them are a
 * few. It looks for each one by itself and reads no values.
 */
import type { RowStore } from '../../api/row-store.js';

/** As many as a person looks at. */
const CANDIDATES_MAX = 40;
const SEPARATORS = new Set(new TextEncoder().encode(':/|#\0'));

/**
 * In the order of keys. When there are more than a few, the last one is the last of all: what all of them begin with is then true of every
 * key. `isLate` ends it early, with what there is.
 */
export async function keyCandidates(
  rows: Pick<RowStore, 'scan'>,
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
      return last === undefined ? found : [...found, cutBehind(last, prefix.length)];
    }
    const candidate = cutBehind(key, prefix.length);
    found.push(candidate);
    const next = candidate.length === key.length ? withZero(key) : successor(candidate);
    if (next === undefined) return found;
    from = next;
  }
  // Half of them would complete to something that others do not begin with.
  return [];
}

const within = (prefix: Uint8Array) => (prefix.length === 0 ? {} : { prefix });

async function oneKey(
  rows: Pick<RowStore, 'scan'>,
  range: { prefix?: Uint8Array; gte?: Uint8Array; reverse?: boolean },
): Promise<Uint8Array | undefined> {
  const { gte, ...rest } = range;
  const bounds = gte === undefined || gte.length === 0 ? rest : { ...rest, gte };
  for await (const [row] of rows.scan({ ...bounds, limit: 1, keysOnly: true })) return row?.key;
  return undefined;
}

function cutBehind(key: Uint8Array, at: number): Uint8Array {
  const found = key.subarray(at).findIndex((byte) => SEPARATORS.has(byte));
  return found < 0 ? key : key.slice(0, at + found + 1);
}

function withZero(key: Uint8Array): Uint8Array {
  const next = new Uint8Array(key.length + 1);
  next.set(key);
  return next;
}

/** The first key behind all that begin with `prefix`; undefined: there is none. */
function successor(prefix: Uint8Array): Uint8Array | undefined {
  const last = prefix.findLastIndex((byte) => byte !== 0xff);
  if (last < 0) return undefined;
  const next = prefix.slice(0, last + 1);
  next[last] = (next[last] as number) + 1;
  return next;
}
