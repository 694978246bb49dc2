import { Parser } from '@oclif/core';
import type { FlagInput } from '@oclif/core/interfaces';
import { afterEach, expect, it, vi } from 'vitest';
import { replicaChangeFlags, statusFlags } from '../../../src/cli/flags/migrate-flags.js';
import { selectTarget } from '../../../src/cli/flags/target.js';
import { applyVariables, bindVariables } from '../../../src/cli/flags/variables.js';
import BackupCreate from '../../../src/commands/backup/create.js';
import BackupRestore from '../../../src/commands/backup/restore.js';
import Del from '../../../src/commands/del.js';
import SstIngest from '../../../src/commands/sst/ingest.js';

afterEach(() => void vi.unstubAllEnvs());

async function clusterOf(flags: FlagInput, ...argv: string[]): Promise<unknown> {
  const parsed = await Parser.parse(argv, { flags: bindVariables(flags) });
  applyVariables(parsed, flags);
  return parsed.flags['cluster'];
}

it('migrate takes its --cluster only from NOKV_NODE_ADDR', async () => {
  vi.stubEnv('NOKV_CLUSTER', 'a:1, b:1');
  await expect(clusterOf(replicaChangeFlags)).rejects.toThrow('Missing required flag cluster');
  expect(await clusterOf(statusFlags)).toBeUndefined();
  vi.stubEnv('NOKV_NODE_ADDR', 'e:1');
  expect(await clusterOf(replicaChangeFlags)).toBe('e:1');
});

it.each([
  ['required', replicaChangeFlags],
  ['optional', statusFlags],
])('an ambiguous variable is refused if it is the only value for a flag that is %s', async (_, flags) => {
  vi.stubEnv('NOKV_ADDR', 'd:1');
  await expect(clusterOf(flags)).rejects.toMatchObject({
    code: 'NOKV_INVALID',
    hint: expect.stringContaining('NOKV_NODE_ADDR') as unknown,
    details: { variable: 'NOKV_ADDR' },
  });
  expect(await clusterOf(flags, '--addr', 'c:1')).toBe('c:1');
  vi.stubEnv('NOKV_NODE_ADDR', 'e:1');
  expect(await clusterOf(flags)).toBe('e:1');
});

it('NOKV_YES confirms nothing', async () => {
  vi.stubEnv('NOKV_YES', '1');
  const { flags } = await Parser.parse([], { flags: bindVariables({ yes: Del.flags.yes }) });
  expect(flags['yes']).toBe(false);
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
  vi.stubEnv('NOKV_RESTORE_TO', 'data');
  expect(await targetsOf()).toEqual(['data', undefined]);
  expect(await targetsOf(`--${directory}`, 'own')).toEqual(['own', undefined]);
  expect(await targetsOf('--cluster', 'b:1')).toEqual([undefined, 'b:1']);
  await expect(targetsOf('--cluster', 'b:1', `--${directory}`, 'own')).rejects.toThrow('at once');
});
