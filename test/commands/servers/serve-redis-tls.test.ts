/** A store with TLS needs a choice for its Redis port. The commands change `process.exitCode`. */

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { NokvError } from '../../../src/base/errors.js';
import Serve from '../../../src/commands/serve.js';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { runInProcess } from '../support/in-process.js';

// Every node has TLS, and a start that passes the check ends before it opens the workdir.
vi.mock(import('../../../src/cluster/config/tls-files.js'), async (original) => ({
  ...(await original()),
  tlsOf: () => ({ tls: { cert: new Uint8Array(0), key: new Uint8Array(0), ca: new Uint8Array(0) } }),
}));
vi.mock(import('../../../src/server/store/node.js'), async (original) => ({
  ...(await original()),
  startNode: () => Promise.reject(new NokvError('NOKV_INVALID', 'passed the check')),
}));

it.each([
  { flags: [], variable: '', text: '--no-redis-tls' },
  { flags: ['--redis-tls'], variable: '', text: 'passed the check' },
  { flags: ['--no-redis-tls'], variable: '', text: 'passed the check' },
  { flags: [], variable: 'false', text: 'passed the check' },
  { flags: [], variable: 'true', text: 'passed the check' },
])('with $flags and the variable $variable, says $text', async ({ flags, variable, text }) => {
  vi.stubEnv('NOKV_SERVE_REDIS_TLS', variable);
  onTestFinished(() => void vi.unstubAllEnvs());
  const workdir = join(temporaryDirectory(), 'data');
  const argv = ['--workdir', workdir, '--store=1', '--init', '--redis-addr=127.0.0.1:1', ...flags];
  expect(await runInProcess(Serve, argv)).toMatchObject({ status: 2, stderr: expect.stringContaining(text) as string });
  expect(existsSync(workdir)).toBe(false);
});
