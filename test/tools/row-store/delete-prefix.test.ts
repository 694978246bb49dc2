/** deletePrefix. */

import { expect, it } from 'vitest';
import { openDb } from '../../../src/engine/db.js';
import { DbRows } from '../../../src/tools/row-store/db-rows.js';
import { deletePrefix } from '../../../src/tools/row-store/delete-prefix.js';
import { createDbEnv } from '../../engine/db-fixture.js';

it('deletes what begins with the prefix and nothing else, also at the end of all keys', async () => {
  await using db = await openDb(createDbEnv(), '/db');
  const keys = ['61', '61ff', '61ffff', '61ffff00', '62', 'fe', 'ff', 'ff00', 'ffff', 'ffff01'];
  for (const prefix of ['61', '61ff', 'ff', 'ffff', '00']) {
    for (const key of keys) await db.put(Buffer.from(key, 'hex'), '');
    await deletePrefix(new DbRows(db), Buffer.from(prefix, 'hex'), 'default');
    const left = [...db.scan()].map(({ key }) => Buffer.from(key).toString('hex'));
    expect(left, prefix).toEqual(keys.filter((key) => !key.startsWith(prefix)));
  }
});
