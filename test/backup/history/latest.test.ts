/** What a restore of the latest state does about each thing in a target that may be newer than the end of the log. */

import { describe, expect, it } from 'vitest';
import { tableName } from '../../../src/backup/cluster-backup.js';
import { recordName } from '../../../src/backup/format.js';
import { chainIds, encodeChain } from '../../../src/backup/log/chain.js';
import { decodeChunk, encodeChunk } from '../../../src/backup/log/chunk.js';
import { chainId, chainName, endName, headName } from '../../../src/backup/log/layout.js';
import { type RestoreOptions, restoreWith } from '../../../src/backup/restore/restore-workdir.js';
import { openTarget } from '../../../src/backup/target/target.js';
import { openDb } from '../../../src/library/embedded/open.js';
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
  const restore = (options: RestoreOptions = {}) =>
    restoreWith(createDbEnv(2, env.fs.killClone()), TARGET, '/new', options, TINY);
  const close = (): Promise<void> => drive(env.clock, db.close());
  return { env, db, store, chain, restore, close, loggedMs: env.clock.nowMs() };
}

type Followed = Awaited<ReturnType<typeof following>>;

const addClusterBackup = ({ store, loggedMs }: Followed, leadMs: number): Promise<void> =>
  store.put(recordName(2), clusterRecord(2, loggedMs + leadMs, 1));

type Addition = [string, RegExp, (target: Followed) => Promise<void>];

const REFUSED: Addition[] = [
  ['the backup of a cluster', /of cluster .*--choose 2/, (target) => addClusterBackup(target, WEEK_MS)],
  ['a later backup whose clock is behind', /--choose 2/, (target) => addClusterBackup(target, -10_000)],
  ['an unreadable record', /000002\.backup/, ({ store }) => store.put(recordName(2), JUNK)],
  ['a lost head', /head of the log is missing/, ({ store, chain }) => store.remove(headName(chain))],
];

const UNREACHABLE: Addition[] = [
  [
    'a chain without a base',
    /a later change log of shop/,
    ({ store }) =>
      store.put(chainName(chainId(9, 'a'.repeat(16))), encodeChain({ kind: 'cluster', id: '7', name: 'shop' })),
  ],
  ['a gap at the end', /gap in the log \(why\)/, ({ store, chain }) => store.put(endName(chain), Buffer.from('why'))],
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
  it.each(REFUSED)('refuses %s, and never reports an empty target', async (_, message, add) => {
    const target = await following();
    await target.close();
    await add(target);
    await expect(target.restore()).rejects.toMatchObject({
      code: expect.stringMatching(/NOKV_INVALID|NOKV_CORRUPTION/) as string,
      message: expect.stringMatching(message) as string,
    });
    expect(await target.restore({ id: 1 })).toMatchObject({ id: 1 });
  });

  it.each(UNREACHABLE)('reports %s, which no restore can reach', async (_, warning, add) => {
    const target = await following();
    await target.close();
    await add(target);
    expect((await target.restore()).warning).toMatch(warning);
  });

  it('ignores older backups of a cluster, and an unfinished backup', async () => {
    const target = await following();
    await addClusterBackup(target, -WEEK_MS);
    await target.db.backup(TARGET);
    await target.db.put('last', '1');
    await target.close();
    await target.store.put(tableName('a', 1), JUNK);
    expect(await target.restore()).not.toHaveProperty('warning');
  });

  it('prefers the log to a later backup that provably has no later write', async () => {
    const { env, db, restore } = await following();
    env.clock.jumpWall(1000);
    await db.backup(TARGET);
    expect(await restore()).toMatchObject({ id: 1, atMs: expect.any(Number) as number });
  });

  it('says so if no log continues the named backup', async () => {
    const target = await following();
    await addClusterBackup(target, WEEK_MS);
    await expect(target.restore({ at: 'latest', id: 2 })).rejects.toMatchObject({
      code: 'NOKV_NOT_FOUND',
      hint: expect.stringContaining('No change log continues backup 2') as unknown,
    });
  });

  it('takes a backup that continues the log, unless the base is named', async () => {
    const { db, restore } = await following();
    await db.put('not logged yet', '1');
    await db.backup(TARGET);
    expect(await restore()).toMatchObject({ id: 2 });
    expect(await restore({ at: 'latest', id: 1 })).toMatchObject({ id: 1 });
  });
});
