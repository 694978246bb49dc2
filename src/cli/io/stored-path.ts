/**
 * Recognizes the paths that belong to a database or a backup target, so that no output file replaces one of their files
 * or is mistaken for one. NoKV owns a backup target as a whole. A workdir may also hold the user's files, so only the
 * names that NoKV uses there count, whether or not such a file exists yet.
 */

import { existsSync, readdirSync, realpathSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { BACKUPS_NAME, CURRENT_NAME } from '../../base/files/marker-names.js';

// This layer may not load the engine, so a test compares these patterns with engine/files/file-names.ts. They ignore
// the case where they can, because some file systems do.
const NUMBERED_FILE = /^(MANIFEST-\d{6,10}|\d{5,10}\.(wal|sst|vlog))$/i;
const WORKDIR_NAMES = [
  NUMBERED_FILE,
  /^(CURRENT|LOCK|RESTORING|MODE\.json|MIGRATION_PROGRESS\.json|NOKV-KEY(\.copy)?)(\.tmp)?$/i,
  /^(vlog|raft|changes|incoming|outgoing|corrupt)$/i,
  /^(LOCK\.|staged-[0-9a-f]{16}-|set-aside-)|\.set-aside$/,
];

/** Returns the database or the backup target that `path` belongs to, as a phrase, or undefined. */
export function ownerOfPath(path: string): string | undefined {
  for (let entry = realPathOf(path); dirname(entry) !== entry; entry = dirname(entry)) {
    const directory = dirname(entry);
    if (existsSync(join(directory, BACKUPS_NAME))) return `the backups in ${directory}`;
    if (isWorkdirName(basename(entry)) && isWorkdir(directory)) return `the database in ${directory}`;
  }
  return undefined;
}

/** A corrupt workdir may have lost CURRENT, and is then still the source of a salvage. */
function isWorkdir(directory: string): boolean {
  try {
    return readdirSync(directory).some((name) => name === CURRENT_NAME || NUMBERED_FILE.test(name));
  } catch {
    return false;
  }
}

const isWorkdirName = (name: string): boolean => WORKDIR_NAMES.some((pattern) => pattern.test(name));

/** Resolves the symbolic links in the part of the path that exists. */
function realPathOf(path: string): string {
  try {
    return realpathSync.native(path);
  } catch {
    return dirname(path) === path ? resolve(path) : join(realPathOf(dirname(path)), basename(path));
  }
}
