/** The empty key of a Redis client is stored apart from all other rows. Commands that copy a database include it. */

import { join } from 'node:path';
import { beforeAll, expect, it } from 'vitest';
import { REPLICATED_SYSTEM_FAMILY, SYSTEM_FAMILY } from '../../../src/base/arguments/families.js';
import { openDb } from '../../../src/engine/db.js';
import { createNodeEnv } from '../../../src/env/node-env.js';
import { connect } from '../../../src/library/client/index.js';
import { EMPTY_KEY } from '../../../src/redis/backend/embedded/layout.js';
import { suiteDirectory } from '../../env/temp-directory.js';
import { nokv, nokvAsync } from '../support/in-thread.js';
import { startSmallCluster } from '../support/small-cluster.js';
import { outputOf } from '../support/spawn.js';

const home = suiteDirectory();
const at = (name: string): string => join(home, name);
const workdir = (name: string): string[] => ['--workdir', at(name)];
const run = async (...args: string[]): Promise<string> => outputOf(await nokvAsync(args));
const { address } = await startSmallCluster();
const REDIS = '{"key":"","value":"of Redis","expires_at":9000000000000,"redis":true}\n';
const PLAIN = '{"key":"","value":"plain"}\n';
const OTHER = '{"key":"a","value":"1"}\n';
const ALL = REDIS + PLAIN + OTHER;

beforeAll(async () => {
  const db = await openDb(createNodeEnv(), join(home, 'db'), {});
  await db.put(EMPTY_KEY, 'of Redis', { columnFamily: SYSTEM_FAMILY, expiresAt: 9e12 });
  await db.put('', 'plain');
  await db.put('a', '1');
  await db.close();
});

it('travels from a workdir to a cluster and back, beside the plain empty key', async () => {
  const cluster = ['--cluster', address];
  await run('export', ...workdir('db'), '--out', at('first'));
  await run('import', at('first'), ...cluster);
  const input = await run('export', ...cluster);
  outputOf(nokv(['import', '-', ...workdir('back')], {}, { input }));
  expect(await run('export', ...workdir('back'))).toBe(ALL);
  const client = await connect(address);
  expect(await client.has(EMPTY_KEY, { columnFamily: REPLICATED_SYSTEM_FAMILY })).toBe(true);
  await client.close();
});

it('is part of an export that skips corrupt data', async () => {
  const stdout = await run('export', ...workdir('db'), '--skip-damaged', '--limit', '2');
  expect(stdout).toBe(REDIS + PLAIN);
});

it('outlives a repair', async () => {
  await run('repair', ...workdir('db'), '--out', at('new'));
  expect(await run('export', ...workdir('new'))).toBe(ALL);
});

it('is refused by sst build, whose tables cannot hold it', () => {
  const { stderr } = nokv(['sst', 'build', '-', '--out', at('tables')], {}, { input: REDIS });
  expect(stderr).toContain('empty key of Redis');
});
