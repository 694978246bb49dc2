import { fileURLToPath } from 'node:url';
import { Worker } from 'node:worker_threads';
import { buildSync } from 'esbuild';
import { describe, expect, it } from 'vitest';
import { NODE_TARGET } from '../../scripts/lib/node-version.mjs';

const { outputFiles } = buildSync({
  entryPoints: [fileURLToPath(new URL('../../src/env/workers/worker-garbage.ts', import.meta.url))],
  write: false,
  format: 'esm',
  target: NODE_TARGET,
});
const MODULE = `data:text/javascript,${encodeURIComponent(outputFiles[0]?.text ?? '')}`;
const THREADS = 4;

/** Looks for the function of V8 again and again, while other threads do so. */
const SCRIPT = `
  import(${JSON.stringify(MODULE)}).then(({ garbageCollection }) => {
    for (let i = 0; i < 150; i++) garbageCollection()();
  });
`;

describe('garbageCollection', () => {
  it('is never without the function of V8 because another thread has hidden it', async () => {
    const endings = Array.from({ length: THREADS }, () => {
      const worker = new Worker(SCRIPT, { eval: true });
      return new Promise<number>((resolve, reject) => {
        worker.on('error', reject);
        worker.on('exit', resolve);
      });
    });
    expect(await Promise.all(endings)).toEqual(Array.from({ length: THREADS }, () => 0));
  });
});
