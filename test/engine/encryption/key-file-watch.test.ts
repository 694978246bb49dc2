/** An open database puts back its lost key files. */

import { mkdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, vi } from 'vitest';
import { KEY_FILES_CHECK_MS } from '../../../src/base/crypto/key-file.js';
import { parseKeys } from '../../../src/base/crypto/secret-key.js';
import { openDb } from '../../../src/engine/db.js';
import { KeyFileWatch } from '../../../src/engine/encryption/key-file-watch.js';
import { changeWorkdirKey } from '../../../src/engine/encryption/key-files.js';
import { createNodeEnv } from '../../../src/env/node-env.js';
import { open } from '../../../src/index.js';
import { drive, pass } from '../../backup/log/log-fixture.js';
import { KeptLog } from '../../base/auth/catalogs.js';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { replaceFile } from '../../support/files.js';
import { createDbEnv, filesBelow } from '../db-fixture.js';

const [A, B] = ['a1'.repeat(32), 'b2'.repeat(32)];
const NAMES = ['NOKV-KEY', 'NOKV-KEY.copy'];
const PATHS = NAMES.map((name) => `/db/${name}`);

async function watched(seed = 1) {
  const [env, log] = [createDbEnv(seed), new KeptLog()];
  const db = await openDb(env, '/db', { encryptionKey: A });
  const { encryption } = db.parts.env;
  await db.close();
  const watch = new KeyFileWatch({ ...env, log }, encryption!);
  return {
    ...{ env, log },
    check: () => pass(env.clock, KEY_FILES_CHECK_MS + 500),
    close: () => drive(env.clock, watch.close()),
    contents: () => PATHS.map((path) => env.fs.stat(path) && env.fs.readFile(path)),
  };
}

it('puts back what it has read last, and logs the id of that key', async () => {
  const { env, log, check, contents } = await watched();
  const next = parseKeys(B, 'to')[0]!;
  await changeWorkdirKey(env, '/db', parseKeys(A, 'from'), next);
  await check();
  const before = contents();
  env.fs.remove(PATHS[0]!);
  replaceFile(env.fs, PATHS[1]!, 'damaged');
  await check();
  expect(contents()).toEqual(before);
  expect(log.of('lost key files put back')).toMatchObject([{ keyId: next.id }]);
});

it('leaves a workdir alone that was emptied, and the key files of another database', async () => {
  const [emptied, replaced, other] = [await watched(1), await watched(2), await watched(3)];
  for (const path of filesBelow(emptied.env.fs, '/db')) emptied.env.fs.remove(path);
  await emptied.close();
  expect(emptied.env.fs.list('/db')).toEqual([]);
  for (const path of PATHS) replaceFile(replaced.env.fs, path, other.env.fs.readFile(path));
  await replaced.close();
  expect(replaced.contents()).toEqual(other.contents());
});

it('a real database does not advise a reopen, and has its key files again when it has closed', async () => {
  const home = temporaryDirectory();
  const [workdir, options] = [join(home, 'db'), { encryptionKey: A, valueEncoding: 'utf8' } as const];
  const db = await open(workdir, options);
  await db.put('pin', '4711');
  for (const name of NAMES) rmSync(join(workdir, name));
  await expect(db.backup(join(home, 'backups'))).rejects.toMatchObject({
    hint: expect.stringContaining('Do not close') as string,
  });
  await db.close();
  await using again = await open(workdir, options);
  expect(again.get('pin')).toBe('4711');
});

it('closes cleanly if one copy cannot be written, because the other suffices', async () => {
  const workdir = join(temporaryDirectory(), 'db');
  const db = await open(workdir, { encryptionKey: A });
  rmSync(join(workdir, 'NOKV-KEY.copy'));
  mkdirSync(join(workdir, 'NOKV-KEY.copy.tmp'));
  await expect(db.close()).resolves.toBeUndefined();
});

it('puts them back when the program exits without closing the database', async () => {
  const workdir = join(temporaryDirectory(), 'db');
  const env = createNodeEnv();
  const onExit = vi.spyOn(env.executor as Required<typeof env.executor>, 'onExit');
  await using db = await openDb(env, workdir, { encryptionKey: A });
  const contents = () => NAMES.map((name) => readFileSync(join(db.workdir, name)));
  const before = contents();
  for (const name of NAMES) rmSync(join(workdir, name));
  for (const [hook] of onExit.mock.calls) hook();
  expect(contents()).toEqual(before);
});
