/**
 * Runs the README and the tutorials in a project that has the package installed.
 *
 * - A `js` block is saved under the file name in its first line.
 * - A `sh` block runs in `sh -e`, and its exported variables carry over to the next block.
 * - A `text` block after a `sh` block is the expected output, in which `...` matches any text.
 * - A `sh` block that says "keeps running" is a server. The next block starts once the server has printed its expected output.
 *
 * The lines that install or test the package are compared with package.json instead.
 */
import { spawn } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, symlinkSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { afterEach, expect, it, vi } from 'vitest';
import { isFree } from '../../src/env/node-processes.js';
import { cleanEnv, nokv } from '../cli/spawn.js';
import { Project } from '../package/project.js';
import { reserveDefaultPorts } from '../ports.js';
import { hasPosix, hasProgram } from '../requires.js';
import { blocksOf, PAGES, patternOf, read } from './markdown.js';

const CLUSTER_PORTS = [20170, 20171, 20172, 23170];
const TUTORIALS = [
  { page: 'README.md', ports: CLUSTER_PORTS, outputs: 0, programs: [] },
  { page: 'docs/start/embedded.md', ports: [], outputs: 3, programs: [] },
  { page: 'docs/start/cluster.md', ports: CLUSTER_PORTS, outputs: 8, programs: [] },
  { page: 'docs/start/redis.md', ports: [6380], outputs: 3, programs: ['redis-cli'] },
];
const SETUP_LINE = /^(npm|mkdir) .*\n/gm;

const manifest = JSON.parse(read('package.json')) as {
  name: string;
  version: string;
  bin: { nokv: string };
  scripts: Record<string, string>;
};
const project = new Project();
reserveDefaultPorts();

// This npx starts the installed command directly. The real one is slow, and would ask the registry if the command were missing.
const bin = join(project.path, 'bin');
mkdirSync(bin);
symlinkSync(join(project.installed, manifest.bin.nokv), join(bin, 'nokv'));
writeFileSync(join(bin, 'npx'), '#!/bin/sh\nexec "$@"\n', { mode: 0o755 });

const cleanups: (() => void)[] = [];
afterEach(() => cleanups.splice(0).forEach((cleanup) => cleanup()));

/** Starts a shell block in its own process group, so that the test can end a server that it started. */
function start(code: string, cwd: string): { stdout: string; stderr: string; status?: number } {
  const env = cleanEnv({ PATH: `${bin}${delimiter}${process.env['PATH']}` });
  const script = `. ./variables\n${code}\nexport -p > variables`;
  const child = spawn('sh', ['-ec', script], { cwd, env, detached: true });
  const run: ReturnType<typeof start> = { stdout: '', stderr: '' };
  child.stdout.on('data', (text: Buffer) => (run.stdout += text.toString()));
  child.stderr.on('data', (text: Buffer) => (run.stderr += text.toString()));
  child.on('close', (status) => (run.status = status ?? -1));
  cleanups.push(() => {
    if (child.exitCode === null && child.pid !== undefined) process.kill(-child.pid, 'SIGKILL');
  });
  return run;
}

/** Runs a page, and returns the number of outputs that it compared. */
async function follow(page: string): Promise<number> {
  const cwd = mkdtempSync(join(project.path, 'page-'));
  writeFileSync(join(cwd, 'variables'), '');
  cleanups.push(() => {
    const homes = ['nokv-cluster', 'tutorial'].map((name) => join(cwd, name)).filter(existsSync);
    for (const home of homes) nokv(['cluster', 'down', '--yes', '--home', home]);
  });
  const blocks = blocksOf(page);
  let outputs = 0;
  for (const [i, { language, code }] of blocks.entries()) {
    if (language === 'js') writeFileSync(join(cwd, /^\/\/ (\S+)/.exec(code)?.[1] ?? ''), code);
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

for (const { page, ports, outputs, programs } of TUTORIALS) {
  it.runIf(hasPosix() && programs.every(hasProgram))(`${page} works as written`, async () => {
    // The pages name the default ports. If a developer's own server has one of them, the commands must not reach that server.
    for (const port of ports) expect(await isFree(port), `port ${port} is free`).toBe(true);
    expect(await follow(page)).toBe(outputs);
  });
}

it('covers every tutorial', () => {
  const pages = PAGES.filter((page) => /^(README|docs\/start)/.test(page));
  expect(TUTORIALS.map(({ page }) => page).sort()).toEqual(pages.sort());
});

it('has install and test lines that match package.json', () => {
  const lines = TUTORIALS.flatMap(({ page }) => blocksOf(page))
    .flatMap(({ code }) => code.match(SETUP_LINE) ?? [])
    .map((line) => line.replace(/#.*/, '').trim());
  expect([...new Set(lines)]).toEqual([
    'npm ci',
    'npm test',
    'npm pack --pack-destination ..',
    'mkdir ../shop && cd ../shop',
    'npm init --yes',
    `npm install ../${manifest.name}-${manifest.version}.tgz`,
  ]);
  // `npm ci` builds through the prepare script.
  expect(Object.keys(manifest.scripts)).toEqual(
    expect.arrayContaining(['prepare', 'test', 'test:long']),
  );
});
