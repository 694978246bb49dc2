/**
 * A database that was restored while its original still followed the target may lack the last writes of that original.
 */

import { expect, it } from 'vitest';
import { restoreWith } from '../../../src/backup/restore/restore-workdir.js';
import { openDb } from '../../../src/library/embedded/open.js';
import { TINY } from '../../engine/db-fixture.js';
import { drive } from '../log/log-fixture.js';
import { LATEST, Site, TARGET } from './site-fixture.js';

it('advises a new restore only to a restored database that has not followed yet', async () => {
  const site = new Site();
  const old = await site.open('/db');
  await old.follow();
  const { env } = site;
  const hintOf = async (workdir: string): Promise<unknown> => {
    const db = await openDb(env, workdir, TINY);
    const error: unknown = await drive(
      env.clock,
      db.followBackup(TARGET).catch((reason: unknown) => reason),
    );
    await drive(env.clock, db.close());
    expect(error).toMatchObject({ code: 'NOKV_LOCKED' });
    return (error as { hint: string }).hint;
  };
  await restoreWith(env, TARGET, '/new', LATEST, TINY);
  expect(await hintOf('/new')).toMatch(/delete this workdir and restore again/);
  expect(await hintOf('/other')).toBe('Wait until that process has finished, or stop it');
});
