/** A repair gives the database a new identity, and records its descent so that "latest" can choose it. */

import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { restoreWith } from '../../../src/backup/restore/restore-workdir.js';
import { openDb } from '../../../src/library/embedded/open.js';
import { repairWorkdir } from '../../../src/library/embedded/salvage.js';
import { realDisk } from '../../env/real-disk.js';
import { temporaryDirectory } from '../../env/temp-directory.js';

it('restores a database that was repaired twice, once without its manifest', async () => {
  const directory = temporaryDirectory();
  const at = (name: string): string => join(directory, name);
  const run = async (name: string): Promise<void> => {
    await using db = await openDb(realDisk(), at(name), {});
    await db.followBackup(at('backups'));
    await db.put(name, '1');
  };
  const { signal } = new AbortController();
  const repair = (from: string, to: string) =>
    repairWorkdir(at(from), at(to), { keepDoubtful: true, signal, onProgress: () => undefined });

  await run('old');
  for (const name of readdirSync(at('old'))) {
    if (name.startsWith('MANIFEST')) writeFileSync(join(at('old'), name), 'junk');
  }
  await repair('old', 'between');
  await repair('between', 'new');
  await run('new');

  const { warning } = await restoreWith(realDisk(), at('backups'), at('restored'), {
    at: 'latest',
  });
  expect(warning).toBeUndefined();
  await using db = await openDb(realDisk(), at('restored'), {});
  expect(await db.count()).toBe(2);
});
