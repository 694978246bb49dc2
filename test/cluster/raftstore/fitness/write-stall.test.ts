import { expect, it } from 'vitest';
import { IoError } from '../../../../src/base/errors.js';
import { isTransient } from '../../../../src/cluster/raftstore/fitness/write-stall.js';

it.each([
  ['read', '/store/00121.sst', 'EIO', true],
  // No repair or alarm covers these errors, so a retry would hide them.
  ['read', '/store/raft/00001.rlog', 'EIO', false],
  ['read', '/store/vlog/bucket-000/00004.vlog', 'ESTALE', false],
  ['write', '/store/00121.sst', 'EIO', false],
  ['sync', '/store/00121.sst', 'EIO', false],
] as const)('a store retries after a failed %s of %s with %s: %s', (op, path, errno, isRetried) => {
  expect(isTransient(new IoError({ op, path, errno }))).toBe(isRetried);
});
