/** The table of the rows that read groups declare. */

import { expect, it } from 'vitest';
import { hashEncodedKey } from '../../../../src/engine/key.js';
import { DeclaredRows } from '../../../../src/redis/backend/cluster/declared-rows.js';
import { LOCAL_ELEMENT_ROWS } from '../../../../src/redis/rows/row-keys.js';

/** Returns a table in which each key has itself as its value. */
function tableOf(keys: readonly Uint8Array[]): DeclaredRows {
  const table = new DeclaredRows([{ keys }]);
  for (const bytes of table.keys) table.values.push({ bytes, expiresAt: 0 });
  return table;
}

const numbered = (count: number): Buffer[] => Array.from({ length: count }, (_, i) => Buffer.from(`key${i}`));

it('tells an absent row from one that it has not fetched', () => {
  const table = new DeclaredRows([{ keys: numbered(2) }, { keys: numbered(3) }]);
  expect(table.keys).toEqual(numbered(3));
  const value = { bytes: Buffer.from('value'), expiresAt: 0 };
  table.values.push(value, null);
  expect(numbered(4).map((key) => table.find(key))).toEqual([value, null, undefined, undefined]);
});

it('leaves out the keys of other column families, and long keys', () => {
  const keys = [Buffer.alloc(0), Buffer.concat([LOCAL_ELEMENT_ROWS.start, Buffer.from('a')]), Buffer.alloc(251)];
  expect(tableOf(keys).keys).toEqual([]);
});

it.each([
  ['more keys than fit into a request', numbered(5000), 4000],
  [
    'colliding keys',
    numbered(20_000)
      .filter((key) => hashEncodedKey(key, 0, key.length) % 256 === 0)
      .slice(0, 20),
    8,
  ],
])('finds the right row or none among %s', (_name, keys, kept) => {
  const table = tableOf(keys);
  const found = keys.filter((key) => table.find(Buffer.from(key)) !== undefined);
  expect(found).toHaveLength(kept);
  expect(found.every((key) => table.find(Buffer.from(key))?.bytes === key)).toBe(true);
});
