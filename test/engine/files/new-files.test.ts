/** Discarding the files of a failed step never hides the error of that step. */

import { expect, it, vi } from 'vitest';
import { discardFiles } from '../../../src/engine/files/new-files.js';
import { createSimEnv } from '../../../src/tools/sim/env/sim-env.js';

it('logs a file that cannot be removed, and removes the others', () => {
  const { fs } = createSimEnv(1);
  fs.open('/b', 'create').close();
  const write = vi.fn();
  discardFiles({ fs, log: { write } }, ['/a', '/b'], 'left behind');
  expect(fs.stat('/b')).toBeUndefined();
  expect(write.mock.calls).toMatchObject([['warn', 'left behind', { path: '/a' }]]);
});
