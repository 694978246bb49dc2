/** A row and all its entries change and expire together, also in an index with `ignoreCase`, `each` and `sparse`. */

import { expect } from 'vitest';
import type { DefinedCollection } from '../../../src/library/types/database.js';
import { ALIASES } from '../../library/indexes/fixture.js';
import { endOf, guaranteeUnless, type Program } from './guarantee.js';

const guarantee = guaranteeUnless('has no indexes');
const usersOf = ({ rows }: Program) => rows as unknown as DefinedCollection<string, { aliases: string[] }>;

guarantee('one of two writers gets an element, and keeps all its entries through a power loss', async (scene) => {
  await usersOf(scene).index('aliases', ALIASES);
  const ends = await Promise.all([
    endOf(usersOf(scene).put('a', { aliases: ['a', 'Ada'] }, { durability: 'disk' })),
    endOf(usersOf(scene.other).put('z', { aliases: ['ADA', 'z'] }, { durability: 'disk' })),
  ]);
  expect(ends.toSorted()).toEqual(['NOKV_DUPLICATE none', 'ok']);
  scene.form.cutPower();
  const index = await usersOf(await scene.restart()).index('aliases', ALIASES);
  const key = ends[0] === 'ok' ? 'a' : 'z';
  expect((await index.page()).rows).toMatchObject([{ key }, { key }]);
});

guarantee('the entries of all elements follow the expiry of their row', async (scene) => {
  const users = usersOf(scene);
  await users.put('a', { aliases: ['A1', 'A2'] }, { ttlMs: 3000 });
  await users.put('b', { aliases: ['B1', 'B2'] }, { ttlMs: 3000 });
  const index = await users.index('aliases', ALIASES);
  await users.put('a', { aliases: ['a2', 'a3'] }, { keepExpiry: true });
  await users.put('b', { aliases: ['b2', 'b3'] });
  await scene.advance(3500);
  await usersOf(scene.other).put('z', { aliases: ['a1', 'a2', 'a3', 'b1'] });
  expect((await index.page()).rows.map(({ key }) => key).join('')).toBe('zzzzbb');
});
