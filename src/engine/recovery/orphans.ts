/**
 * Decides which of the tables and value-log segments that the manifest does not name may be deleted. Such a file is
 * usually left over from a crash, but it may also hold the only copy of its rows: the manifest may have lost its tail,
 * or an operator may have put the file there.
 *
 * A file is provably left over if an edit of the manifest has removed it, or if a crash may have left it and the file
 * is
 *
 * - a table that was never finished;
 * - the output of a flush or compaction of this workdir with no write beyond the recovered ones. Its inputs still hold
 *   its rows, because recovery has found every file that the manifest names;
 * - a table of a Raft snapshot whose source is still in INCOMING_DIRECTORY. An installation removes its sources before
 *   it is acknowledged;
 * - a table of a member's ingest whose staged file is still in the workdir, which the owner likewise removes before it
 *   responds;
 * - a segment, unless a table that may point into it is set aside. Recovery has already refused a WAL that points into
 *   it.
 *
 * Any other file is set aside under a name that later opens ignore. That includes the table of an interrupted ingest,
 * which looks exactly like that of an acknowledged ingest whose edit is lost.
 *
 * If recovery drops edits that may have been durable (kept-tails.ts), they may name any file. Only an edit then proves
 * that a file is left over, and WAL segments are set aside too. Without a boot id, the same holds if recovery drops
 * records of the WAL.
 */

import type { Env, Fs } from '../../base/env.js';
import { CorruptionError, NokvError } from '../../base/errors.js';
import { directorySync, type SyncSteps } from '../../base/files/sync-steps.js';
import { LOG_HEADER_BYTES } from '../../base/record-log/record-log.js';
import {
  directoryOf,
  type FileName,
  INCOMING_DIRECTORY,
  isOwnFileName,
  parseStagedName,
  SET_ASIDE_SUFFIX,
} from '../files/file-names.js';
import type { LoadedManifest } from '../manifest/manifest-reader.js';
import { TableReader } from '../sst/table-reader.js';
import { endsAtKeptTail } from './kept-tails.js';

interface Orphan extends FileName {
  readonly path: string;
}

/**
 * Renames the orphans that are not provably left over, and logs each. `lastSeq` is the sequence number of the last
 * recovered write. Call it before the next edit, which erases the mark of a clean close. `hasLogInDoubt` is true if the
 * WAL shows a loss that may be corruption. @throws IoError
 */
export function* setAsideUnprovenSteps(
  { fs, log }: Pick<Env, 'fs' | 'log'>,
  workdir: string,
  orphans: readonly Orphan[],
  manifest: LoadedManifest,
  lastSeq: number,
  hasLogInDoubt: boolean,
): SyncSteps {
  const { version, removed, crash } = manifest;
  const unexplained = orphans.filter(({ fileNumber }) => !removed.has(fileNumber) && !version.wals.has(fileNumber));
  if (unexplained.length === 0) return;
  const isInDoubt = hasLogInDoubt || endsAtKeptTail(fs, workdir, manifest);
  // A clean close syncs its deletions, but those of earlier releases did not, so a power loss may have undone them.
  const mayBeOfCrash = ({ fileNumber }: Orphan): boolean =>
    !isInDoubt && (!version.isCleanClose || (crash !== 'process' && fileNumber < version.nextFileNumber));
  const incoming = incomingIdentities(fs, workdir);
  const tables = unexplained.filter(
    (file) => file.kind === 'table' && !(mayBeOfCrash(file) && isLeftOver(fs, file, lastSeq, incoming)),
  );
  const segments = unexplained.filter((file) => file.kind === 'valueLog' && (tables.length > 0 || !mayBeOfCrash(file)));
  const mayHoldWrites = ({ kind, fileNumber, path }: Orphan): boolean =>
    kind === 'wal' && fileNumber >= version.minWalNumber && (fs.stat(path)?.bytes ?? 0) > LOG_HEADER_BYTES;
  const logs = isInDoubt ? unexplained.filter(mayHoldWrites) : [];
  // Each kind of file can be the reason to keep the kinds before it, so this order lets an interrupted open reach the
  // same decision.
  for (const { path } of [...segments, ...tables, ...logs]) {
    let target = `${path}${SET_ASIDE_SUFFIX}`;
    for (let copy = 2; fs.stat(target) !== undefined; copy++) target = `${path}.${copy}${SET_ASIDE_SUFFIX}`;
    fs.rename(path, target);
    yield directorySync(fs, directoryOf(path));
    log.write('warn', 'set aside a file that the manifest does not name', { file: target });
  }
}

/**
 * True for a table that is unfinished, made from recovered writes, or a copy of an `incoming` one. A read error proves
 * nothing.
 */
function isLeftOver(fs: Fs, { path, fileNumber }: Orphan, lastSeq: number, incoming: ReadonlySet<string>): boolean {
  const properties = propertiesOf(fs, path);
  if (properties instanceof NokvError) return properties instanceof CorruptionError;
  const { meta, external } = properties;
  if (external !== undefined) return incoming.has(meta.identity);
  return meta.fileNumber === fileNumber && meta.maxSeq <= lastSeq;
}

/**
 * Returns the identities of the readable tables that a store has received for a Raft snapshot, or that a member has
 * staged.
 */
function incomingIdentities(fs: Fs, workdir: string): Set<string> {
  const directory = fs.join(workdir, INCOMING_DIRECTORY);
  const names = fs.stat(directory)?.isDirectory === true ? fs.list(directory) : [];
  const received = names
    .filter((name) => isOwnFileName(INCOMING_DIRECTORY, name))
    .map((name) => fs.join(directory, name));
  const staged = fs
    .list(workdir)
    .filter((name) => parseStagedName(name) !== undefined)
    .map((name) => fs.join(workdir, name))
    .filter((path) => fs.lstat(path)?.isFile === true);
  const tables = [...received, ...staged].map((path) => propertiesOf(fs, path));
  return new Set(tables.flatMap((one) => (one instanceof NokvError ? [] : [one.meta.identity])));
}

function propertiesOf(fs: Fs, path: string): ReturnType<TableReader['properties']> | NokvError {
  let reader: TableReader | undefined;
  try {
    reader = TableReader.openAlone(fs, path);
    return reader.properties();
  } catch (error) {
    if (!(error instanceof NokvError)) throw error;
    return error;
  } finally {
    reader?.close();
  }
}
