/** A disk with the files of a golden workdir: paths and base64. */
import { readFileSync } from 'node:fs';
import type { SimEnv } from '../../../src/sim/env/sim-env.js';
import { createFile } from '../../files.js';
import { createDbEnv } from '../db-fixture.js';

export function diskOf(name: string): SimEnv {
  const env = createDbEnv();
  const url = new URL(`./${name}.json`, import.meta.url);
  const files = JSON.parse(readFileSync(url, 'utf8')) as Record<string, string>;
  for (const [path, content] of Object.entries(files)) {
    const bytes = new Uint8Array(Buffer.from(content, 'base64'));
    env.fs.makeDirectory(path.slice(0, path.lastIndexOf('/')));
    createFile(env.fs, path, bytes);
  }
  env.fs.syncAll();
  return env;
}
