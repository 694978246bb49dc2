/** A repair must not upgrade a workdir, because its owner may still want to go back to the previous release. */

import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { runBlocking } from '../../../src/base/files/sync-steps.js';
import { ManifestLog } from '../../../src/engine/manifest/manifest-log.js';
import { readManifest } from '../../../src/engine/manifest/manifest-reader.js';
import { manifestInit } from '../../../src/engine/tree/tree.js';
import { createNodeEnv } from '../../../src/env/node-env.js';
import { open } from '../../../src/index.js';
import { repairWorkdir } from '../../../src/library/embedded/salvage.js';
import { hasNewLayout } from '../../../src/redis/backend/embedded/new-layouts.js';
import { emptyChunkedHead } from '../../../src/redis/keyspace/chunked-string.js';
import { temporaryDirectory } from '../../env/temp-directory.js';

const OPTIONS = {
  keepDoubtful: false,
  signal: new AbortController().signal,
  onProgress: () => undefined,
  hasNewLayout,
};

it.each([
  [3, 4],
  [4, 4],
  [5, 5],
])('repairs a workdir of format %d into one of format %d', async (formatVersion, expected) => {
  const home = temporaryDirectory();
  const [env, workdir, out] = [createNodeEnv(), join(home, 'old'), join(home, 'new')];
  env.fs.makeDirectory(workdir);
  runBlocking(ManifestLog.createSteps(env.fs, workdir, { ...manifestInit(env, 1), formatVersion }, 1)).close();
  await repairWorkdir(workdir, out, OPTIONS);
  expect(readManifest(env.fs, out).header?.formatVersion).toBe(expected);
});

it.each([
  ['a plain string', Buffer.from('value'), 4],
  ['a chunked Redis string', emptyChunkedHead(), 5],
])('without a manifest, chooses the format that %s needs', async (_, value, expected) => {
  const home = temporaryDirectory();
  const [workdir, out] = [join(home, 'old'), join(home, 'new')];
  const db = await open(workdir);
  await db.put('key', value);
  await db.flush();
  await db.close();
  for (const name of readdirSync(workdir)) if (name.startsWith('MANIFEST')) rmSync(join(workdir, name));
  expect(await repairWorkdir(workdir, out, OPTIONS)).toMatchObject({ rows: 1 });
  expect(readManifest(createNodeEnv().fs, out).header?.formatVersion).toBe(expected);
});
