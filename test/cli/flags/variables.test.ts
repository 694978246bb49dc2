import { Parser } from '@oclif/core';
import type { FlagInput } from '@oclif/core/interfaces';
import { afterEach, expect, it, vi } from 'vitest';
import { replicaChangeFlags, statusFlags } from '../../../src/cli/flags/migrate-flags.js';
import { selectTarget } from '../../../src/cli/flags/target.js';
import { applyVariables, bindVariables } from '../../../src/cli/flags/variables.js';
import BackupCreate from '../../../src/commands/backup/create.js';
import BackupRestore from '../../../src/commands/backup/restore.js';
import SstIngest from '../../../src/commands/sst/ingest.js';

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

it.each([
  ['backup create', BackupCreate, 'workdir'],
  ['sst ingest', SstIngest, 'workdir'],
  ['backup restore', BackupRestore, 'to'],
])('%s uses NOKV_CLUSTER only if it has no directory', async (_, command, directory) => {
  const targetsOf = async (...argv: string[]): Promise<unknown[]> => {
    const parsed = await Parser.parse(argv, { flags: bindVariables(command.flags) });
    selectTarget(parsed, command.flags, command);
    return [directory, 'cluster'].map((name): unknown => parsed.flags[name]);
  };
  vi.stubEnv('NOKV_BACKUPS', 'backups');
  vi.stubEnv('NOKV_CLUSTER', 'a:1');
  expect(await targetsOf()).toEqual([undefined, 'a:1']);
  vi.stubEnv('NOKV_WORKDIR', 'data');
  vi.stubEnv('NOKV_TO', 'data');
  expect(await targetsOf()).toEqual(['data', undefined]);
  expect(await targetsOf(`--${directory}`, 'own')).toEqual(['own', undefined]);
  expect(await targetsOf('--cluster', 'b:1')).toEqual([undefined, 'b:1']);
  await expect(targetsOf('--cluster', 'b:1', `--${directory}`, 'own')).rejects.toThrow('at once');
});
