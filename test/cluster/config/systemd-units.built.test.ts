/** The reload command of the systemd units, run against a process that installs its SIGHUP handler late. */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { hasLinux } from '../../support/requires.js';

const NODE = `process.stdin.on('data', () => process.on('SIGHUP', () => process.exit(7)))`;

it.runIf(hasLinux('/proc')).each(['store', 'pd'])('a reload waits until the %s can take it', async (kind) => {
  const unit = readFileSync(new URL(`../../../deploy/systemd/nokv-${kind}@.service`, import.meta.url), 'utf8');
  const [, script = ''] = /^ExecReload=\/bin\/sh -c '(.*)'$/m.exec(unit) ?? [];
  const node = spawn(process.execPath, ['-e', NODE]);
  const ended = once(node, 'exit');
  // The trace of the shell shows when the command has found the handler missing.
  const reload = spawn('sh', ['-xc', script], {
    env: { ...process.env, MAINPID: String(node.pid) },
  });
  reload.stderr.on('data', (trace: Buffer) => {
    if (trace.includes('sleep') && node.stdin.writable) node.stdin.write('go');
  });
  node.stdin.on('error', () => undefined);
  expect(await ended).toEqual([7, null]);
});
