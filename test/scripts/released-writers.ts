/** The rows about older releases in the table "Other writers" of docs/internals/indexes.md. */

import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { expect } from 'vitest';
import { buildOf } from '../../scripts/lib/releases.mjs';
import { open } from '../../src/index.js';
import { temporaryDirectory } from '../env/temp-directory.js';
import { defineUsers, EMAIL, putUsers, type Users } from '../indexes/fixture.js';

/** Uses the build that the upgrade driver has left in the cache. */
export async function expectReleaseToKeepIndexes(commit: string): Promise<void> {
  const build = buildOf(commit);
  const home = temporaryDirectory();
  const [workdir, copy, file] = [join(home, 'db'), join(home, 'copy'), join(home, 'all.jsonl')];
  const node = (...args: string[]): string =>
    execFileSync(process.execPath, args, { cwd: build, encoding: 'utf8', stdio: 'pipe' });
  const withUsers = async (path: string, work: (users: Users) => Promise<void>): Promise<void> => {
    const db = await open(path);
    await defineUsers(db)
      .then(work)
      .finally(() => db.close());
  };
  await withUsers(workdir, async (users) => {
    await users.index('email', EMAIL);
    await putUsers(users, 3);
  });

  // An export and an import into a new database copy the collection whole.
  node('bin/run.js', 'export', '--workdir', workdir, '--out', file);
  node('bin/run.js', 'import', file, '--workdir', copy);
  await withUsers(copy, async (users) => {
    expect(await users.check()).toMatchObject({ isConsistent: true, rows: 3 });
    await users.put('u0000', { email: 'new@x' });
  });

  // An import over the definition bypasses the index, which a check finds and a rebuild fixes.
  node('bin/run.js', 'import', file, '--workdir', copy);
  await withUsers(copy, async (users) => {
    expect(await users.check()).toMatchObject({ isConsistent: false, indexes: [{ extra: 1 }] });
    await users.rebuild();
    expect(await users.check()).toMatchObject({ isConsistent: true, rows: 3 });
  });

  // A plain handle sees an empty collection, and its row makes the next `define` fail.
  const program = `import { open } from 'nokv';
    const db = await open(process.argv[1]);
    const users = db.collection('users');
    console.log(String([...users.scan()].length));
    await users.put('stray', '{}');
    await db.close();`;
  expect(node('--input-type=module', '-e', program, workdir)).toBe('0\n');
  await expect(withUsers(workdir, () => Promise.resolve())).rejects.toThrow('a plain handle has written');
}
