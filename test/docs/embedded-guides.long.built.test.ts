/**
 * Checks that each guide starts with an example, and runs the examples that need no cluster. guides.long.built.test.ts
 * runs the others.
 */

import { copyFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { ROOT, runNode } from '../commands/support/spawn.js';
import { checkProgram, EMBEDDED_EXAMPLES, exampleProject, GUIDES, isTyped, programsOf } from './examples.js';
import { read } from './markdown.js';

const newDirectory = exampleProject();

// The tests run these kinds of blocks. A `diff` is the port of a program, which
// test/package/coming-from.long.built.test.ts runs.
it.each(GUIDES)('%s starts with a tested example, before any list or table', (page) => {
  const [, introduction = '', language] = /^([^]*?)```(\w*)/.exec(read(page)) ?? [];
  expect(language).toMatch(/^(js|ts|console|diff)$/);
  expect(introduction).not.toMatch(/^[-|] /m);
  expect(introduction.split('\n## ').length).toBeLessThanOrEqual(2);
});

it.each(EMBEDDED_EXAMPLES)('%s has examples that print what they say', (_page, programs) => {
  const directory = newDirectory();
  for (const program of programs) checkProgram(program, directory);
});

it('the TypeScript of the README and the guides compiles with the strict options of the tracker', () => {
  const cwd = newDirectory();
  for (const page of ['README.md', ...GUIDES]) {
    for (const [i, program] of programsOf(page).filter(isTyped).entries()) {
      writeFileSync(join(cwd, `${page.replaceAll('/', '-')}-${i}.mts`), program);
    }
  }
  copyFileSync(join(ROOT, 'examples/tracker/tsconfig.json'), join(cwd, 'tsconfig.json'));
  const args = [join(ROOT, 'node_modules/typescript7/bin/tsc'), '--noEmit'];
  expect(runNode(args, {}, { cwd, timeout: 120_000 })).toEqual({
    status: 0,
    stdout: '',
    stderr: '',
  });
});
