/** A repair must not upgrade a workdir, because its owner may still want to go back to the previous release. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { repairWorkdir } from '../../src/api/salvage.js';
import { ManifestLog } from '../../src/engine/manifest/manifest-log.js';
import { readManifest } from '../../src/engine/manifest/manifest-reader.js';
import { manifestInit } from '../../src/engine/tree.js';
import { createNodeEnv } from '../../src/env/node-env.js';

it.each([
  [3, 4],
  [4, 4],
  [5, 5],
])('repairs a workdir of format %d into one of format %d', async (formatVersion, expected) => {
  const home = mkdtempSync(join(tmpdir(), 'nokv-repair-'));
  onTestFinished(() => rmSync(home, { recursive: true }));
  const [env, workdir, out] = [createNodeEnv(), join(home, 'old'), join(home, 'new')];
  env.fs.makeDirectory(workdir);
  ManifestLog.create(env.fs, workdir, { ...manifestInit(env, 1), formatVersion }, 1).close();
  await repairWorkdir(workdir, out, {
    keepDoubtful: false,
    signal: new AbortController().signal,
    onProgress: () => undefined,
    onFailure: () => Promise.resolve(),
  });
  expect(readManifest(env.fs, out).header?.formatVersion).toBe(expected);
});
