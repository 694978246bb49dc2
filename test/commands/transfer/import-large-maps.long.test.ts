/** The checks of a merge in a collection whose maps have more names than the import keeps in memory. */

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, vi } from 'vitest';
import Import from '../../../src/commands/import.js';
import { StoredShape } from '../../../src/tools/decoded-rows/stored-shape.js';
import { commandTarget } from '../support/command-target.js';
import { runInProcess } from '../support/in-process.js';

/** Stores the rows under the keys "0000", "0001" and so on. Returns a function that merges one line into them. */
async function collectionOf(rows: readonly object[]) {
  const { home, target, program } = await commandTarget('a workdir');
  await program(async (db) => {
    const users = await db.define<string, object>('users', { keyEncoding: 'ordered', valueEncoding: 'msgpack' });
    await users.batch(rows.map((value, i) => ({ type: 'put', key: String(i).padStart(4, '0'), value })));
  });
  return async (line: object) => {
    const file = join(home, 'rows.jsonl');
    writeFileSync(file, JSON.stringify(line));
    const flags = ['--collection', 'users', '--key-column', 'id', '--merge'];
    const { status, stderr } = await runInProcess(Import, [file, ...flags, ...target]);
    return status === 0 ? 'merged' : stderr.replace(/\s+/g, ' ');
  };
}

const mapOf = (count: number, value: unknown): object =>
  Object.fromEntries(Array.from({ length: count }, (_, i) => [`${i}@x`, value]));

it.each([
  ['numbers', mapOf(110_000, 1)],
  ['objects', mapOf(11_000, mapOf(12, 1))],
])('checks the fields that follow a large map of %s', async (_, votes) => {
  const merge = await collectionOf([{ votes }, { addr: { city: 'Rome' } }, { addr: { city: 'Oslo', zip: '1' } }]);
  expect(await merge({ id: '0002', addr: { zip: 2 } })).toMatch(/"addr.zip", the file has numbers/);
  expect(await merge({ id: '0001', addr: { zap: '2' } })).toMatch(/no stored row has the field "addr.zap"/);
  expect(await merge({ id: '0001', 'addr.zip': '2' })).toBe('merged');
});

it('claims no absence of a name that it has not kept, and compares its type with the stored row', async () => {
  const long = 'n'.repeat(300);
  const merge = await collectionOf([{ votes: mapOf(110_000, 1), [long]: 1 }, { votes: {} }]);
  expect(await merge({ id: '0001', 'votes.109999@x': 1 })).toMatch(/cannot tell whether .* --allow new-fields/);
  expect(await merge({ id: '0001', [long]: 1 })).toMatch(/cannot tell whether/);
  expect(await merge({ id: '0000', votes: { '109999@x': '2' } })).toMatch(/the file has text/);
  expect(await merge({ id: '0000', votes: { '109999@x': 2, other: 1 } })).toBe('merged');
});

it('adds a name to a map after a sample, but reads all rows before it refuses a field', async () => {
  const rows = Array.from({ length: 2500 }, (_, i) => ({ votes: { [`user${i}`]: 1 }, addr: { zip: 1 } }));
  const merge = await collectionOf([...rows, { addr: { city: 'Rome' } }]);
  for (const id of ['0000', '2500']) {
    const readMore = vi.spyOn(StoredShape.prototype, 'readMore');
    expect(await merge({ id, votes: { [`new${id}`]: 1 } })).toBe('merged');
    expect(readMore).toHaveBeenCalledTimes(1);
  }
  expect(await merge({ id: '2400', votes: { user2400: '1' } })).toMatch(/the file has text/);
  expect(await merge({ id: '0000', addr: { city: 'Oslo' } })).toBe('merged');
  expect(await merge({ id: '0000', addr: { zap: 1 } })).toMatch(/no stored row has the field/);
});
