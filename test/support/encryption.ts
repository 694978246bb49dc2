/**
 * Makes a key one more setting of a test. TEST_ENCRYPTION=1 gives the key to all of its cases
 * (docs/internals/testing.md).
 */

import { expect } from 'vitest';
import { importKey } from '../../src/base/crypto/secret-key.js';
import type { Env } from '../../src/base/env.js';
import { withEncryption } from '../../src/engine/encryption/encrypted-fs.js';
import type { MemFs } from '../../src/tools/sim/env/mem-fs.js';
import { findPlainFile, SIM_KEY } from '../../src/tools/sim/world/encryption.js';

export const IS_ENCRYPTION_FORCED = process.env['TEST_ENCRYPTION'] === '1';

export const KEY = { encryptionKey: SIM_KEY } as const;

/** Returns the options of a case that has the key if `isEncrypted`. */
export const keyIf = (isEncrypted: boolean): Partial<typeof KEY> => (isEncrypted || IS_ENCRYPTION_FORCED ? KEY : {});

/** Gives the key to one seed in four. It draws no random number, so the other seeds keep their schedules. */
export const keyOfSeed = (seed: number): Partial<typeof KEY> => keyIf(seed % 4 === 0);

/** Returns an environment that encrypts a directory without key files, for the tests of a single kind of file. */
export function encrypting(env: Env, workdir: string): Env {
  const dataKey = importKey(SIM_KEY);
  return withEncryption(env, {
    workdir,
    dataKey,
    keyId: dataKey.id,
    keyFile: new Uint8Array(0),
    difference: undefined,
  });
}

/** Requires that no file holds a magic number of the engine, or one of `markers`. */
export function expectNothingPlain(disk: MemFs, ...markers: string[]): void {
  expect(findPlainFile(disk, markers)).toBeUndefined();
}
