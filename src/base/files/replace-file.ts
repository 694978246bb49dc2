/** Writes small files so that a crash leaves either the old or the new content: a draft is synced, and then renamed over the file. */
import { TextEncoder } from 'node:util';
import type { Fs } from '../env.js';
import { writeWhole } from './write-whole.js';

/** Creates or replaces a file, atomically and durably. The draft is `<name>.tmp`. @throws IoError */
export function replaceText(fs: Fs, directory: string, name: string, text: string): void {
  const draft = fs.join(directory, `${name}.tmp`);
  writeDraft(fs, draft, new TextEncoder().encode(text));
  fs.rename(draft, fs.join(directory, name));
  fs.syncDirectory(directory);
}

/** Like `createSynced`, but first removes a draft that a crash has left. The caller renames the file. @throws IoError */
export function writeDraft(fs: Fs, path: string, bytes: Uint8Array): void {
  if (fs.stat(path) !== undefined) fs.remove(path);
  createSynced(fs, path, bytes);
}

/** Creates a file and syncs its content, but not its directory. @throws IoError, also if the file exists */
export function createSynced(fs: Fs, path: string, bytes: Uint8Array): void {
  const file = fs.open(path, 'create');
  try {
    writeWhole(file, bytes, 0, bytes.length, 0);
    file.syncBlocking();
  } finally {
    file.close();
  }
}
