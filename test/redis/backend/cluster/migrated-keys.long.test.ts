/**
 * The keys that Redis clients have written to a database survive its migration to a cluster, including the empty key.
 */

import { expect, it } from 'vitest';
import { SILENT_LOG } from '../../../../src/base/env.js';
import { openDb } from '../../../../src/engine/db.js';
import { createNodeEnv } from '../../../../src/env/node-env.js';
import { ALL_KEYS, type Backend } from '../../../../src/redis/backend.js';
import { openEmbeddedBackend } from '../../../../src/redis/backend/embedded/embedded-backend.js';
import { parseLibrary } from '../../../../src/redis/scripting/functions/library.js';
import { initWorkdir } from '../../../../src/tools/migrate/migrate-workdir.js';
import { ImportLoader, storeLibraries } from '../../../../src/tools/redis-import/import-libraries.js';
import { answerLines, runCommand } from '../../commands/command-runner.js';
import { ScriptFixture } from '../../scripting/script-fixture.js';
import { OneNodeCluster } from './cluster-fixture.js';

const newEnv = () => createNodeEnv({ log: SILENT_LOG });

async function run(backend: Backend, line: string): Promise<string> {
  const args = line.split(' ').map((word) => Buffer.from(word === '""' ? '' : word));
  return answerLines(await runCommand(backend, args)).join(' ');
}

const cluster = OneNodeCluster.forTests(async (workdir) => {
  const env = newEnv();
  const db = await openDb(env, workdir, {});
  const backend = await openEmbeddedBackend(env, db);
  for (const line of ['SET a 1', 'SET "" empty', 'SET b 2 PXAT 4000000000000', 'SET c 3', 'DEL c']) {
    await run(backend, line);
  }
  const loader = new ImportLoader();
  const code = Buffer.from("#!lua name=l\nredis.register_function('f', function() return 7 end)");
  await storeLibraries(backend, [loader.load(parseLibrary(code, loader.sha1))], false);
  await backend.close();
  await db.close();
  await initWorkdir(newEnv, workdir, { clusterId: 'test', storeId: 1, regionId: 1, peerId: 101 });
});

it('keys, values and times are those of before, and can be written on', async () => {
  const { backend } = await cluster.reach();
  expect(await backend.update(ALL_KEYS, (view) => [view.size(0), view.expiring(0)])).toEqual([3, 1]);
  expect(await run(backend, 'KEYS *')).toBe('array   ""   "a"   "b"');
  expect(await run(backend, 'MGET a "" b c')).toBe('array   "1"   "empty"   "2"   nil');
  expect(await run(backend, 'PEXPIRETIME b')).toBe('4000000000000');
  expect(await run(backend, 'INCR a')).toBe('2');
  expect(await run(backend, 'APPEND "" !')).toBe('6');
  expect(await run(backend, 'SETNX c 4')).toBe('1');
  expect(await run(backend, 'MGET a "" c')).toBe('array   "2"   "empty!"   "4"');
});

it('function libraries are those of before', async () => {
  const { backend } = await cluster.reach();
  expect(await new ScriptFixture(newEnv(), backend).ask('FCALL', 'f', '0')).toBe('7');
});
