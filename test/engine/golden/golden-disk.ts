/** Puts golden files on a simulated disk. */

import { readFileSync } from 'node:fs';
import type { MemFs } from '../../../src/tools/sim/env/mem-fs.js';
import type { SimEnv } from '../../../src/tools/sim/env/sim-env.js';
import { createFile } from '../../support/files.js';
import { createDbEnv } from '../db-fixture.js';

/** Creates and syncs the files, which are pairs of a path and its content. */
export function loadFiles(fs: MemFs, files: readonly (readonly [string, Uint8Array])[]): void {
  for (const [path, content] of files) {
    fs.makeDirectory(path.slice(0, path.lastIndexOf('/')));
    createFile(fs, path, new Uint8Array(content));
  }
  fs.syncAll();
}

/** Returns a disk with the files of `NAME.json`, which maps paths to base64. */
export function diskOf(name: string): SimEnv {
  const env = createDbEnv();
  const url = new URL(`./${name}.json`, import.meta.url);
  const files = JSON.parse(readFileSync(url, 'utf8')) as Record<string, string>;
  loadFiles(
    env.fs,
    Object.entries(files).map(([path, text]) => [path, Buffer.from(text, 'base64')]),
  );
  return env;
}
