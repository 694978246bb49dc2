/**
 * Runs the examples of the API overview in a project that has nokv installed. A comment after `console.log` states the
 * expected output. The examples of a page build on each other: the first is the top level, and each later one has its
 * own scope.
 */

import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { Project } from './project.js';

const project = new Project();

function examplesOf(page: string): string[] {
  const text = readFileSync(join(project.installed, page), 'utf8');
  return [...text.matchAll(/^```js\n(.*?)^```$/gms)].map(([, code = '']) => code);
}

const IMPORT = /^import .* from '.*';$/gm;

/** Combines several examples into one program, with their deduplicated imports first. */
function programOf([first = '', ...others]: readonly string[]): string {
  const names = new Set<string>();
  for (const [line] of [first, ...others].join('\n').matchAll(IMPORT)) {
    const [, listed = ''] = /\{(.*)\}/.exec(line) ?? [];
    for (const name of listed.split(',')) names.add(name.trim());
  }
  const bodies = [first, ...others.map((code) => `{\n${code}}\n`)].join('\n');
  return `import { ${[...names].join(', ')} } from 'nokv';\n${bodies.replaceAll(IMPORT, '')}`;
}

/** Returns the expected output. If one call prints several lines, its comment separates them with commas. */
function promisedBy(examples: readonly string[]): string[] {
  const comments = examples.join('\n').matchAll(/^ *console\.log\(.*\); \/\/ (.*)$/gm);
  return [...comments].flatMap(([, comment = '']) => comment.split(', '));
}

const isCommonJs = (code: string): boolean => code.includes('require(');

describe('docs/reference/api.md', () => {
  const examples = examplesOf('docs/reference/api.md');
  afterAll(() => rmSync(join(project.path, 'data'), { recursive: true }));

  it('has examples that print what they say', () => {
    const modules = examples.filter((code) => !isCommonJs(code));
    const program = programOf(modules);
    const closed = program.includes('await db.close()') ? program : `${program}await db.close();\n`;
    const { status, stdout, stderr } = project.node(project.write('examples.mjs', closed));
    expect({ status, stderr }).toEqual({ status: 0, stderr: '' });
    expect(promisedBy(modules).length).toBeGreaterThan(1);
    expect(stdout.trimEnd().split('\n')).toEqual(promisedBy(modules));
  });
});

it('docs/reference/api.md has an example for CommonJS that runs', () => {
  const [code = '', ...others] = examplesOf('docs/reference/api.md').filter(isCommonJs);
  expect(others).toEqual([]);
  const run = project.node(project.write('example.cjs', code));
  expect(run).toEqual({ status: 0, stdout: '', stderr: '' });
});
