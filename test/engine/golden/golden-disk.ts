/** A disk with the files of a golden workdir: paths and base64. */
import { readFileSync } from 'node:fs';
import { startJob } from '../../../src/engine/jobs.js';
import { createSimEnv, type SimEnv } from '../../../src/sim/env/sim-env.js';

export function diskOf(name: string): SimEnv {
  const env = createSimEnv(1, undefined, { startJob });
  const url = new URL(`./${name}.json`, import.meta.url);
  const files = JSON.parse(readFileSync(url, 'utf8')) as Record<string, string>;
  for (const [path, content] of Object.entries(files)) {
    const bytes = new Uint8Array(Buffer.from(content, 'base64'));
    env.fs.makeDirectory(path.slice(0, path.lastIndexOf('/')));
    const file = env.fs.open(path, 'create');
    file.write(bytes, 0, bytes.length, 0);
    file.close();
  }
  env.fs.syncAll();
  return env;
}
