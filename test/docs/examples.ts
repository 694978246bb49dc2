/**
 * Turns the `js` and `ts` blocks of a page into programs, and runs them.
 *
 * - A block with an `import` starts a program. The blocks after it continue that program, each in a scope inside the
 *   previous one.
 * - The programs of a page run one after another in one directory, so a later one sees what an earlier one has stored.
 * - A program with a `ts` block is TypeScript. embedded-guides.long.built.test.ts also compiles it.
 * - A comment after `console.log(...);` states the output. If the call runs several times, commas separate its lines.
 */

import { mkdirSync, mkdtempSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { transformSync } from 'esbuild';
import { expect } from 'vitest';
import { ROOT, runNode } from '../commands/support/spawn.js';
import { suiteDirectory } from '../env/temp-directory.js';
import { blocksOf, PAGES } from './markdown.js';

/** The guides for programs that use the library. tutorials.long.built.test.ts runs the Redis guides. */
export const GUIDES = PAGES.filter((page) => /^docs\/guides\/(?!redis-)/.test(page));

/** The address that the pages use for a cluster. A test replaces it with the address of its own cluster. */
const ADDRESS = '127.0.0.1:20170';
/** test/package/coming-from.long.built.test.ts runs the programs that read another product's files. */
const IMPORTS_OTHER_STORE = /from '(better-sqlite3|classic-level|lmdb)'/;

const EXAMPLE_PAGES = [...GUIDES, 'docs/reference/client.md', 'docs/reference/guarantees.md'];

const TYPED = '// This block is TypeScript.\n';
export const isTyped = (program: string): boolean => program.includes(TYPED);

function programOf(blocks: readonly string[]): string {
  // Only the first block shows how to open the database, so the page cannot close it after the last.
  const close = /^const db = await /m.test(blocks[0] ?? '') ? 'await db.close();\n' : '';
  return `${blocks.join('{\n')}${'}\n'.repeat(blocks.length - 1)}${close}`;
}

export function programsOf(page: string): string[] {
  const programs: string[][] = [];
  for (const { language, code } of blocksOf(page)) {
    if (language !== 'js' && language !== 'ts') continue;
    if (programs.length === 0 || /^import /m.test(code)) programs.push([]);
    programs.at(-1)?.push(language === 'ts' ? `${TYPED}${code}` : code);
  }
  return programs.map(programOf).filter((program) => !IMPORTS_OTHER_STORE.test(program));
}

const needsCluster = (program: string): boolean => program.includes(ADDRESS) || program.includes('connect(');

function examplesWhere(isWanted: (program: string) => boolean): [string, string[]][] {
  const pages = EXAMPLE_PAGES.map((page): [string, string[]] => [page, programsOf(page).filter(isWanted)]);
  return pages.filter(([, programs]) => programs.length > 0);
}

/** Pages with their programs. Each program of the example pages is in exactly one of the two lists. */
export const EMBEDDED_EXAMPLES = examplesWhere((program) => !needsCluster(program));
export const CLUSTER_EXAMPLES = examplesWhere(needsCluster);

/** Points a program at a cluster, by replacing the page's address or its call of `open`. */
export function onCluster(program: string, address: string): string {
  if (needsCluster(program)) return program.replaceAll(ADDRESS, address);
  const connected = program.replaceAll("open('./data'", `connect('${address}'`);
  return `import { connect } from 'nokv/client';\n${connected}`;
}

/**
 * Creates a project that can import the built package, keyv and zod. Returns a function that adds an empty directory to
 * it.
 */
export function exampleProject(): () => string {
  const project = suiteDirectory();
  const modules = join(project, 'node_modules');
  mkdirSync(modules);
  symlinkSync(ROOT, join(modules, 'nokv'));
  for (const name of ['keyv', 'zod', '@types']) symlinkSync(join(ROOT, 'node_modules', name), join(modules, name));
  return () => mkdtempSync(join(project, 'page-'));
}

/** Runs a program in a directory, and checks that it prints what its comments say. */
export function checkProgram(program: string, cwd: string): void {
  const code = isTyped(program) ? transformSync(program, { loader: 'ts' }).code : program;
  writeFileSync(join(cwd, 'example.mjs'), code);
  // An example of node:test reports into a file, and fails through its exit status.
  const args = ['--test-reporter=tap', '--test-reporter-destination=report.tap', 'example.mjs'];
  const { status, stdout, stderr } = runNode(args, {}, { cwd, timeout: 120_000 });
  expect({ status, stderr }, program).toEqual({ status: 0, stderr: '' });
  const promised = Array.from(program.matchAll(/console\.log\(.*\); \/\/ (.*)$/gm), ([, m]) => m);
  expect(stdout.trimEnd().replaceAll('\n', ', ')).toBe(promised.join(', '));
}
