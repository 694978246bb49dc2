/** Handles the files that a caller names by their paths, and that may or may not belong to an encrypted workdir. */

import { lostKeyFile } from '../../base/crypto/key-file.js';
import type { Env, Fs } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { hasKeyFile } from '../files/key-file-names.js';
import { settledPath } from '../files/settled-path.js';
import { readHeader } from './encrypted-file.js';
import { withEncryption } from './encrypted-fs.js';
import { readEncryption } from './key-files.js';
import { PLAIN_LOG, readLabel } from './label.js';

/** Files lie at most this many directories below their workdir, as in `vlog/bucket-000`. */
const DEPTH_MAX = 2;

/**
 * Returns the environment and the path with which to read one file. An encrypted file needs the key files of the
 * workdir around it.
 * @throws the errors of `readEncryption`
 */
export function unlockFile(env: Env, given: string): { env: Env; path: string } {
  const { fs } = env;
  const label = readLabel(fs, given);
  if (label === undefined || label === PLAIN_LOG) return { env, path: given };
  const path = settledPath(fs, given);
  let directory = fs.join(path, '..');
  for (let depth = 0; depth <= DEPTH_MAX; depth++, directory = fs.join(directory, '..')) {
    const encryption = hasKeyFile(fs, directory) ? readEncryption(env, directory) : undefined;
    if (encryption?.dataKey.id === label) return { env: withEncryption(env, encryption), path };
  }
  throw lostKeyFile(given);
}

/**
 * Refuses a plain table inside an encrypted workdir, which would be mistaken for a corrupt one. @throws NokvError
 * NOKV_INVALID
 */
export function refusePlainSource(fs: Fs, path: string): void {
  if (fs.stat(path)?.isFile !== true) return;
  const file = fs.open(path, 'read');
  try {
    if (file.stored === undefined || readHeader(file.stored.file) !== undefined) return;
  } finally {
    file.close();
  }
  const message = `Cannot ingest ${path}: it is not encrypted, but lies inside an encrypted workdir`;
  throw new NokvError('NOKV_INVALID', message, {
    hint: 'Move the file out of the workdir',
    details: { file: path },
  });
}
