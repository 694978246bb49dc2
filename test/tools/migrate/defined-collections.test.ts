/** A defined collection stays consistent when its database becomes a store of a cluster, and when it comes back. */

import { expect, it } from 'vitest';
import { openDb } from '../../../src/library/embedded/open.js';
import {
  aliasedUserAt,
  ALIASES,
  CITY,
  defineUsers,
  EMAIL,
  expectIndexesToMatch,
  putUsers,
  type Users,
} from '../../library/indexes/fixture.js';
import { again, during, ENGINE, envOn, migrate, rollBack, WORKDIR } from './standalone-db.js';

it('keeps the rows, the entries and the definition', async () => {
  const env = envOn(1);
  const withUsers = async (readOnly: boolean, work: (users: Users) => Promise<void>): Promise<void> => {
    const db = await openDb(again(env), WORKDIR, { ...ENGINE, readOnly });
    await work(await defineUsers(db));
    await db.close();
  };
  const fill = async (users: Users): Promise<void> => {
    await users.index('email', EMAIL);
    await users.index('city', CITY);
    await users.index('aliases', ALIASES);
    await putUsers(users, 20, aliasedUserAt);
  };
  const verify = async (users: Users): Promise<void> => {
    expect(await users.check()).toMatchObject({
      rows: 20,
      indexes: [{ entries: 20 }, { entries: 20 }, { entries: 20 }],
    });
    await expectIndexesToMatch(users);
  };
  await during(env, withUsers(false, fill));
  await migrate(env);
  await during(env, withUsers(true, verify));
  await rollBack(env);
  await during(env, withUsers(false, verify));
});
