import { openSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, it, vi } from 'vitest';
import { temporaryDirectory } from '../temp-directory.js';

afterEach(() => {
  vi.unstubAllGlobals();
  vi.resetModules();
});

it('loads no native package into Deno, which would end at its first call', async () => {
  vi.stubGlobal('Deno', {});
  vi.resetModules();
  const { tryKernelLock } = await import('../../../src/env/lock/kernel-lock.js');
  expect(tryKernelLock(openSync(join(temporaryDirectory(), 'LOCK'), 'w'))).toBe('unavailable');
});
