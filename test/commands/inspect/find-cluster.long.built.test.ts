/** Tests `nokv find` on the workdir of the only node of a cluster. */

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, describe, expect, it } from 'vitest';
import { timestampOf } from '../../../src/base/time/timestamp.js';
import { KIND_PUT } from '../../../src/engine/entry.js';
import { FAMILY_DEFAULT, locksOf, commitRecordsOf } from '../../../src/engine/key.js';
import { openClusterDb } from '../../../src/engine/region/cluster-db.js';
import { encodeLock, encodeCommitRecord } from '../../../src/engine/store-rows/transaction-rows.js';
import { createNodeEnv } from '../../../src/env/node-env.js';
import { suiteDirectory } from '../../env/temp-directory.js';
import { nokv, spawnOnce } from '../support/in-thread.js';
import { playgroundAt, writeClusterFile } from '../support/playground.js';

spawnOnce('find');

const home = playgroundAt(suiteDirectory());
const workdir = join(home, 'node-1', 'data');

function clusterOf(key: string): object {
  const { stdout } = nokv(['find', key, '--workdir', workdir, '--json']);
  return (JSON.parse(stdout) as { data: { cluster: object } }).data.cluster;
}

beforeAll(async () => {
  await writeClusterFile(home, 1, ['m']);
  expect(nokv(['cluster', 'up', '--detach', '--home', home])).toMatchObject({ status: 0 });
  const config = readFileSync(join(home, 'raft_config.json'), 'utf8');
  const { stores } = JSON.parse(config) as { stores: readonly { addr: string }[] };
  const put = ['put', 'apple', 'red', '--cluster', stores[0]?.addr ?? ''];
  expect(nokv(put).status).toBe(0);
});

describe('nokv find on a node', () => {
  it('has the region and the raft log, beside the node that runs', () => {
    expect(clusterOf('apple')).toMatchObject({
      store_id: 1,
      region: { id: 1 },
      locks: [],
      raft_log: [{ family: 'default', kind: 'put', is_applied: true, file: 'raft/00001.rlog' }],
    });
    expect(clusterOf('zebra')).toMatchObject({ region: { id: 2 }, raft_log: [] });
    expect(nokv(['find', 'apple', '--workdir', workdir]).stdout).toMatch(/^region +1 on store 1/m);
  });

  it('has locks, and what became of their transactions', async () => {
    expect(nokv(['cluster', 'stop', '--home', home]).status).toBe(0);
    const start = timestampOf(Date.now());
    const { db } = await openClusterDb(createNodeEnv(), workdir, {});
    const key = (text: string): Uint8Array => new TextEncoder().encode(text);
    const lock = { startTs: start, primaryFamily: FAMILY_DEFAULT, untilMs: 5, expiresAt: 0 };
    const row = { kind: KIND_PUT, expiresAt: 0, version: start };
    const lockOn = (name: string, primary: string): object => ({
      ...{ ...row, family: locksOf(FAMILY_DEFAULT), key: key(name) },
      value: encodeLock({ ...lock, primaryKey: key(primary), value: key('new') }),
    });
    const outcome = encodeCommitRecord({ startTs: start, commitTs: start + 1 });
    const done = {
      ...row,
      family: commitRecordsOf(FAMILY_DEFAULT),
      key: key('plum'),
      value: outcome,
    };
    type Operations = Parameters<typeof db.commit>[0];
    const operations = [lockOn('apple', 'plum'), lockOn('fig', 'zebra'), done] as Operations;
    await db.commit(operations, 'disk');
    await db.close();
    expect(clusterOf('apple')).toMatchObject({
      locks: [{ family: 'default', start, kind: 'put', outcome: 'committed', overdue_at_ms: 5 }],
    });
    // A lock alone is something, too.
    const { status, stdout } = nokv(['find', 'fig', '--workdir', workdir]);
    expect([status, stdout]).toEqual([0, expect.stringContaining(`${start}, undecided; primary`)]);
  });
});
