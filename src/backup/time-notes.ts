/**
 * Two notes in a workdir tell the doctor how far its backups reach: the time of the last full backup, and that of the
 * newest state which the change log can restore. Each has a file of its own, because different processes may write
 * them. Page: docs/internals/formats/change-log.md.
 *
 * No backup or restore depends on a note, so a failure to write one is only logged. A note names the identity and the
 * path of its database, as a series of backups does (lineage.ts). A copy of the workdir therefore does not claim the
 * backups of its original.
 */

import type { Env, Fs } from '../base/env.js';
import { IoError, NokvError } from '../base/errors.js';
import { OWNER_ONLY } from '../base/files/file-access.js';
import { jsonLine, readObjectFile } from '../base/files/json-file.js';
import { writeDraftSteps } from '../base/files/replace-file.js';
import { runOffThread, type SyncSteps } from '../base/files/sync-steps.js';
import {
  CHANGES_DIRECTORY,
  CURRENT_NAME,
  LAST_CHECKPOINT_NAME,
  type LAST_BACKUP_NAME,
} from '../engine/files/file-names.js';

type NoteName = typeof LAST_BACKUP_NAME | typeof LAST_CHECKPOINT_NAME;

export interface NotedDatabase {
  /** The settled path of the workdir. */
  readonly workdir: string;
  /** The identity in its manifest. */
  readonly database: string;
}

/** A follower notes its checkpoint at most this often. */
const CHECKPOINT_EVERY_MS = 5_000;

/**
 * Returns the wall time in a note, or undefined if the note is absent, unreadable, or about another database or path.
 */
export function readTimeNote(
  fs: Pick<Fs, 'stat' | 'readFile' | 'join'>,
  { workdir, database }: NotedDatabase,
  name: NoteName,
): number | undefined {
  try {
    const note = readObjectFile(fs, fs.join(workdir, CHANGES_DIRECTORY, name));
    if (note?.['database'] !== database || note['workdir'] !== workdir) return undefined;
    return Number.isSafeInteger(note['timeMs']) ? (note['timeMs'] as number) : undefined;
  } catch (error) {
    if (!(error instanceof NokvError)) throw error;
    return undefined;
  }
}

/** Replaces a note. It never rejects. */
export async function writeTimeNote(
  { fs, log }: Pick<Env, 'fs' | 'log'>,
  of: NotedDatabase,
  name: NoteName,
  timeMs: number,
): Promise<void> {
  try {
    await runOffThread(writeSteps(fs, of, name, timeMs));
  } catch (error) {
    // Backups of a read-only snapshot, or by a user who may only read, come here every time, so this is no warning.
    log.write('debug', 'time of the backup not noted in the workdir', { message: String(error) });
  }
}

function* writeSteps(fs: Fs, of: NotedDatabase, name: NoteName, timeMs: number): SyncSteps {
  const { workdir, database } = of;
  const current = fs.join(workdir, CURRENT_NAME);
  // The database may have been deleted during the backup, and the note must not create its directory again.
  if (fs.stat(current) === undefined) return;
  const directory = fs.join(workdir, CHANGES_DIRECTORY);
  if (fs.stat(directory) === undefined) makeOwnersDirectory(fs, workdir, directory, current);
  const draft = fs.join(directory, `${name}.tmp`);
  const bytes = Buffer.from(jsonLine({ database, workdir, timeMs }));
  yield* writeDraftSteps(fs, draft, bytes, current);
  fs.rename(draft, fs.join(directory, name));
}

/**
 * The owner of the database could not keep its change history in a directory that the backup job of another user has
 * created. The directory gets the group and the mode of the workdir, because the umask of that job could lock out the
 * other readers of the database.
 */
function makeOwnersDirectory(fs: Fs, workdir: string, directory: string, current: string): void {
  fs.makeDirectory(directory);
  const [made, parent] = [fs.accessOf?.(directory), fs.accessOf?.(workdir)];
  if (made === undefined || parent === undefined) return;
  if (made.uid !== fs.accessOf?.(current)?.uid) {
    fs.removeDirectory(directory);
    throw new IoError({ op: 'mkdir', path: directory, errno: 'EACCES' });
  }
  fs.setAccess?.(directory, {
    uid: made.uid,
    gid: parent.gid,
    mode: parent.mode | OWNER_ONLY.mode,
  });
}

/** Notes the checkpoints of a database's follower, one write at a time. */
export class CheckpointNote {
  readonly #env: Env;
  readonly #of: NotedDatabase;
  /** The checkpoint that has not been noted yet. */
  #pendingMs: number | undefined = undefined;
  /** The monotonic time at which the last write began. */
  #writtenMs = -Infinity;
  #writing: Promise<void> | undefined = undefined;

  constructor(env: Env, of: NotedDatabase) {
    this.#env = env;
    this.#of = of;
  }

  advance(checkpointMs: number): void {
    this.#pendingMs = checkpointMs;
    const isDue = this.#env.clock.monotonicMs() - this.#writtenMs >= CHECKPOINT_EVERY_MS;
    if (isDue && this.#writing === undefined) void this.flush();
  }

  /** Resolves when the last checkpoint has been noted. It never rejects. */
  async flush(): Promise<void> {
    while (this.#writing !== undefined) await this.#writing;
    if (this.#pendingMs === undefined) return;
    this.#writing = writeTimeNote(this.#env, this.#of, LAST_CHECKPOINT_NAME, this.#pendingMs);
    this.#pendingMs = undefined;
    this.#writtenMs = this.#env.clock.monotonicMs();
    await this.#writing.finally(() => (this.#writing = undefined));
  }
}
