/**
 * The key of all workdirs in an encrypted simulation, and the search of their disks for anything that was stored
 * unencrypted.
 */

import { importKey } from '../../../base/crypto/secret-key.js';
import type { UserKeys } from '../../../base/encryption-keys/key-types.js';
import type { Env } from '../../../base/env.js';
import { KEY_NAME } from '../../../base/files/marker-names.js';
import type { Prng } from '../../../base/prng.js';
import type { MemFs } from '../env/mem-fs.js';

export const SIM_KEY = Uint8Array.from({ length: 32 }, (_, i) => 255 - i);

const simKeys = (): UserKeys => ({ encryptionKey: [importKey(SIM_KEY)] });

/**
 * The padding of simulated values, and the magic numbers of all files but the manifest, whose magic is also that of the
 * label.
 */
const MARKERS = ['.'.repeat(12), 'NoKV-WAL', 'NoKV-RFT', 'NoKV-SST', 'NOKVVLG1'];

/**
 * Begins the directories in which a simulated application builds tables to ingest. External tables are never encrypted.
 */
export const EXTERNAL_TABLES = '/tables';

export type EncryptionParts = Pick<Env, 'keys' | 'simulatedSecrets'>;

/** Returns what the Env of a process needs in an encrypted simulation. */
export function encryptionParts(random: Prng): EncryptionParts {
  const simulatedSecrets = (count: number): Uint8Array => {
    const bytes = new Uint8Array(count);
    random.fill(bytes);
    return bytes;
  };
  return { keys: simKeys(), simulatedSecrets };
}

/**
 * Returns the environment of a process that reads a copy of a disk. It has the key if that disk has an encrypted
 * workdir.
 */
export function withKeyOfDisk<E extends Env & { readonly fs: MemFs }>(env: E): E {
  const isEncrypted = env.fs.paths().some((path) => path.endsWith(`/${KEY_NAME}`));
  return isEncrypted ? { ...env, keys: simKeys() } : env;
}

/** Describes the first file that holds a marker or one of `more`. Returns undefined if there is none. */
export function findPlainFile(disk: Pick<MemFs, 'paths' | 'peek'>, more: readonly string[] = []): string | undefined {
  for (const path of disk.paths()) {
    if (path.startsWith(EXTERNAL_TABLES)) continue;
    const bytes = disk.peek(path) ?? new Uint8Array(0);
    const content = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
    const found = [...MARKERS, ...more].find((marker) => content.includes(marker));
    if (found !== undefined) return `${path} holds "${found}"`;
  }
  return undefined;
}
