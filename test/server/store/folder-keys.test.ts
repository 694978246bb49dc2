/** What `nokv key show --cluster` concludes from the key files of a workdir. */

import { copyFileSync, cpSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { newKey } from '../../../src/base/crypto/secret-key.js';
import type { SecretKey } from '../../../src/base/encryption-keys/key-types.js';
import { runBlocking } from '../../../src/base/files/sync-steps.js';
import { keyRemarks, keyTable, reachOf } from '../../../src/cli/reports/cluster-keys-text.js';
import { setAsideSteps } from '../../../src/cluster/raftstore/lifecycle/set-aside.js';
import { changeWorkdirKey, createKeyFiles } from '../../../src/engine/encryption/key-files.js';
import { createNodeEnv } from '../../../src/env/node-env.js';
import type { ClusterKeys } from '../../../src/library/client/admin/cluster-keys.js';
import { folderKeysOf } from '../../../src/server/store/folder-keys.js';
import { temporaryDirectory } from '../../env/temp-directory.js';

const env = createNodeEnv();
const [leaked, second, fresh] = [newKey(env), newKey(env), newKey(env)];
const NAMES = ['NOKV-KEY', 'NOKV-KEY.copy'];

async function create(key: SecretKey, workdir = temporaryDirectory()) {
  const { dataKey } = await createKeyFiles({ ...env, keys: { encryptionKey: [key] } }, workdir);
  const keys = (gaps: string[] = []): ClusterKeys => ({
    folders: folderKeysOf(env.fs, workdir, dataKey.id).map((one) => ({ ...one, node: 'store 1' })),
    gaps,
  });
  const change = (from: SecretKey, to: SecretKey) => changeWorkdirKey(env, workdir, [from], to);
  const edit = (name: string, how: (text: string) => string): void =>
    writeFileSync(join(workdir, name), how(readFileSync(join(workdir, name), 'utf8')));
  return { workdir, dataKey, keys, change, edit };
}

const statesOf = (keys: ClusterKeys) => keyTable(keys).rows.map((row) => `${row[0]}: ${row[3]}`);
const verdictOf = (keys: ClusterKeys, key = leaked): string => keyRemarks(keys, [key.id]).join();
/** Release 0.10.0 writes the same file without this field. */
const withoutHistory = (text: string): string => text.replace(/,"history":"[^"]*"/, '');

it('remembers every key that has sealed the data key', async () => {
  const { keys, change, dataKey } = await create(leaked);
  expect(keyTable(keys()).rows).toEqual([['store 1', leaked.id, dataKey.id, 'written under this key']]);
  expect(verdictOf(keys())).toBe(`Key ${leaked.id} opens store 1.`);
  await change(leaked, second);
  await change(second, fresh);
  expect(keyTable(keys()).rows).toEqual([
    ['store 1', fresh.id, dataKey.id, `only resealed; was ${leaked.id}, ${second.id}`],
  ]);
  for (const key of [leaked, second]) {
    expect(verdictOf(keys(), key)).toBe(`With an old copy of a key file, key ${key.id} opens store 1.`);
  }
});

it('locks a key out only after a rewrite, without set-aside files, and if every node has answered', async () => {
  const { workdir } = await create(leaked);
  const oldFiles = runBlocking(setAsideSteps(env.fs, workdir))!;
  const { keys } = await create(fresh, workdir);
  expect(verdictOf(keys())).toBe(`Key ${leaked.id} opens store 1 set-aside-1.`);
  for (const name of NAMES) writeFileSync(join(oldFiles, name), 'damaged');
  expect(verdictOf(keys())).toContain('may open store 1 set-aside-1');
  for (const name of NAMES) rmSync(join(oldFiles, name));
  writeFileSync(join(oldFiles, '000001.sst'), 'rows');
  expect(verdictOf(keys())).toBe('No key is needed to read store 1 set-aside-1.');
  rmSync(oldFiles, { recursive: true });
  expect(verdictOf(keys())).toContain('opens no workdir of this cluster');
  expect(verdictOf(keys(['store 2 gave no answer']))).toContain('may open the nodes that are missing');
  expect(reachOf({ folders: [], gaps: [] }, leaked.id).isLockedOut).toBe(false);
});

it.each([
  ['0.10.0 has written', withoutHistory],
  ['has a damaged history', (text: string) => text.replace(`all ${second.id}`, `all ${fresh.id}`)],
])('proves nothing from a key file that %s, also after a later change', async (_, how) => {
  const { keys, change, edit } = await create(second);
  edit('NOKV-KEY.copy', how);
  expect(statesOf(keys())).toEqual(['store 1: unknown: no record']);
  await change(second, fresh);
  expect(statesOf(keys())).toEqual([`store 1: only resealed; was ${second.id}`]);
  expect(verdictOf(keys())).toContain('may open store 1');
});

it.each(['NOKV-KEY.copy', 'NOKV-KEY.copy.tmp'])(
  'counts the key that an interrupted change left in %s',
  async (name) => {
    const { workdir, keys, change } = await create(second);
    const copy = join(temporaryDirectory(), 'copy');
    cpSync(workdir, copy, { recursive: true });
    await changeWorkdirKey(env, copy, [second], leaked);
    copyFileSync(join(copy, 'NOKV-KEY'), join(workdir, name));
    expect(statesOf(keys())).toEqual(['store 1: half resealed; repeat "nokv key change"']);
    await change(second, fresh);
    expect(verdictOf(keys())).toContain('With an old copy of a key file');
  },
);

it('proves nothing for a node that has lost its key files, or is plain', async () => {
  const { workdir, keys } = await create(fresh);
  for (const name of NAMES) rmSync(join(workdir, name));
  mkdirSync(join(workdir, 'set-aside-1'));
  expect(statesOf(keys())).toEqual(['store 1: unknown: no key file']);
  expect(reachOf(keys(), leaked.id).isLockedOut).toBe(false);
  const plain = {
    folders: folderKeysOf(env.fs, workdir, undefined).map((one) => ({ ...one, node: 'pd 1' })),
    gaps: [],
  };
  expect(verdictOf(plain)).toBe('No key is needed to read pd 1.');
});
