/**
 * Moves the files of a store into a subdirectory of its workdir, for `nokv stores rejoin`. The workdir itself may be a
 * mount point, so it cannot be renamed. The subdirectory has a fixed name until it is complete, and no store starts
 * while that name exists.
 */

import type { Fs } from '../../../base/env.js';
import { IoError, NokvError } from '../../../base/errors.js';
import { isStrayName } from '../../../base/files/stray-names.js';
import { directorySync, type SyncSteps } from '../../../base/files/sync-steps.js';
import { shellWord } from '../../../base/text/shell-word.js';
import { makeDirectorySteps } from '../../../engine/files/durable-directory.js';
import { LOCK_NAME, MODE_NAME } from '../../../engine/files/file-names.js';
import { hasKeyFile } from '../../../engine/files/key-file-names.js';
import { readMode, writeModeSteps } from '../../../engine/files/mode-file.js';

const PREFIX = 'set-aside-';
export const PARTIAL_NAME = `${PREFIX}partial`;
/** A command needs only one store that answers. */
const ADDRESSES_MAX = 3;

const stays = (name: string): boolean =>
  name === MODE_NAME || name === LOCK_NAME || name.startsWith(PREFIX) || isStrayName(name);

/**
 * `others` are the addresses of the other stores. A store that has joined may know none before it has opened its
 * workdir.
 */
export const rejoinCommand = (workdir: string, others: readonly string[]): string =>
  `nokv stores rejoin --workdir ${shellWord(workdir)} --cluster ${shellWord(others.slice(0, ADDRESSES_MAX).join(',') || 'ADDRESSES')}`;

/**
 * Leaves the workdir without a database, and continues an attempt that was interrupted. The caller holds the lock of
 * the workdir. Returns the directory with the old files, which is a complete workdir, or undefined if there were
 * none. @throws IoError
 */
export function* setAsideSteps(fs: Fs, workdir: string): SyncSteps<string | undefined> {
  const names = fs.list(workdir);
  const moved = names.filter((name) => !stays(name));
  if (moved.length === 0 && !names.includes(PARTIAL_NAME)) return undefined;
  const partial = fs.join(workdir, PARTIAL_NAME);
  yield* makeDirectorySteps(fs, partial);
  yield* writeModeSteps(fs, partial, readMode(fs, workdir));
  for (const name of moved) fs.rename(fs.join(workdir, name), fs.join(partial, name));
  yield directorySync(fs, partial);
  yield directorySync(fs, workdir);
  let number = 1;
  while (names.includes(`${PREFIX}${number}`)) number++;
  const directory = fs.join(workdir, `${PREFIX}${number}`);
  fs.rename(partial, directory);
  yield directorySync(fs, workdir);
  return directory;
}

/** Returns the directories with old files, including an incomplete one. @throws IoError */
export function setAsideDirectories(fs: Fs, workdir: string): string[] {
  return fs.list(workdir).flatMap((name) => (name.startsWith(PREFIX) ? fs.join(workdir, name) : []));
}

/** Returns the names of the directories that a rejoin has completed. A mode file tells them from the user's own. */
export function setAsideNamesAmong(files: readonly string[]): string[] {
  return files.flatMap((file) => {
    const [folder = '', name] = file.split('/');
    return name === MODE_NAME && folder.startsWith(PREFIX) && folder !== PARTIAL_NAME ? folder : [];
  });
}

/** Returns the directories whose old files are not encrypted. A directory that cannot be read counts as plain. */
export function plainSetAsideDirectories(fs: Fs, workdir: string): string[] {
  const orElse = <T>(read: () => T, fallback: T): T => {
    try {
      return read();
    } catch (error) {
      if (!(error instanceof IoError)) throw error;
      return fallback;
    }
  };
  const isPlain = (directory: string): boolean =>
    fs.stat(directory)?.isDirectory === true && !hasKeyFile(fs, directory) && !fs.list(directory).every(stays);
  return orElse(() => setAsideDirectories(fs, workdir), []).filter((directory) =>
    orElse(() => isPlain(directory), true),
  );
}

/** @throws NokvError NOKV_REFUSED if only some of the files have been set aside */
export function refuseHalfSetAside(fs: Fs, workdir: string, others: readonly string[]): void {
  if (fs.stat(workdir)?.isDirectory !== true) return;
  if (fs.stat(fs.join(workdir, PARTIAL_NAME)) === undefined) return;
  throw new NokvError('NOKV_REFUSED', 'Cannot start: "nokv stores rejoin" did not finish', {
    details: { workdir },
    hint: `Run it again: ${rejoinCommand(workdir, others)}`,
  });
}
