/**
 * The .gitignore of a workdir that holds sockets. Tools such as Tailwind read every file of a project that Git does not
 * ignore, and Turbopack crashes at a socket. The file ignores no data, because programs commit and publish databases.
 * It ignores no other lock file either, because `git clean -X` deletes ignored files, although it leaves sockets alone.
 * The file outlives the lock, because the sockets of a killed process do too.
 */

import { closeSync, constants, lstatSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { GIT_IGNORE_NAME, GIT_IGNORE_TEXT } from '../../base/files/marker-names.js';
import { createFile } from '../hand-over.js';
import { FILE_MODE } from '../node-file.js';
import { errnoOf } from '../system-error.js';
import { removeIfThere } from './workdir-socket.js';

const FLAGS = constants.O_WRONLY | constants.O_CREAT | constants.O_EXCL;

/**
 * Creates the file unless the workdir has one. It ignores system errors, because the database does not need the file.
 */
export function ignoreLockFiles(workdir: string): void {
  const path = join(workdir, GIT_IGNORE_NAME);
  let descriptor: number | undefined;
  try {
    if (lstatSync(path, { throwIfNoEntry: false }) !== undefined) return;
    descriptor = createFile(path, FLAGS, FILE_MODE);
    try {
      writeFileSync(descriptor, GIT_IGNORE_TEXT);
    } finally {
      closeSync(descriptor);
    }
  } catch (error) {
    if (errnoOf(error) === undefined) throw error;
    // The empty file that a full disk leaves would pass for the user's own.
    if (descriptor !== undefined) removeIfThere(path);
  }
}
