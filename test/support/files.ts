/** Writes to the files of a simulated or real disk in one call. Nothing is synced. */

import type { Fs } from '../../src/base/env.js';

/** Creates a file with this content. The file must not exist. */
export function createFile(fs: Fs, path: string, content: Uint8Array | string): void {
  const bytes = typeof content === 'string' ? Buffer.from(content) : content;
  const file = fs.open(path, 'create');
  file.write(bytes, 0, bytes.length, 0);
  file.close();
}

/** Removes the file if it exists, and creates it again. Hard links keep the old content. */
export function replaceFile(fs: Fs, path: string, content: Uint8Array | string): void {
  if (fs.stat(path) !== undefined) fs.remove(path);
  createFile(fs, path, content);
}

/** Writes bytes into an existing file, starting at the offset `at`. */
export function overwrite(fs: Fs, path: string, at: number, bytes: Uint8Array): void {
  const file = fs.open(path, 'update');
  file.write(bytes, 0, bytes.length, at);
  file.close();
}

export function truncate(fs: Fs, path: string, length: number): void {
  const file = fs.open(path, 'update');
  file.truncate(length);
  file.close();
}
