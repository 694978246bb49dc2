/**
 * The flags, the variables and the output of `nokv compact --cluster`. test/library/client/admin/compact.long.test.ts
 * covers the work itself.
 */

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { NokvError } from '../../../src/base/errors.js';
import { clusterSummaryOf, failureOfStores, storeLines } from '../../../src/cli/reports/cluster-compaction.js';
import type { StoreOutcome } from '../../../src/library/client/admin/compact.js';
import { suiteDirectory } from '../../env/temp-directory.js';
import { startSmallCluster } from '../support/small-cluster.js';
import { nokvAsync, outputOf, type Variables } from '../support/spawn.js';

const base = suiteDirectory();
const { address } = await startSmallCluster();
const nokv = (line: string, variables: Variables = {}) => nokvAsync(line.split(' '), variables, base);

it('prints what each store has freed, and what the history holds back', async () => {
  const rows = Array.from({ length: 500 }, (_, i) => ({ key: `k${i}`, value: `${i}`.repeat(500) }));
  writeFileSync(join(base, 'rows.jsonl'), rows.map((row) => JSON.stringify(row)).join('\n'));
  outputOf(await nokv(`import rows.jsonl --cluster ${address}`));
  outputOf(await nokv(`del --prefix k --yes --cluster ${address}`));
  expect(outputOf(await nokv(`compact --cluster ${address}`))).toMatch(
    /^store 1: freed \S+ [KM]iB \(.* -> .*\), history \S+ KiB, .*\nfreed .* on 1 store\nThe history holds back \S+ KiB/,
  );
  const json = await nokv('compact --store 1 --prefix k --json', { NOKV_CLUSTER: address });
  expect(JSON.parse(outputOf(json))).toMatchObject({
    data: { stores: [{ store_id: 1, address, state: 'compacted', error: null }] },
  });
});

it('compacts a workdir whatever the variables of other commands say', async () => {
  outputOf(await nokv('put k v --create --workdir db'));
  const variables = {
    ...{ NOKV_CLUSTER: address, NOKV_STORE: 'x', NOKV_KEY_FORMAT: 'x' },
    ...{ NOKV_PREFIX: 'x', NOKV_FROM: 'z', NOKV_TO: 'a', NOKV_USER: 'x' },
  };
  for (const answer of [
    await nokv('compact --workdir db', variables),
    await nokv('compact', { ...variables, NOKV_WORKDIR: 'db' }),
  ]) {
    expect(outputOf(answer)).toContain('table bytes');
    expect(answer.stderr).toBe('');
  }
});

it('names --cluster for the workdir of a store', async () => {
  outputOf(await nokv('put k v --create --workdir store'));
  writeFileSync(join(base, 'store/MODE.json'), '{"mode":"cluster","store_id":2}');
  const { stderr } = await nokv('compact --workdir store');
  expect(stderr).toMatch(/NOKV_MODE[^]*nokv compact --cluster HOST:PORT/);
  expect(stderr).not.toContain('nokv serve');
});

it.for([
  ['--workdir db --store 1', 'Cannot use --store with --workdir'],
  ['--cluster $ --rewrite', 'Cannot use --rewrite with --cluster'],
  ['--cluster $ --workdir db', 'Cannot use a workdir and a cluster at once'],
  ['--cluster $ --from b --to a', 'the key range is empty'],
  ['--cluster $ --prefix b --to a', 'the key range is empty'],
  ['--cluster $ --store 7', 'There is no store 7'],
] as const)('refuses %s', async ([args, message]) => {
  const { status, stderr } = await nokv(`compact ${args.replace('$', address)}`);
  expect(stderr).toContain(message);
  expect(status).not.toBe(0);
});

it('reports a failed store, and then fails', () => {
  const error = new NokvError('NOKV_TIMEOUT', 'It is silent');
  const failed: StoreOutcome = { storeId: 2, address, state: 'failed', error, elapsedMs: 1 };
  expect(storeLines(failed)).toEqual(['store 2: failed: It is silent']);
  expect(clusterSummaryOf([failed]).stores).toMatchObject([{ freed_bytes: null }]);
  expect(failureOfStores([])).toBeUndefined();
  expect(failureOfStores([failed])).toMatchObject({ code: 'NOKV_TIMEOUT' });
});
