/** The sizes of the requests of a scan. */

import { expect, it } from 'vitest';
import type { ScanCall } from '../../../src/cluster/rpc/messages/kv.js';
import { ClusterScan } from '../../../src/library/client/cluster-scan.js';
import { BYTE_ROWS } from '../../../src/library/encoding/call-options.js';
import { planPage } from '../../../src/library/queries/page-plan.js';

/** Returns the number of rows for which a scan with this limit asks first. */
async function firstRequestOf(limit: number): Promise<number | undefined> {
  let rowsMax: number | undefined;
  const run = (call: ScanCall): Promise<never> => {
    ({ rowsMax } = call);
    return Promise.reject(new Error('no cluster'));
  };
  const range = { family: planPage(BYTE_ROWS).family, start: undefined, end: undefined };
  const scan = new ClusterScan(run, { ...range, isReverse: false, isKeysOnly: false, limit });
  await expect(scan.next()).rejects.toThrow('no cluster');
  return rowsMax;
}

it('asks for a default page and its extra row in one request, but starts a longer scan small', async () => {
  expect(await firstRequestOf(planPage(BYTE_ROWS).scan.limit as number)).toBe(101);
  expect(await firstRequestOf(Infinity)).toBe(100);
});
