import { expect, it } from 'vitest';
import { MIB } from '../../src/base/limits.js';
import { oldHeapBytesOf } from '../../src/env/node-host.js';

it.each([
  ['--max-semi-space-size=8', undefined],
  ['--max-old-space-size=0', undefined],
  ['--max-old-space-size="64"', 64 * MIB],
  ['--max-old-space-size=64 --expose-gc --max_old_space_size=128', 128 * MIB],
])('finds the limit of the old generation in %s', (flags, bytes) => {
  expect(oldHeapBytesOf(flags)).toBe(bytes);
});
