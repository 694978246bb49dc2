/** The errors of a command that writes to a workdir without creating a database. */

import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { tableName } from '../../../src/engine/files/file-names.js';
import { openWorkdir } from '../../../src/library/embedded/open-workdir.js';
import { temporaryDirectory } from '../../env/temp-directory.js';

it('distinguishes a workdir that has lost CURRENT from one without a database', async () => {
  const workdir = temporaryDirectory();
  const open = (path: string) => openWorkdir(path, undefined, { createIfMissing: false });
  for (const path of [workdir, join(workdir, 'absent')]) {
    await expect(open(path)).rejects.toMatchObject({ code: 'NOKV_NOT_FOUND' });
  }
  writeFileSync(join(workdir, tableName(7)), 'rows');
  await expect(open(workdir)).rejects.toThrow('CURRENT is missing beside data files');
  expect(readdirSync(workdir)).toContain(tableName(7));
});
