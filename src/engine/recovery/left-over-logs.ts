/**
 * Detects a truncated manifest from the WAL segments that it does not name. Such segments are normally leftovers of
 * flushes. But the header of each records how much of the manifest was durable when the segment was created. And if the
 * machine has not rebooted, a segment with a record proves that the edit which names it was appended, because that
 * happens before the first record. A manifest that has lost its tail contradicts this evidence, and without the check
 * recovery would delete all newer files as orphans. See "Continuity" in docs/internals/formats/manifest.md.
 */

import type { Env, Fs } from '../../base/env.js';
import { CorruptionError, hasCode, IoError } from '../../base/errors.js';
import { crashOf, syncedBehind } from '../../base/record-log/record-log-tail.js';
import { LOG_HEADER_BYTES, type LogHeader, scanRecords } from '../../base/record-log/record-log.js';
import { parseFileName } from '../files/file-names.js';
import { checkManifestContinues, type LoadedManifest, stampOf } from '../manifest/manifest-reader.js';
import type { Version } from '../manifest/version.js';
import { readWalStart } from '../wal/reader.js';

/** What is known of a log that the manifest does not name. */
interface LogStart {
  readonly name: string;
  readonly fileNumber: number;
  readonly header: LogHeader;
  readonly hasRecord: boolean;
  /** Reads the whole segment. */
  readonly hasSyncedRecord: () => boolean;
}

/**
 * Returns true if the manifest lacks the edit of a segment, which either a power loss or corruption may explain.
 *
 * A caller that inspects the workdir while another process may be writing passes `reread`, which reloads the manifest.
 * A segment that fails the check is then checked again, against a manifest that was read after the segment.
 * @throws CorruptionError naming the manifest and its end offset; IoError
 */
export function checkLeftOverLogs(
  env: Env,
  workdir: string,
  loaded: LoadedManifest,
  reread?: () => LoadedManifest | undefined,
): boolean {
  const { fs, host } = env;
  let isInDoubt = false;
  let manifest = loaded;
  for (const name of fs.list(workdir)) {
    const parsed = parseFileName(name);
    if (parsed?.kind !== 'wal' || manifest.version.wals.has(parsed.fileNumber)) continue;
    const path = fs.join(workdir, name);
    // Opening a named pipe would block forever.
    if (fs.stat(path)?.isFile !== true) continue;
    const start = startOf(fs, path, name, parsed.fileNumber);
    if (start === undefined) continue;
    try {
      if (checkLeftOver(manifest, start, host.bootId)) isInDoubt = true;
    } catch (error) {
      const later = reread?.();
      if (later === undefined || stampOf(later) === stampOf(manifest)) throw error;
      manifest = later;
      if (!manifest.version.wals.has(parsed.fileNumber)) {
        if (checkLeftOver(manifest, start, host.bootId)) isInDoubt = true;
      }
    }
  }
  return isInDoubt;
}

function checkLeftOver(manifest: LoadedManifest, start: LogStart, bootId: string): boolean {
  const { fileNumber, header, hasRecord, name } = start;
  checkManifestContinues(manifest, header);
  // Any other segment has been flushed or dropped.
  if (!isNewerLog(manifest.version, fileNumber) || !hasRecord) return false;
  const crash = crashOf(header.bootId, bootId);
  // Older builds did not sync the edit before the first record, so a power loss may have taken it. The segment is then
  // kept, because it may hold synced writes. But the manifest is synced before the WAL, so a synced record proves that
  // the edit was durable.
  if (crash !== 'process' && !start.hasSyncedRecord()) return true;
  throw new CorruptionError(`manifest has lost the edit that names ${name}, which holds records`, {
    file: manifest.path,
    offset: manifest.tail.bytes,
  });
}

/** True if the edit that names a segment can only come after `version`. */
export function isNewerLog(version: Version, fileNumber: number): boolean {
  // The number of a prepared segment is allocated early, so edits that precede its own may have raised nextFileNumber
  // above it.
  return fileNumber >= version.nextFileNumber || followsActiveLog(version, fileNumber);
}

/**
 * True if a segment is newer than the one that was taking writes in `version`. A segment that recovery has dropped
 * never is, because the same edit seals all segments that recovery keeps.
 */
export function followsActiveLog({ wals, sealedWals }: Version, fileNumber: number): boolean {
  const newest = Math.max(0, ...wals.keys());
  return newest > 0 && newest < fileNumber && !sealedWals.has(newest);
}

/** Reads the start of a segment. Returns undefined if its creation was interrupted, or if it has been deleted since. */
function startOf(fs: Fs, path: string, name: string, fileNumber: number): LogStart | undefined {
  try {
    const start = readWalStart(fs, path, fileNumber);
    return {
      name,
      fileNumber,
      ...start,
      hasSyncedRecord: () => declaresSync(fs.readFile(path), start.header),
    };
  } catch (error) {
    if (hasCode(error, 'NOKV_CORRUPTION') || hasCode(error, 'NOKV_FORMAT')) return undefined;
    if (error instanceof IoError && error.errno === 'ENOENT') return undefined;
    throw error;
  }
}

/** True if a record or the trailer of a segment says that an earlier record was synced. */
function declaresSync(bytes: Uint8Array, header: LogHeader): boolean {
  const scanner = scanRecords(bytes, bytes.length, header);
  while (scanner.next()) if (scanner.syncedThrough > LOG_HEADER_BYTES) return true;
  return syncedBehind(scanner) > LOG_HEADER_BYTES;
}
