/** Which callers of a gateway's metrics port may learn the names of its keys. */

import { expect, it } from 'vitest';
import { passwordOf } from '../../base/auth/catalogs.js';
import { withUsers } from './acl-fixture.js';

it('only a caller who could read every key over Redis may see their names', async () => {
  const { peers, root } = await withUsers({ app: { write: ['a:'] }, all: { read: [''] } });
  const { acl } = peers.gateway;
  const mayRead = (user: string, password = passwordOf(user)): Promise<boolean> =>
    acl.mayReadAllKeys('127.0.0.1:1', { user, password: Buffer.from(password) });
  expect([await acl.mayReadAllKeys('127.0.0.1:1'), await acl.mayReadAllKeys('10.0.0.1:1')]).toEqual([true, false]);
  await root.ask('ACL SETUSER default off');
  expect(await acl.mayReadAllKeys('127.0.0.1:1')).toBe(false);
  expect([await mayRead('all'), await mayRead('app'), await mayRead('all', 'wrong')]).toEqual([true, false, false]);
});
