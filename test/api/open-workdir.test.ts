/** The errors of a command that writes to a workdir without creating a database. */
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { openWorkdir } from '../../src/api/open-workdir.js';
import { tableName } from '../../src/engine/files/file-names.js';

it('distinguishes a workdir that has lost CURRENT from one without a database', async () => {
  const workdir = mkdtempSync(join(tmpdir(), 'nokv-open-'));
  onTestFinished(() => rmSync(workdir, { recursive: true, force: true }));
  const open = (path: string) => openWorkdir(path, undefined, { createIfMissing: false });
  for (const path of [workdir, join(workdir, 'absent')])
    await expect(open(path)).rejects.toMatchObject({ code: 'NOKV_NOT_FOUND' });
  writeFileSync(join(workdir, tableName(7)), 'rows');
  await expect(open(workdir)).rejects.toThrow('CURRENT is missing beside data files');
  expect(readdirSync(workdir)).toContain(tableName(7));
});
