/** The error of `nokv space` and `nokv find` when a store gives no answer. */

import { expect, it } from 'vitest';
import { NokvError } from '../../../src/base/errors.js';
import { errorOfStores } from '../../../src/cli/reports/store-failures.js';

it.each([
  ['NOKV_IO', 1, 'NOKV_UNHEALTHY'],
  ['NOKV_IO', 0, 'NOKV_IO'],
  ['NOKV_DENIED', 1, 'NOKV_DENIED'],
] as const)('reports %s beside %i answers as %s', (code, count, expected) => {
  const answers = Array.from({ length: count }, () => ({ storeId: 1, address: 'a:1', report: { findings: [] } }));
  const failures = [{ storeId: 2, address: 'b:1', error: new NokvError(code, 'Cannot connect') }];
  expect(errorOfStores({ answers, failures })?.code).toBe(expected);
});
