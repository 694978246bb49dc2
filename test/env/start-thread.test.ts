import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, test, vi } from 'vitest';
import { startThread } from '../../src/env/workers/start-thread.js';
import { temporaryDirectory } from './temp-directory.js';

afterEach(() => vi.unstubAllEnvs());

async function evaluateInThread(expression: string, nodeOptions: string): Promise<unknown> {
  vi.stubEnv('NODE_OPTIONS', nodeOptions);
  const code = `process.getBuiltinModule('node:worker_threads').parentPort.postMessage(${expression})`;
  return (await once(startThread(code, {}), 'message'))[0];
}

test('a thread skips every form of preload, and keeps the other flags', async () => {
  const preloads = String.raw`-r a --require=b "--require" "c \" -d"  --import e --loader=f --experimental-loader g`;
  const flags = `--conditions x ${preloads} --no-deprecation`;
  expect(await evaluateInThread('process.env.NODE_OPTIONS', flags)).toBe(
    '--conditions x --no-deprecation',
  );
});

test.each(['', '--title=app'])(
  "a thread runs Yarn's preload beside the flags '%s'",
  async (flags) => {
    const project = join(temporaryDirectory(), 'my project');
    mkdirSync(project);
    const file = join(project, '.pnp.cjs');
    writeFileSync(file, 'globalThis.hasYarn = true');
    const nodeOptions = `--require ${JSON.stringify(file)} --require missing-agent ${flags}`;
    expect(await evaluateInThread('globalThis.hasYarn', nodeOptions)).toBe(true);
  },
);
