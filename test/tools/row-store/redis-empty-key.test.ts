import { expect, it } from 'vitest';
import { REPLICATED_SYSTEM_FAMILY, SYSTEM_FAMILY } from '../../../src/base/arguments/families.js';
import type { RowRange } from '../../../src/engine/requests.js';
import { EMPTY_KEY } from '../../../src/redis/backend/embedded/layout.js';
import { DbRows } from '../../../src/tools/row-store/db-rows.js';
import { exportedPages } from '../../../src/tools/row-store/redis-empty-key.js';
import { serve } from '../../redis/backend/embedded/backend-fixture.js';

it.each([
  ['a database', SYSTEM_FAMILY],
  ['a node', REPLICATED_SYSTEM_FAMILY],
])('an export of %s has the empty key of Redis when its range does', async (_, columnFamily) => {
  const { db } = await serve();
  await db.put(EMPTY_KEY, 'R', { columnFamily });
  await db.put('a', 'A');
  const values = async (range: RowRange): Promise<string> => {
    let text = '';
    for await (const page of exportedPages(new DbRows(db), range)) {
      for (const { value } of page) text += Buffer.from(value).toString();
    }
    return text;
  };
  expect(await values({ prefix: '' })).toBe('RA');
  expect(await values({ lt: 'a' })).toBe('R');
  expect(await values({ limit: 1 })).toBe('R');
  expect(await values({ gte: 'a' })).toBe('A');
  expect(await values({ limit: 0 })).toBe('');
  expect(await values({ columnFamily: 'lock' })).toBe('');
});
