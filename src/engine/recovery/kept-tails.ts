/**
 * Keeps a copy of the bytes that recovery drops as torn by a crash, because corruption can look the same. See "Dropped
 * bytes" in docs/internals/formats/record-log.md.
 *
 * The copy of FILE from OFFSET on is named `FILE.OFFSET-CRC.set-aside`. The name follows from the bytes, so a repeated
 * recovery replaces its own copy, which may be incomplete, and no other.
 */

import { crc32 } from '../../base/bytes/crc32.js';
import type { Env, Fs } from '../../base/env.js';
import { hasCode, refineHint } from '../../base/errors.js';
import { writeDraftSteps } from '../../base/files/replace-file.js';
import { directorySync, type SyncSteps } from '../../base/files/sync-steps.js';
import { MIB } from '../../base/limits.js';
import type { Crash } from '../../base/record-log/record-log-tail.js';
import { directoryOf, manifestName, SET_ASIDE_SUFFIX } from '../files/file-names.js';
import type { LoadedManifest } from '../manifest/manifest-reader.js';

/** A longer tail is kept in several files, because each is held in memory. */
const COPY_BYTES_MAX = 256 * MIB;

/**
 * Durably copies the bytes of a file from `start` on, and logs that. The caller may then drop them.
 *
 * If the boot ids show a crash that explains the loss, a full disk must not prevent the open, and the copy is skipped.
 * After an unknown crash, the machine may never have lost power, so the copy is required.
 * @throws IoError. The caller must then leave the file as it is.
 */
export function* keepTailSteps(env: Pick<Env, 'fs' | 'log'>, path: string, start: number, crash: Crash): SyncSteps {
  try {
    yield* copyTailSteps(env, path, start);
  } catch (error) {
    if (crash === 'unknown' || !hasCode(error, 'NOKV_NO_SPACE')) throw error;
    env.log.write('warn', 'dropped the end of a log without a copy: disk is full', {
      file: path,
      offset: start,
    });
  }
}

function* copyTailSteps({ fs, log }: Pick<Env, 'fs' | 'log'>, path: string, start: number): SyncSteps {
  const file = fs.open(path, 'read');
  try {
    const size = file.size();
    for (let offset = start; offset < size; offset += COPY_BYTES_MAX) {
      const buffer = new Uint8Array(Math.min(size - offset, COPY_BYTES_MAX));
      const bytes = file.read(buffer, 0, buffer.length, offset);
      const checksum = (crc32(buffer, 0, bytes) >>> 0).toString(16).padStart(8, '0');
      const copy = `${path}.${offset}-${checksum}${SET_ASIDE_SUFFIX}`;
      yield* writeCopySteps(fs, copy, buffer.subarray(0, bytes), path);
      log.write('warn', 'set aside the end of a log after a power loss or corruption', {
        file: path,
        offset,
        bytes,
        copy,
      });
    }
  } finally {
    file.close();
  }
}

function* writeCopySteps(fs: Fs, copy: string, bytes: Uint8Array, original: string): SyncSteps {
  try {
    yield* writeDraftSteps(fs, copy, bytes, original);
  } catch (error) {
    // An incomplete copy would take the last space of a full disk.
    if (fs.stat(copy) !== undefined) fs.remove(copy);
    const hint = `Free ${bytes.length} bytes for a copy of the damaged end of ${original}, or open the database with readOnly`;
    throw refineHint(error, 'NOKV_NO_SPACE', hint);
  }
  yield directorySync(fs, directoryOf(copy));
}

/** True for the name of a copy that `keepTailSteps` has made. */
export function isKeptTail(name: string): boolean {
  return name.endsWith(SET_ASIDE_SUFFIX) && /\.\d+-[0-9a-f]{8}\.[^.]+$/.test(name);
}

/**
 * True if the manifest ends where a kept tail begins. The open that truncated it may have ended before it set the
 * orphans aside.
 */
export function endsAtKeptTail(fs: Fs, workdir: string, { fileNumber, tail }: LoadedManifest): boolean {
  const prefix = `${manifestName(fileNumber)}.${tail.bytes}-`;
  return fs.list(workdir).some((name) => name.startsWith(prefix) && isKeptTail(name));
}
