import { Parser } from '@oclif/core';
import type { FlagInput } from '@oclif/core/interfaces';
import { afterEach, expect, it, vi } from 'vitest';
import { replicaChangeFlags, statusFlags } from '../../src/cli/flags/migrate-flags.js';
import { applyVariables, bindVariables } from '../../src/cli/flags/variables.js';

afterEach(() => void vi.unstubAllEnvs());

async function clusterOf(flags: FlagInput, ...argv: string[]): Promise<unknown> {
  const parsed = await Parser.parse(argv, { flags: bindVariables(flags) });
  applyVariables(parsed, flags);
  return parsed.flags['cluster'];
}

it('migrate falls back to NOKV_CLUSTER only where --cluster is required and nothing else sets it', async () => {
  vi.stubEnv('NOKV_CLUSTER', 'a:1, b:1');
  expect(await clusterOf(replicaChangeFlags)).toBe('a:1');
  expect(await clusterOf(statusFlags)).toBeUndefined();
  expect(await clusterOf(replicaChangeFlags, '--addr', 'c:1')).toBe('c:1');
  vi.stubEnv('NOKV_ADDR', 'd:1');
  expect(await clusterOf(replicaChangeFlags)).toBe('d:1');
  vi.stubEnv('NOKV_NODE_ADDR', 'e:1');
  expect(await clusterOf(replicaChangeFlags)).toBe('e:1');
});
