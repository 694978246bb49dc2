import { expect, it } from 'vitest';
import { NokvError } from '../../src/base/errors.js';
import { storeError } from '../../src/redis/protocol/error-text.js';

it.each([
  ['NOKV_TIMEOUT', /^CLUSTERDOWN /, /^UNKNOWN /],
  ['NOKV_CONFLICT', /^TRYAGAIN /, /^UNKNOWN /],
  ['NOKV_BUSY', /^BUSY /, /^UNKNOWN /],
  ['NOKV_IO', /^MISCONF (?!.*all the same)/, /^MISCONF .*this write may be stored all the same$/],
] as const)('the reply to %s gives the outcome', (code, none, unknown) => {
  expect(storeError(new NokvError(code, 'Cannot write', { outcome: 'none' })).text).toMatch(none);
  expect(storeError(new NokvError(code, 'Cannot write', { outcome: 'unknown' })).text).toMatch(unknown);
});
