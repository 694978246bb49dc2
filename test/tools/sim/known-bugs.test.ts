/** The table of known bugs must follow the source. After a change here, run `npm run test:sim-bugs`. */

import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { KNOWN_BUGS, withEdits } from './known-bugs.js';

it.each(KNOWN_BUGS)('can put back the bug that $name', ({ edits }) => {
  expect(edits).not.toHaveLength(0);
  for (const edit of edits) {
    const source = readFileSync(new URL(`../../../${edit.file}`, import.meta.url), 'utf8');
    expect(withEdits(source, [edit]) === source).toBe(false);
  }
});

it('refuses a search text that is missing or ambiguous', () => {
  const edit = { file: 'a.ts', search: 'b', replace: '$&c' };
  expect(withEdits('ab', [edit])).toBe('a$&c');
  expect(() => withEdits('a', [edit])).toThrow('0 times');
  expect(() => withEdits('bb', [edit])).toThrow('2 times');
});
