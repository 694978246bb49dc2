import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { ModuleThread } from '../../src/env/workers/module-thread.js';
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
  expect(await evaluateInThread('process.env.NODE_OPTIONS', flags)).toBe('--conditions x --no-deprecation');
});

test.each(['', '--title=app'])("a thread runs Yarn's preload beside the flags '%s'", async (flags) => {
  const project = join(temporaryDirectory(), 'my project');
  mkdirSync(project);
  const file = join(project, '.pnp.cjs');
  writeFileSync(file, 'globalThis.hasYarn = true');
  const nodeOptions = `--require ${JSON.stringify(file)} --require missing-agent ${flags}`;
  expect(await evaluateInThread('globalThis.hasYarn', nodeOptions)).toBe(true);
});

test.each([
  { execArgv: '-r agent --tls-min-v1.3 --title=app --dns-result-order ipv4first', nodeOptions: '' },
  { execArgv: '', nodeOptions: '-r agent --tls-min-v1.3 --title=app --dns-result-order ipv4first' },
])('the thread of a module connects by the settings in %j', async ({ execArgv, nodeOptions }) => {
  const original = process.execArgv;
  onTestFinished(() => void (process.execArgv = original));
  process.execArgv = execArgv.split(' ');
  vi.stubEnv('NODE_OPTIONS', nodeOptions);
  const code = `
    import dns from 'node:dns';
    import tls from 'node:tls';
    import { parentPort } from 'node:worker_threads';
    export const serve = () => parentPort.postMessage({ result: [tls.DEFAULT_MIN_VERSION, dns.getDefaultResultOrder()] });`;
  const thread = new ModuleThread(`data:text/javascript,${encodeURIComponent(code)}`);
  expect(await thread.call(undefined)).toEqual(['TLSv1.3', 'ipv4first']);
});
