/**
 * The examples of the pages that a new user reads, run in a project that has nokv installed. What a comment behind `console.log`
 * says is what must be printed. Examples of one page go on from each other: the first is the top level, the others have a scope each.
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

/** One program of several examples: their imports stand first, each name once. */
function programOf([first = '', ...others]: readonly string[]): string {
  const names = new Set<string>();
  for (const [line] of [first, ...others].join('\n').matchAll(IMPORT)) {
    const [, listed = ''] = /\{(.*)\}/.exec(line) ?? [];
    for (const name of listed.split(',')) names.add(name.trim());
  }
  const bodies = [first, ...others.map((code) => `{\n${code}}\n`)].join('\n');
  return `import { ${[...names].join(', ')} } from 'nokv';\n${bodies.replaceAll(IMPORT, '')}`;
}

/** Several lines that one call prints stand in its comment with commas between them. */
function promisedBy(examples: readonly string[]): string[] {
  const comments = examples.join('\n').matchAll(/^ *console\.log\(.*\); \/\/ (.*)$/gm);
  return [...comments].flatMap(([, comment = '']) => comment.split(', '));
}

const isCommonJs = (code: string): boolean => code.includes('require(');

describe.each(['README.md', 'docs/reference/api.md', 'docs/guides/encodings.md'])('%s', (page) => {
  const examples = examplesOf(page);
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
