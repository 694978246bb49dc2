/** The small files in the home folder of a playground. Commands read them without holding the lock of that folder. */

import { IoError } from '../../base/errors.js';
import { writeWhole } from '../../base/files/write-whole.js';
import { createNodeEnv } from '../../env/node-env.js';

const { fs } = createNodeEnv();

/** Returns undefined if the file does not exist, or another command has just removed it. */
export function readText(path: string): string | undefined {
  try {
    return new TextDecoder().decode(fs.readFile(path));
  } catch (error) {
    if (fs.stat(path) === undefined) return undefined;
    if (error instanceof IoError && error.errno === 'ENOENT') return undefined;
    throw error;
  }
}

/** Replaces a small file atomically, so that a concurrent reader sees either the old or the new content. */
export function writeText(path: string, text: string): void {
  const draft = `${path}.new`;
  removeText(draft);
  const file = fs.open(draft, 'create');
  try {
    const bytes = new TextEncoder().encode(text);
    if (bytes.length > 0) writeWhole(file, bytes, 0, bytes.length, 0);
  } finally {
    file.close();
  }
  fs.rename(draft, path);
}

export function removeText(path: string): void {
  if (fs.stat(path) !== undefined) fs.remove(path);
}
