/** Checks that each guide starts with an example, and runs the examples that need no cluster. guides.long.built.test.ts runs the others. */
import { expect, it } from 'vitest';
import { checkProgram, EMBEDDED_EXAMPLES, exampleProject, GUIDES } from './examples.js';
import { read } from './markdown.js';

const newDirectory = exampleProject();

// The tests run these three kinds of blocks. A `diff` is the port of a program, which test/package/coming-from.long.built.test.ts runs.
it.each(GUIDES)('%s starts with a tested example, before any list or table', (page) => {
  const [, introduction = '', language] = /^([^]*?)```(\w*)/.exec(read(page)) ?? [];
  expect(language).toMatch(/^(js|console|diff)$/);
  expect(introduction).not.toMatch(/^[-|] /m);
  expect(introduction.split('\n## ').length).toBeLessThanOrEqual(2);
});

it.each(EMBEDDED_EXAMPLES)('%s has examples that print what they say', (_page, programs) => {
  const directory = newDirectory();
  for (const program of programs) checkProgram(program, directory);
});
