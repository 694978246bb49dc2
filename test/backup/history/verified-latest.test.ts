/** A target is not sound if a restore without options would refuse, or would miss a change log. */

import { describe, expect, it } from 'vitest';
import { chainIds } from '../../../src/backup/log/chain.js';
import { chainFolder, chainName, floorName } from '../../../src/backup/log/layout.js';
import { openTarget } from '../../../src/backup/target/target.js';
import { verifyWith } from '../../../src/backup/verify-backups.js';
import { Site, TARGET } from './site-fixture.js';

const verify = (site: Site, id?: number) => verifyWith(site.nextProcess(), TARGET, { id });

describe('a change log without its .chain object', () => {
  async function lose() {
    const site = new Site();
    await site.run('/db', 'a');
    const store = await openTarget(site.env, TARGET);
    const [chain = ''] = await chainIds(store);
    await store.remove(chainName(chain));
    return { site, store, chain };
  }

  it('fails a verification and a restore of the latest state, but not those of one backup', async () => {
    const { site, chain } = await lose();
    const file = `${TARGET}/${chainName(chain)}`;
    expect(await verify(site)).toMatchObject({ isSound: false, damage: [{ file }] });
    for (const request of [{}, { choose: 1 }]) {
      await expect(site.restore(request)).rejects.toMatchObject({
        code: 'NOKV_CORRUPTION',
        message: expect.stringContaining(file),
        hint: expect.stringContaining('folder'),
      });
    }
    expect((await verify(site, 1)).isSound).toBe(true);
    expect(await site.answers({ id: 1 })).toEqual(['']);
  });

  it('does not prevent the restore of a later log of the same database', async () => {
    const { site } = await lose();
    await site.run('/db', 'b');
    expect((await site.restore({})).keys).toBe('a b');
    expect((await verify(site)).isSound).toBe(false);
  });

  it.each(['a full backup', 'a log'])('keeps its base through a prune after %s', async (later) => {
    const { site, chain } = await lose();
    await (later === 'a log' ? site.run('/db', 'b') : site.backUp('/db', 'b'));
    for (const acrossDatabases of [false, true]) {
      await expect(site.prune(1, acrossDatabases)).rejects.toMatchObject({
        code: 'NOKV_CORRUPTION',
        message: expect.stringContaining(chainName(chain)),
        hint: expect.stringMatching(/^Nothing was pruned.*folder/),
      });
    }
    expect(await site.answers({ id: 1 })).toEqual(['']);
    const store = await openTarget(site.env, TARGET);
    for (const { name } of await store.list(chainFolder(chain))) await store.remove(name);
    expect((await site.prune(1)).removed).toEqual([1]);
  });

  it.each(['its folder is removed', 'a prune has marked it'])('is given up once %s', async (how) => {
    const { site, store, chain } = await lose();
    if (how === 'a prune has marked it') await store.put(floorName(chain, Number.MAX_SAFE_INTEGER), new Uint8Array(0));
    else for (const { name } of await store.list(chainFolder(chain))) await store.remove(name);
    expect((await verify(site)).isSound).toBe(true);
    expect(await site.answers({})).toEqual(['']);
  });
});

it('fails the verification of a target with several histories until one is chosen', async () => {
  const site = new Site();
  await site.run('/db', 'a');
  await site.restore({}, '/drill');
  await site.run('/db', 'b');
  await site.backUp('/drill');
  expect(await verify(site)).toMatchObject({
    isSound: false,
    damage: [],
    undecided: expect.stringMatching(/several histories.*--choose 1.*--choose 2/),
  });
  expect((await verify(site, 2)).isSound).toBe(true);
  expect((await site.restore({ choose: 1 })).keys).toBe('a b');
  expect((await verify(site)).isSound).toBe(true);
});
