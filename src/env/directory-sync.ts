/** Makes the entries of a real directory durable, where its file system can. The functions throw system errors. */

import { closeSync, fsyncSync, openSync } from 'node:fs';
import { promisify } from 'node:util';
import { DIRECTORY_SYNC_FLAGS, isDirectorySyncRefused } from './platform/files.js';
import { syncAll } from './pooled-calls.js';

export function syncDirectoryBlocking(directory: string): void {
  try {
    const descriptor = openSync(directory, DIRECTORY_SYNC_FLAGS);
    try {
      fsyncSync(descriptor);
    } finally {
      closeSync(descriptor);
    }
  } catch (error) {
    if (!isDirectorySyncRefused(error)) throw error;
  }
}

/**
 * Syncs off the thread. It opens the directory in this thread, because the path could lead to another one when the sync
 * runs.
 */
export async function syncDirectory(directory: string): Promise<void> {
  try {
    const descriptor = openSync(directory, DIRECTORY_SYNC_FLAGS);
    try {
      await promisify(syncAll)(descriptor);
    } finally {
      closeSync(descriptor);
    }
  } catch (error) {
    if (!isDirectorySyncRefused(error)) throw error;
  }
}
