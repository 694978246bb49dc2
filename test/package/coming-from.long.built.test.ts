/**
 * The programs of docs/guides/coming-from, before and after their port. better-sqlite3 needs a compiler, so its own
 * side runs only where BETTER_SQLITE3 names the directory of that package.
 */

import { mkdtempSync, readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, describe, expect, it } from 'vitest';
import { ROOT } from '../commands/support/spawn.js';
import { hasOptional } from '../support/requires.js';
import { Project } from './project.js';

const project = new Project();
const installed = (name: string): string => join(ROOT, 'node_modules', name);
const newDirectory = (): string => mkdtempSync(join(project.path, 'run-'));

function outputOf(code: string, directory: string): string {
  const program = `process.chdir(${JSON.stringify(directory)});\n${code}`;
  const { status, stdout, stderr } = project.node(project.write('program.mjs', program));
  expect({ status, stderr }).toEqual({ status: 0, stderr: '' });
  return stdout;
}

describe.each([
  ['classic-level', 'classic-level', installed('classic-level')],
  ['lmdb-js', 'lmdb', installed('lmdb')],
  ['better-sqlite3', 'better-sqlite3', process.env['BETTER_SQLITE3']],
  ['keyv', 'keyv', installed('keyv')],
])('coming from %s', (title, name, path) => {
  const page = readFileSync(join(project.installed, `docs/guides/coming-from/${title}.md`), 'utf8');
  const block = (language: string, text = page): string => text.split(`\`\`\`${language}\n`)[1]?.split('```')[0] ?? '';
  const linesWith = (marks: RegExp): string[] =>
    block('diff')
      .split('\n')
      .filter((line) => marks.test(line))
      .map((line) => line.slice(1));
  const [before, after] = [linesWith(/^[ -]/), linesWith(/^[ +]/)];

  // The program that uses Keyv still imports it after the port.
  beforeAll(() => {
    if (path !== undefined) symlinkSync(path, join(project.path, 'node_modules', name));
  });

  it('counts the changed lines', () => {
    const [removed, added] = [linesWith(/^-/).length, linesWith(/^\+/).length];
    expect(page).toContain(`removes ${removed} of ${before.length} lines and adds ${added}.`);
  });

  it('prints what the page says on nokv', () => {
    expect(outputOf(after.join('\n'), newDirectory())).toBe(block('text'));
  });

  it.runIf(hasOptional(name, path !== undefined))('prints the same before the port, and moves its rows', () => {
    const directory = newDirectory();
    expect(outputOf(before.join('\n'), directory)).toBe(block('text'));
    const mover = block('js', page.slice(page.indexOf('## Move the data')));
    const moved = /console\.log\(.*\); \/\/ (.*\n)/.exec(mover)?.[1];
    if (moved !== undefined) expect(outputOf(mover, directory)).toBe(moved);
  });
});
