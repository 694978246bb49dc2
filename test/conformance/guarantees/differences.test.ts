import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { DIFFERENCES } from './differences.js';

const read = (...path: string[]): string =>
  readFileSync(join(import.meta.dirname, ...path), 'utf8').replace(/\s+/g, ' ');

it('the manual states every difference between the forms', () => {
  const unstated = Object.entries(DIFFERENCES).filter(
    ([, [, page, sentence]]) => !read('../../..', page).includes(sentence),
  );
  expect(unstated).toEqual([]);
});

it('a test needs every difference', () => {
  const tests = readdirSync(import.meta.dirname).filter((name) => name.endsWith('.long.test.ts'));
  const text = tests.map((name) => read(name)).join();
  expect(Object.keys(DIFFERENCES).filter((name) => !text.includes(`'${name}'`))).toEqual([]);
});
