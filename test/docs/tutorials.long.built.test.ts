/**
 * Runs the README, the tutorials and the Redis guides in a project that has the package installed.
 *
 * - A `js`, `ts` or `jsonc` block is saved under the file name in its first line.
 * - A `sh` block runs in `sh -e`, and its exported variables carry over to the next block.
 * - A `text` block after a `sh` block is the expected output, in which `...` matches any text.
 * - A `sh` block that says "keeps running" is a server. The next block starts once the server has printed its expected
 *   output.
 *
 * The lines that install or test the package are compared with package.json instead.
 */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, symlinkSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { afterEach, expect, it, vi } from 'vitest';
import { isFree } from '../../src/env/node-processes.js';
import { cleanEnv, nokv, ROOT } from '../commands/support/spawn.js';
import { Project } from '../package/project.js';
import { reserveDefaultPorts } from '../support/ports.js';
import { hasPosix, hasProgram } from '../support/requires.js';
import { blocksOf, PAGES, patternOf, read } from './markdown.js';

interface Tutorial {
  readonly page: string;
  /** The heading at which the test stops, because the rest of the page is about the reader's own servers. */
  readonly end?: string;
  readonly ports: readonly number[];
  readonly outputs: number;
  readonly programs: readonly string[];
}

const CLUSTER_PORTS = [20170, 20171, 20172, 23170];
const GATEWAY = { ports: [6380], programs: ['redis-cli'] };
const TUTORIALS: readonly Tutorial[] = [
  { page: 'README.md', ports: [], outputs: 1, programs: [] },
  { page: 'docs/start/embedded.md', ports: [], outputs: 3, programs: [] },
  { page: 'docs/start/typescript.md', ports: [], outputs: 4, programs: [] },
  {
    page: 'docs/start/cluster.md',
    ports: [...CLUSTER_PORTS, 6380],
    outputs: 12,
    programs: ['redis-cli'],
  },
  { page: 'docs/start/redis.md', outputs: 3, ...GATEWAY },
  { page: 'docs/guides/redis-scripts.md', outputs: 3, ...GATEWAY },
  { page: 'docs/guides/redis-pubsub.md', outputs: 4, ...GATEWAY },
  {
    page: 'docs/guides/redis-cache.md',
    outputs: 2,
    ports: [6380],
    programs: ['redis-cli', 'redis-benchmark'],
  },
  {
    page: 'docs/guides/redis-import.md',
    end: 'Move your data',
    outputs: 2,
    ports: [6390],
    programs: ['redis-cli', 'redis-server'],
  },
  {
    page: 'docs/guides/redis-sentinel.md',
    end: 'Move your application',
    outputs: 2,
    ports: [...CLUSTER_PORTS, 22170, 22171, 22172],
    programs: ['redis-cli'],
  },
];
const SETUP_LINE = /^(npm|mkdir) .*\n/gm;

const manifest = JSON.parse(read('package.json')) as {
  name: string;
  version: string;
  bin: { nokv: string };
  scripts: Record<string, string>;
};
const project = new Project();
for (const name of ['ioredis', 'zod']) {
  symlinkSync(join(ROOT, 'node_modules', name), join(project.path, 'node_modules', name));
}
reserveDefaultPorts();

// This npx starts the installed command directly. The real one is slow, and would ask the registry if the command were
// missing.
const bin = join(project.path, 'bin');
mkdirSync(bin);
symlinkSync(join(project.installed, manifest.bin.nokv), join(bin, 'nokv'));
symlinkSync(join(ROOT, 'node_modules/.bin/tsx'), join(bin, 'tsx'));
symlinkSync(join(ROOT, 'node_modules/typescript7/bin/tsc'), join(bin, 'tsc'));
writeFileSync(join(bin, 'npx'), '#!/bin/sh\nexec "$@"\n', { mode: 0o755 });

const cleanups: (() => unknown)[] = [];
afterEach(() => Promise.all(cleanups.splice(0).map((cleanup) => cleanup())));

