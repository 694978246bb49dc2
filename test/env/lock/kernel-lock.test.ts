import { closeSync, openSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, it, onTestFinished, vi } from 'vitest';
import { temporaryDirectory } from '../temp-directory.js';

afterEach(() => {
  vi.unstubAllGlobals();
  vi.resetModules();
});

it('loads no native package into Deno, which would end at its first call', async () => {
  vi.stubGlobal('Deno', {});
  vi.resetModules();
  const { tryKernelLock } = await import('../../../src/env/lock/kernel-lock.js');
  const descriptor = openSync(join(temporaryDirectory(), 'LOCK'), 'w');
  onTestFinished(() => closeSync(descriptor));
  expect(tryKernelLock(descriptor)).toBe('unavailable');
});
