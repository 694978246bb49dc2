/** Recognizes the key files of an encrypted workdir. */

import type { Fs } from '../../base/env.js';
import { WORKDIR_KEY_NAMES } from '../../base/files/marker-names.js';

/** True for the name of a key file or of its draft. */
export function isKeyFileName(name: string): boolean {
  return WORKDIR_KEY_NAMES.some((one) => name === one || name === `${one}.tmp`);
}

export function hasKeyFile(fs: Fs, workdir: string): boolean {
  return (
    fs.stat(workdir)?.isDirectory === true &&
    WORKDIR_KEY_NAMES.some((name) => fs.stat(fs.join(workdir, name)) !== undefined)
  );
}