/** Starts a shell block in its own process group, so that the test can end a server that it started. */
function start(code: string, cwd: string): { stdout: string; stderr: string; status?: number } {
  const env = cleanEnv({ PATH: `${bin}${delimiter}${process.env['PATH']}` });
  const script = `. ./variables\n${code}\nexport -p > variables`;
  const child = spawn('sh', ['-ec', script], { cwd, env, detached: true });
  const run: ReturnType<typeof start> = { stdout: '', stderr: '' };
  child.stdout.on('data', (text: Buffer) => (run.stdout += text.toString()));
  child.stderr.on('data', (text: Buffer) => (run.stderr += text.toString()));
  child.on('close', (status) => (run.status = status ?? -1));
  cleanups.push(async () => {
    if (child.exitCode !== null || child.pid === undefined) return;
    process.kill(-child.pid, 'SIGKILL');
    // The next page needs the same port.
    await once(child, 'close');
  });
  return run;
}

/** Runs a page, and returns the number of outputs that it compared. */
async function follow({ page, end }: Tutorial): Promise<number> {
  const cwd = mkdtempSync(join(project.path, 'page-'));
  writeFileSync(join(cwd, 'variables'), '');
  cleanups.push(() => {
    const homes = ['nokv-cluster', 'tutorial'].map((name) => join(cwd, name)).filter(existsSync);
    for (const home of homes) nokv(['cluster', 'down', '--yes', '--home', home]);
  });
  const blocks = blocksOf(page, end);
  let outputs = 0;
  for (const [i, { language, code }] of blocks.entries()) {
    if (language === 'js' || language === 'ts' || language === 'jsonc') {
      writeFileSync(join(cwd, /^\/\/ (\S+)/.exec(code)?.[1] ?? ''), code);
    }
    if (language !== 'sh') continue;
    const run = start(code.replaceAll(SETUP_LINE, ''), cwd);
    if (!code.includes('keeps running')) {
      await vi.waitUntil(() => run.status !== undefined, { timeout: 60_000 });
      expect(run.status, `${code}\n${run.stderr}`).toBe(0);
    }
    const next = blocks[i + 1];
    if (next?.language !== 'text') continue;
    await expect.poll(() => run.stdout, { message: code }).toMatch(patternOf(next.code));
    outputs++;
  }
  return outputs;
}

for (const tutorial of TUTORIALS) {
  const { page, ports, outputs, programs } = tutorial;
  it.runIf(hasPosix() && programs.every(hasProgram))(`${page} works as written`, async () => {
    // The pages name the default ports. If a developer's own server has one of them, the commands must not reach that
    // server.
    for (const port of ports) expect(await isFree(port), `port ${port} is free`).toBe(true);
    expect(await follow(tutorial)).toBe(outputs);
  });
}

it('covers every tutorial', () => {
  const pages = PAGES.filter((page) => /^(README|docs\/start|docs\/guides\/redis-)/.test(page));
  expect(TUTORIALS.map(({ page }) => page).sort()).toEqual(pages.sort());
});

it('has install and test lines that match package.json', () => {
  const lines = TUTORIALS.flatMap(({ page }) => blocksOf(page))
    .flatMap(({ code }) => code.match(SETUP_LINE) ?? [])
    .map((line) => line.replace(/#.*/, '').trim());
  expect([...new Set(lines)]).toEqual([
    'npm start',
    'npm test',
    'npm pack --pack-destination ..',
    'mkdir ../shop && cd ../shop',
    'npm init --yes',
    `npm install ../${manifest.name}-${manifest.version}.tgz`,
    'npm install zod tsx',
    'npm ci',
    'npm install zod tsx typescript',
  ]);
  // `npm ci` builds through the prepare script.
  expect(Object.keys(manifest.scripts)).toEqual(expect.arrayContaining(['prepare', 'test', 'test:long']));
});
