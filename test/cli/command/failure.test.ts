/** What a user reads when a call or a command fails. */

import { expect, it } from 'vitest';
import { IoError, NokvError } from '../../../src/base/errors.js';
import { failureOf } from '../../../src/cli/command/failure.js';
import { failureText } from '../../../src/cli/command/message-text.js';
import { CallContext } from '../../../src/library/client/routing/call-context.js';
import { SimClock } from '../../../src/tools/sim/env/sim-clock.js';

it('a write in doubt fails with one statement', () => {
  const refusal = new NokvError('NOKV_NOT_LEADER', 'Cannot answer: the region has no leader');
  const write = new CallContext({ clock: new SimClock() }, 'commit', 0);
  const timeout = write.timeout(refusal);
  write.isInDoubt = true;
  expect(write.failure(timeout)).toMatchObject({
    code: 'NOKV_TIMEOUT',
    outcome: 'unknown',
    message: 'Cannot commit in time: the region has no leader; the write may or may not have been applied',
  });
});

it.each([
  [
    'Cannot get in time: Cannot get within 10 ms: Cannot answer in time: no quorum responded',
    'Cannot get in time: no quorum responded',
  ],
  [
    'Cannot get a timestamp: Cannot ask the control plane: Cannot connect to a:1: ECONNREFUSED',
    'Cannot get a timestamp: failed to ask the control plane (failed to connect to a:1: ECONNREFUSED)',
  ],
  ['Cannot use "a: Cannot answer: b": it is too long', 'Cannot use "a: Cannot answer: b": it is too long'],
])('a command reports %s as one statement', (chain, message) => {
  expect(failureOf(new NokvError('NOKV_TIMEOUT', chain)).message).toBe(message);
});

it('a command that has ended does not promise that writes resume', () => {
  const full = { op: 'write', path: '/db/1.wal', errno: 'ENOSPC' };
  expect(failureOf(new IoError(full)).hint).toBe(
    'Free space on the file system, and run the command again. For a database, "nokv space" names the command that would free most',
  );
  expect(failureOf(new IoError(full, { hint: 'Prune' })).hint).toBe('Prune');
});

it('a command whose write may have been applied does not simply suggest another run', () => {
  const failed = new IoError({ op: 'sync', path: '/db/1.wal', errno: 'EIO' }, { outcome: 'unknown' });
  expect(failureOf(failed).hint).toMatch(/^The write may have been applied, so check that first\. /);
});

it('a terminal gets an error wrapped between words, but never inside a command', () => {
  const failure = {
    message: 'No node waits at this address',
    code: 'NOKV_INVALID',
    hint: 'Start a new one there: nokv serve --store 2 --join',
  } as const;
  expect(failureText(failure, 40).split('\n')).toEqual([
    'Error: No node waits at this address',
    '  [NOKV_INVALID]',
    '  hint: Start a new one there:',
    '        nokv serve --store 2 --join',
  ]);
  expect(failureText(failure, 0)).toBe(`Error: ${failure.message} [NOKV_INVALID]\n  hint: ${failure.hint}`);
});

it('a terminal gets one code if the message quotes the error of another process', () => {
  const message = 'node-2 has ended: Cannot start [NOKV_REFUSED]';
  const failure = { message, code: 'NOKV_UNHEALTHY', hint: '' } as const;
  expect(failureText(failure, 80)).toContain('Cannot start [NOKV_UNHEALTHY]');
  expect(failureText(failure, 0)).toContain(`${message} [NOKV_UNHEALTHY]`);
});
