/**
 * `changes/follower` in a workdir names the run of the follower that logs its changes. A full backup copies the name
 * into its record, also when another process takes it. Every writable open deletes the file. The name therefore proves
 * that the backup's state is part of the history that this run has seen.
 */

import { TextDecoder } from 'node:util';
import type { Fs } from '../../base/env.js';
import { IoError } from '../../base/errors.js';
import { replaceTextSteps } from '../../base/files/replace-file.js';
import type { SyncSteps } from '../../base/files/sync-steps.js';
import { CHANGES_DIRECTORY } from '../../engine/files/file-names.js';

export const RUN_NOTE_NAME = 'follower';

/** @throws IoError */
export function* writeRunNoteSteps(fs: Fs, workdir: string, run: string): SyncSteps {
  if (readRunNote(fs, workdir) === run) return;
  const directory = fs.join(workdir, CHANGES_DIRECTORY);
  fs.makeDirectory(directory);
  yield* replaceTextSteps(fs, directory, RUN_NOTE_NAME, run);
}

/** Returns undefined if the file is absent or unreadable. */
export function readRunNote(fs: Fs, workdir: string): string | undefined {
  const path = fs.join(workdir, CHANGES_DIRECTORY, RUN_NOTE_NAME);
  try {
    if (fs.stat(path) === undefined) return undefined;
    return /^[0-9a-f]{16}$/.exec(new TextDecoder().decode(fs.readFile(path)))?.[0];
  } catch (error) {
    if (!(error instanceof IoError)) throw error;
    return undefined;
  }
}
