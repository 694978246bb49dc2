/** Writes small files so that a crash leaves either the old or the new content: a draft is synced, and then renamed over the file. */
import { TextEncoder } from 'node:util';
import type { FileAccess, Fs } from '../env.js';
import { OWNER_ONLY } from './file-access.js';
import { writeWhole } from './write-whole.js';

/** Creates or replaces a file, atomically and durably. The draft is `<name>.tmp`. @throws IoError */
export function replaceText(fs: Fs, directory: string, name: string, text: string): void {
  const draft = fs.join(directory, `${name}.tmp`);
  const path = fs.join(directory, name);
  writeDraft(fs, draft, new TextEncoder().encode(text), path);
  fs.rename(draft, path);
  fs.syncDirectory(directory);
}

/**
 * Like `createSynced`, but first removes a draft that a crash has left. The caller renames the file to `replaced`, whose owner and mode
 * the draft takes. @throws IoError
 */
export function writeDraft(fs: Fs, path: string, bytes: Uint8Array, replaced?: string): void {
  if (fs.stat(path) !== undefined) fs.remove(path);
  const access = replaced === undefined ? undefined : fs.accessOf?.(replaced);
  createSynced(fs, path, bytes, access && OWNER_ONLY);
  if (access !== undefined) fs.setAccess?.(path, access);
}

/** Creates a file and syncs its content, but not its directory. @throws IoError, also if the file exists */
export function createSynced(fs: Fs, path: string, bytes: Uint8Array, limit?: FileAccess): void {
  const file = fs.open(path, 'create', limit);
  try {
    writeWhole(file, bytes, 0, bytes.length, 0);
    file.syncBlocking();
  } finally {
    file.close();
  }
}
