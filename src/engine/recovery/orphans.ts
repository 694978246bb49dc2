/**
 * Decides which of the tables and value-log segments that the manifest does not name may be deleted. Such a file is usually left over from
 * a crash, but it may also hold the only copy of its rows: the manifest may have lost its tail, or an operator may have put the file there.
 *
 * A file is provably left over if an edit of the manifest has removed it, or if a crash may have left it and the file is
 *
 * - a table that was never finished;
 * - the output of a flush or compaction of this workdir with no write beyond the recovered ones. Its inputs still hold its rows, because
 *   recovery has found every file that the manifest names;
 * - a segment, unless a table that may point into it is set aside. Recovery has already refused a WAL that points into it.
 *
 * Any other file is set aside under a name that later opens ignore. That includes the table of an interrupted ingest, which looks exactly
 * like that of an acknowledged ingest whose edit is lost.
 */
import type { Env, Fs } from '../../base/env.js';
import { CorruptionError, NokvError } from '../../base/errors.js';
import { BlockCache } from '../cache/block-cache.js';
import { type FileName, SET_ASIDE_SUFFIX } from '../files/file-names.js';
import type { LoadedManifest } from '../manifest/manifest-reader.js';
import { TableReader } from '../sst/table-reader.js';

interface Orphan extends FileName {
  readonly path: string;
}

/**
 * Renames the orphans that are not provably left over, and logs each. `lastSeq` is the sequence number of the last recovered write. Call it
 * before the next edit, which erases the mark of a clean close. @throws IoError
 */
export function setAsideUnproven(
  { fs, log }: Pick<Env, 'fs' | 'log'>,
  orphans: readonly Orphan[],
  { version, removed, isOtherBoot }: LoadedManifest,
  lastSeq: number,
): void {
  // After a clean close, only a power loss leaves files behind, by undoing their deletion.
  const mayBeOfCrash = ({ fileNumber }: Orphan): boolean =>
    !version.isCleanClose || (isOtherBoot && fileNumber < version.nextFileNumber);
  const unexplained = orphans.filter(({ fileNumber }) => !removed.has(fileNumber));
  const tables = unexplained.filter(
    (file) => file.kind === 'table' && !(mayBeOfCrash(file) && isOutputOfJob(fs, file, lastSeq)),
  );
  const segments = unexplained.filter(
    (file) => file.kind === 'valueLog' && (tables.length > 0 || !mayBeOfCrash(file)),
  );
  for (const { path } of [...tables, ...segments]) {
    let target = `${path}${SET_ASIDE_SUFFIX}`;
    for (let copy = 2; fs.stat(target) !== undefined; copy++)
      target = `${path}.${copy}${SET_ASIDE_SUFFIX}`;
    fs.rename(path, target);
    fs.syncDirectory(path.replace(/[\\/][^\\/]*$/, ''));
    log.write('warn', 'set aside a file that the manifest does not name', { file: target });
  }
}

/** True for an unfinished table, and for one that a flush or compaction has made from recovered writes. A read error proves nothing. */
function isOutputOfJob(fs: Fs, { path, fileNumber }: Orphan, lastSeq: number): boolean {
  let reader: TableReader | undefined;
  try {
    reader = TableReader.openAlone(fs, path, new BlockCache(0));
    const { meta, external } = reader.properties();
    return external === undefined && meta.fileNumber === fileNumber && meta.maxSeq <= lastSeq;
  } catch (error) {
    if (!(error instanceof NokvError)) throw error;
    return error instanceof CorruptionError;
  } finally {
    reader?.close();
  }
}
