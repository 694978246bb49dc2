/** A failed repair removes its own output, and nothing else. */

import { existsSync, readdirSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { open } from '../../../src/index.js';
import { repairWorkdir } from '../../../src/library/embedded/salvage.js';
import { temporaryDirectory } from '../../env/temp-directory.js';

const OPTIONS = {
  keepDoubtful: false,
  signal: new AbortController().signal,
  onProgress: () => undefined,
};

async function stage() {
  const home = temporaryDirectory();
  const [workdir, out] = [join(home, 'old'), join(home, 'new')];
  const db = await open(workdir);
  await db.put('key', 'value');
  await db.close();
  return { home, workdir, out };
}

it('leaves no directory behind', async () => {
  const { workdir, out } = await stage();
  const signal = AbortSignal.abort(new Error('stopped'));
  await expect(repairWorkdir(workdir, out, { ...OPTIONS, signal })).rejects.toThrow('stopped');
  expect(existsSync(out)).toBe(false);
});

it('keeps a database that has taken the place of its output', async () => {
  const { home, workdir, out } = await stage();
  const other = join(home, 'other');
  await (await open(other)).close();
  const names = readdirSync(other);
  const onProgress = (): void => {
    renameSync(out, join(home, 'moved'));
    renameSync(other, out);
    throw new Error('stopped');
  };
  await expect(repairWorkdir(workdir, out, { ...OPTIONS, onProgress })).rejects.toThrow();
  expect(readdirSync(out)).toEqual(names);
});
