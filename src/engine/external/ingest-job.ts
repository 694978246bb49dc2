/**
 * The first step of an ingest, which runs in a worker. It verifies external tables and hard-links or copies each into
 * the workdir under a new file number. Nothing refers to these files yet, so recovery would remove them as orphans.
 *
 * A copy is verified too. It is made by a second read of the source, which can return other bytes, and `move` then
 * deletes the source.
 *
 * On any error, the created files are removed and the sources are unchanged. On success, the files and the directory
 * are durable.
 */

import { compareArrays } from '../../base/bytes/bytes.js';
import type { JobEnv } from '../../base/env.js';
import { ClosedError, IoError, NokvError } from '../../base/errors.js';
import { copyInSteps } from '../../base/files/copy-file.js';
import { isLinkRefused, syncOrRemoveLinkSteps } from '../../base/files/hard-links.js';
import { runBlocking } from '../../base/files/sync-steps.js';
import { readBack } from '../files/new-files.js';
import { FAMILY_DEFAULT, FAMILY_SYSTEM } from '../key.js';
import type { ExternalFacts } from '../sst/external-facts.js';
import type { TableMeta } from '../sst/table-meta.js';
import { TableReader } from '../sst/table-reader.js';
import { removeTables } from './remove-tables.js';

export interface IngestSource {
  readonly path: string;
  /** Where in the workdir it goes. */
  readonly target: string;
  /** Allows system rows in this source, like `IngestJob.mayBeSystem`. */
  readonly mayBeSystem?: boolean;
}

export interface IngestJob {
  readonly kind: 'ingest';
  readonly directory: string;
  readonly sources: readonly IngestSource[];
  /** Uses a hard link instead of a copy if the file system allows it. */
  readonly isLinked: boolean;
  /** Every checksum and the order of all entries; else footer and properties only. */
  readonly isVerified: boolean;
  /** If true, the sources have been verified already, and `isVerified` applies only to copies. */
  readonly trustsSources?: boolean;
  /** Allows system rows, as in the tables that a store of a cluster makes. Default false. */
  readonly mayBeSystem?: boolean;
  /** One Int32; not zero asks the job to stop. It ends with ClosedError. */
  readonly cancel?: SharedArrayBuffer | undefined;
}

/** An external table in the workdir. */
export interface PlacedTable extends IngestSource {
  /** The metadata as stored in the file, with relative sequence numbers and no file number. */
  readonly meta: TableMeta;
  readonly facts: ExternalFacts;
}

/** Runs the job; the generator's return value is its result. */
export function* runIngest(job: IngestJob, env: JobEnv): Generator<void, PlacedTable[], void> {
  const placed: PlacedTable[] = [];
  for (const source of job.sources) {
    mustGoOn(job);
    placed.push(checkSource(source, job, env));
    yield;
  }
  checkDisjoint(placed);
  const created: string[] = [];
  let isDone = false;
  try {
    for (const source of job.sources) {
      mustGoOn(job);
      if (!job.isLinked || !maybeLink(env, source, created)) {
        yield* copy(env, source, job, created);
        if (job.isVerified) readBack(source.target, () => checkCopy(source.target, job, env));
      }
      yield;
    }
    env.fs.syncDirectory(job.directory);
    isDone = true;
    return placed;
  } finally {
    if (!isDone) removeTables(env, created);
  }
}

function mustGoOn({ cancel }: IngestJob): void {
  if (cancel !== undefined && Atomics.load(new Int32Array(cancel), 0) !== 0) {
    throw new ClosedError('finish a background job');
  }
}

function checkSource(source: IngestSource, job: IngestJob, env: JobEnv): PlacedTable {
  const { path } = source;
  const stat = env.fs.stat(path);
  if (stat === undefined) {
    throw new NokvError('NOKV_NOT_FOUND', `Cannot ingest ${path}: there is no such file`, {
      details: { file: path, offset: 0 },
      hint: 'Check the path',
    });
  }
  if (stat.isDirectory) throw refused(path, 'it is a directory', 0);
  const reader = TableReader.openAlone(env.fs, path);
  try {
    const { partBytes, meta } = reader;
    const propertiesAt = partBytes.data + partBytes.filter + partBytes.index + partBytes.tombstones;
    const { external } = reader.properties();
    if (external === undefined) throw refused(path, 'it is a table of a database', propertiesAt);
    if (meta.valueLog.length > 0) throw refused(path, 'it points into a value log', propertiesAt);
    const isOfUsers = (meta.lower[0] as number) >= FAMILY_DEFAULT && (meta.upper[0] as number) < FAMILY_SYSTEM;
    if ((!isOfUsers && (source.mayBeSystem ?? job.mayBeSystem) !== true) || meta.minSeq < 1) {
      throw refused(path, 'it has keys or numbers of no user', propertiesAt);
    }
    if (job.isVerified && job.trustsSources !== true) verify(reader, job);
    return { ...source, meta, facts: external };
  } finally {
    reader.close();
  }
}

function checkCopy(path: string, job: IngestJob, env: JobEnv): void {
  const reader = TableReader.openAlone(env.fs, path);
  try {
    verify(reader, job);
  } finally {
    reader.close();
  }
}

/** @throws CorruptionError, IoError, FormatError; ClosedError if the job is cancelled */
function verify(reader: TableReader, job: IngestJob): void {
  const [corruption] = reader.verify(() => mustGoOn(job));
  if (corruption !== undefined) throw corruption;
}

function refused(path: string, why: string, offset: number): NokvError {
  return new NokvError('NOKV_INVALID', `Cannot ingest ${path}: ${why}`, {
    hint: 'Make tables with "nokv sst build", "nokv sst export" or openTableWriter',
    details: { file: path, offset },
  });
}

/** @throws NokvError NOKV_INVALID naming two that share keys, as two copies of one table do */
function checkDisjoint(placed: readonly PlacedTable[]): void {
  const sorted = [...placed].sort((a, b) => compareArrays(a.meta.lower, b.meta.lower));
  for (let i = 1; i < sorted.length; i++) {
    const before = sorted[i - 1] as PlacedTable;
    const table = sorted[i] as PlacedTable;
    if (compareArrays(before.meta.upper, table.meta.lower) <= 0) continue;
    const isSame = before.meta.identity === table.meta.identity;
    throw new NokvError(
      'NOKV_INVALID',
      `Cannot ingest ${before.path} and ${table.path} together: ${isSame ? 'they are the same table' : 'their key ranges overlap'}`,
      {
        hint: 'Ingest them one after the other, the one with the newer rows last',
        details: { file: table.path, offset: 0, other: before.path },
      },
    );
  }
}

/**
 * Tries to hard-link the source. Returns false if that is impossible or the source is a symlink, whose target must be
 * copied instead.
 */
function maybeLink(env: JobEnv, { path, target }: IngestSource, created: string[]): boolean {
  const { fs } = env;
  try {
    fs.link(path, target);
  } catch (error) {
    if (error instanceof IoError && isLinkRefused(error.errno)) return false;
    throw error;
  }
  created.push(target);
  if (runBlocking(syncOrRemoveLinkSteps(fs, target))) return true;
  created.pop();
  return false;
}

function* copy(
  env: JobEnv,
  { path, target }: IngestSource,
  job: IngestJob,
  created: string[],
): Generator<void, void, void> {
  for (const copied of copyInSteps(env.fs, path, target)) {
    if (typeof copied !== 'number') copied.syncBlocking();
    else if (copied === 0) created.push(target);
    else yield;
    mustGoOn(job);
  }
}
