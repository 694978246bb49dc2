/** The copy of a drill follows the target while its original is stopped, and then the original starts again. */

import { describe, expect, it } from 'vitest';
import { removeDirectorySteps } from '../../../src/backup/restore/restore-directory.js';
import { runBlocking } from '../../../src/base/files/sync-steps.js';
import { Site } from './site-fixture.js';

const GAP = 'change log has a gap; a new full backup follows';

function remove(site: Site, workdir: string): void {
  runBlocking(removeDirectorySteps(site.nextProcess().fs, workdir));
}

/** Runs a drill. At the path of the original, as on another machine, its follower continues the same chain. */
async function drill(site: Site, workdir: string, ...keys: string[]): Promise<void> {
  site.copy('/db', '/aside');
  remove(site, '/db');
  await site.restore({}, workdir);
  await site.run(workdir, ...keys);
  remove(site, workdir);
  site.copy('/aside', '/db');
}

describe.each(['/drill', '/db'])('after a drill in %s', (workdir) => {
  it.each([true, false])('the original names the copy, and a choice keeps it (it was closed: %s)', async (isClosed) => {
    const site = new Site();
    const { put, follow, close } = await site.open('/db');
    const checkpoint = await follow();
    await put('a');
    await checkpoint();
    if (isClosed) await close();
    site.nextProcess();
    await drill(site, workdir, 'drill');
    // Up to here, the target has seen exactly the steps of a redeployment, which must work without a flag.
    expect(await site.answers({})).toEqual(['a drill']);
    await site.run('/db', 'b');
    expect(site.env.log.of(GAP)).toMatchObject([
      {
        fields: {
          message: expect.stringContaining('another copy of this database has continued') as string,
          hint: expect.stringContaining('--choose') as string,
        },
      },
    ]);
    expect(await site.answers({})).toEqual(['refused', 'a drill', 'a b']);
    await site.restore({ choose: workdir === '/db' ? 2 : 3 });
    expect(await site.answers({})).toEqual(['a b']);
  });

  it('a restored original is refused, and the first advice keeps it', async () => {
    const site = new Site();
    await site.run('/db', 'a');
    remove(site, '/db');
    await site.restore({}, '/db');
    await drill(site, workdir, 'drill');
    await expect(site.run('/db')).rejects.toMatchObject({
      code: 'NOKV_REFUSED',
      message: expect.stringContaining('another copy of this database has continued') as string,
      hint: expect.stringMatching(/^If the other copy was a drill, keep this workdir.*--choose/) as string,
    });
    await site.backUp('/db', 'b');
    await site.restore({ choose: workdir === '/db' ? 2 : 3 });
    await site.run('/db', 'c');
    expect(await site.answers({})).toEqual(['a b c']);
  });
});
