/** A restore of the latest state refuses or warns unless everything else in the target is shown to be no newer. */

import { describe, expect, it } from 'vitest';
import { openDb } from '../../../src/api/open.js';
import { tableName } from '../../../src/backup/cluster-backup.js';
import { recordName } from '../../../src/backup/format.js';
import { chainIds, encodeChain } from '../../../src/backup/log/chain.js';
import { decodeChunk, encodeChunk } from '../../../src/backup/log/chunk.js';
import { chainId, chainName, endName, headName } from '../../../src/backup/log/layout.js';
import { type RestoreOptions, restoreWith } from '../../../src/backup/restore/restore-workdir.js';
import { openTarget } from '../../../src/backup/target/target.js';
import { createDbEnv, TINY } from '../../engine/db-fixture.js';
import { clusterRecord, drive } from '../log/log-fixture.js';

const TARGET = '/backups';
const WEEK_MS = 7 * 86_400_000;
const JUNK = new Uint8Array(1);

async function following() {
  const env = createDbEnv(1);
  const db = await openDb(env, '/db', TINY);
  await db.put('in the base', '1');
  const follower = await db.followBackup(TARGET);
  await drive(env.clock, follower.checkpoint());
  await db.put('in the log', '1');
  await drive(env.clock, follower.checkpoint());
  const store = await openTarget(env, TARGET);
  const [chain = ''] = await chainIds(store);
  const warningOf = async (options: RestoreOptions = { at: 'latest' }) =>
    (await restoreWith(createDbEnv(2, env.fs.killClone()), TARGET, '/new', options, TINY)).warning;
  const close = (): Promise<void> => drive(env.clock, db.close());
  return { env, db, store, chain, warningOf, close, loggedMs: env.clock.nowMs() };
}

type Followed = Awaited<ReturnType<typeof following>>;

const addClusterBackup = ({ store, loggedMs }: Followed, leadMs: number): Promise<void> =>
  store.put(recordName(2), clusterRecord(2, loggedMs + leadMs, 1));

const ADDITIONS: [string, RegExp, (target: Followed) => Promise<void>][] = [
  ['the backup of a cluster', /backup 2 of .*, from a cluster/, (target) => addClusterBackup(target, WEEK_MS)],
  ['a later backup whose clock is behind', /backup 2 of/, (target) => addClusterBackup(target, -10_000)],
  [
    'a backup that was taken without the follower',
    /backup 2 of [^,]*;/,
    async ({ env }) => {
      await using db = await openDb(createDbEnv(3, env.fs), '/db', TINY);
      await db.put('not logged', '1');
      await db.backup(TARGET);
    },
  ],
  ['an unreadable record', /000002\.backup/, ({ store }) => store.put(recordName(2), JUNK)],
  ['an unfinished backup', /1 file of a backup/, ({ store }) => store.put(tableName('a', 1), JUNK)],
  [
    'a chain without a base',
    /another change log, of shop/,
    ({ store }) =>
      store.put(chainName(chainId(9, 'a'.repeat(16))), encodeChain({ kind: 'cluster', id: '7', name: 'shop' })),
  ],
  ['a gap at the end', /gap in the log \(why\)/, ({ store, chain }) => store.put(endName(chain), Buffer.from('why'))],
  ['a lost head', /head of the log is missing/, ({ store, chain }) => store.remove(headName(chain))],
  [
    'a part of a transaction',
    /logged only in part/,
    async ({ store, chain }) => {
      const { header } = decodeChunk((await store.get(headName(chain))) ?? JUNK, 'head');
      const { info, bytes } = encodeChunk({ ...header, point: undefined }, JUNK);
      await store.put(info.name, bytes);
    },
  ],
];

describe('a restore of the latest state', () => {
  it.each(ADDITIONS)('warns about %s', async (_, warning, add) => {
    const target = await following();
    await target.close();
    await add(target);
    expect(await target.warningOf()).toMatch(warning);
    expect(await target.warningOf({ at: 'latest', id: 1 })).toMatch(warning);
  });

  it('does not warn about older backups of any source', async () => {
    const target = await following();
    await addClusterBackup(target, -WEEK_MS);
    await target.db.backup(TARGET);
    await target.db.put('last', '1');
    await target.close();
    expect(await target.warningOf()).toBeUndefined();
    expect(await target.warningOf({ at: 'latest', id: 1 })).toBeUndefined();
  });

  it('does not warn about a later backup that provably has no later write', async () => {
    const { env, db, warningOf } = await following();
    env.clock.jumpWall(1000);
    await db.backup(TARGET);
    expect(await warningOf()).toBeUndefined();
  });

  it('says so if no log continues the named backup', async () => {
    const target = await following();
    await addClusterBackup(target, WEEK_MS);
    await expect(target.warningOf({ at: 'latest', id: 2 })).rejects.toMatchObject({
      code: 'NOKV_NOT_FOUND',
      hint: expect.stringContaining('No change log continues backup 2') as unknown,
    });
  });

  it('refuses while a backup provably continues the log, unless the base is named', async () => {
    const { db, warningOf, close } = await following();
    await db.put('not logged yet', '1');
    await db.backup(TARGET);
    await expect(warningOf()).rejects.toThrow('backup 2 is newer');
    expect(await warningOf({ at: 'latest', id: 1 })).toContain('backup 2 of');
    await close();
    expect(await warningOf()).toBeUndefined();
  });
});
