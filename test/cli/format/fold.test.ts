/** fold. */

import { expect, it } from 'vitest';
import { fold } from '../../../src/cli/format/fold.js';

it('cuts text at spaces, and leaves long words whole', () => {
  expect(fold('as it is', 8)).toEqual(['as it is']);
  expect(fold('log   one two three', 10)).toEqual(['log   one', 'two three']);
  expect(fold('log   one two three', 10, 3)).toEqual(['log   one', '   two', '   three']);
  expect(fold('a long-long-word and b', 6)).toEqual(['a', 'long-long-word', 'and b']);
  expect(fold('long-long-word', 6)).toEqual(['long-long-word']);
  expect(fold('', 6)).toEqual(['']);
});
