/** Runs what `npm start` runs: scripts/setup.mjs and scripts/demo.mjs. */

import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { delimiter, dirname, join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { cleanEnv, nokv, ROOT } from '../commands/support/spawn.js';
import { temporaryDirectory } from '../env/temp-directory.js';
import { reserveClusterPorts } from '../support/ports.js';
import { hasPosix } from '../support/requires.js';

reserveClusterPorts();

/** The demo gets its own process group, as in a terminal. */
function startDemo(cwd: string, variables: Record<string, string> = {}) {
  const args = [join(ROOT, 'scripts/demo.mjs'), '--records', '2000'];
  const child = spawn(process.execPath, args, { cwd, env: cleanEnv(variables), detached: true });
  const demo = { pid: child.pid!, output: '', ended: once(child, 'close') };
  for (const stream of [child.stdout, child.stderr]) {
    stream.on('data', (text: Buffer) => (demo.output += text.toString()));
  }
  return demo;
}

function nodesOf(home: string): { state: string; address: string }[] {
  const { stdout } = nokv(['cluster', 'ps', '--home', home, '--json']);
  return (JSON.parse(stdout) as { data: { nodes: ReturnType<typeof nodesOf> } }).data.nodes;
}

const runningIn = (home: string): number => nodesOf(home).filter(({ state }) => state === 'running').length;

it.runIf(hasPosix('process groups'))(
  'the demo stops its nodes after Ctrl-C, and runs again beside a cluster that it leaves alone',
  async () => {
    const cwd = temporaryDirectory();
    const homeOf = (run: number) => join(cwd, 'demo', String(run), 'cluster');
    const interrupted = startDemo(cwd);
    await vi.waitUntil(() => interrupted.output.includes('copy it to store 2'), 120_000);
    process.kill(-interrupted.pid, 'SIGINT');
    expect(await interrupted.ended).toEqual([130, null]);
    expect(runningIn(homeOf(1))).toBe(0);

    const own = join(cwd, 'own');
    onTestFinished(() => void nokv(['cluster', 'stop', '--home', own]));
    expect(nokv(['cluster', 'up', '--detach', '--nodes', '1', '--home', own]).status).toBe(0);
    const { address } = nodesOf(own)[0]!;
    const demo = startDemo(cwd, { NOKV_CLUSTER: address, NOKV_HOME: own });
    expect(await demo.ended, demo.output).toEqual([0, null]);
    expect(demo.output).toMatch(
      /\$ npx nokv bench ycsb [^]*\$ npx nokv stats [^]*store 3 [^]*\$ npx nokv get .*\nHello from NoKV[^]*What to try next/,
    );
    expect([runningIn(homeOf(2)), runningIn(own)]).toEqual([0, 2]);
    expect(nokv(['count', '--cluster', address]).stdout).toBe('0\n');
  },
);

it.runIf(hasPosix('a shell script as npm'))('the set-up installs only what is missing', () => {
  const root = temporaryDirectory();
  const write = (path: string, text: string) => {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text, { mode: 0o755 });
  };
  for (const name of ['setup.mjs', 'lib/node-version.mjs', 'lib/nokv.mjs', 'lib/usage.mjs']) {
    cpSync(join(ROOT, 'scripts', name), join(root, 'scripts', name));
  }
  cpSync(join(ROOT, 'package.json'), join(root, 'package.json'));
  const packages = {
    '': {},
    'node_modules/a': { version: '2.0.0' },
    'node_modules/b': { optional: true },
  };
  write('package-lock.json', JSON.stringify({ packages }));
  write('scripts/build.mjs', 'console.log("built")');
  write('bin/npm', '#!/bin/sh\ntouch installed\n');
  const installs = (): boolean => {
    rmSync(join(root, 'installed'), { force: true });
    const env = cleanEnv({ PATH: `${join(root, 'bin')}${delimiter}${process.env['PATH']}` });
    const { stdout } = spawnSync(process.execPath, [join(root, 'scripts/setup.mjs')], { env });
    expect(String(stdout)).toContain('built');
    return existsSync(join(root, 'installed'));
  };
  write('node_modules/a/package.json', '{ "version": "2.0.0" }');
  expect(installs(), 'an interrupted installation').toBe(true);
  write('node_modules/.package-lock.json', '{}');
  expect(installs(), 'a complete installation').toBe(false);
  write('node_modules/a/package.json', '{ "version": "1.0.0" }');
  expect(installs(), 'an outdated package').toBe(true);
});
