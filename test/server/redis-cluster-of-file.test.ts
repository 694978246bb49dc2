/**
 * The topology file of `nokv redis --raft-config`. test/commands/cluster/cluster-redis.long.built.test.ts connects to a
 * real cluster.
 */

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import Redis from '../../src/commands/redis/index.js';
import { clusterOfFile } from '../../src/server/redis/cluster-of-file.js';
import { goForm } from '../cluster/config/go-form.js';
import { runInProcess } from '../commands/support/in-process.js';
import { temporaryDirectory } from '../env/temp-directory.js';

it('names its own flag when the file is missing', () => {
  expect(() => clusterOfFile('missing-topology.json', 'host', undefined)).toThrow(
    expect.objectContaining({ hint: expect.stringMatching(/--raft-config$/) as string }),
  );
});

it.each([true, false])('has a plain note on the fields without effect only on a terminal: %s', async (isTerminal) => {
  const file = join(temporaryDirectory(), 'go.json');
  writeFileSync(file, JSON.stringify(goForm([1])));
  const { isTTY } = process.stderr;
  onTestFinished(() => void (process.stderr.isTTY = isTTY));
  process.stderr.isTTY = isTerminal;
  // Without an address, the command ends after it has read the file.
  const { stderr } = await runInProcess(Redis, ['--raft-config', file, '--addr', 'none']);
  expect([stderr.includes('max_retries'), stderr.startsWith('{')]).toEqual([true, !isTerminal]);
});
