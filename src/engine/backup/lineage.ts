/**
 * Tells which backups of a directory belong to the same database, so that one database never pushes out the backups of another.
 * Page: docs/internals/formats/backup.md.
 *
 * A path does not identify a database, because a service may start on an empty volume. An identity alone does not either, because
 * a copied or restored workdir has the identity of its original. A series therefore has one path and one origin.
 */
import type { BackupRecord } from './format.js';

/** The backups of one database, oldest first. Never empty. */
export type Series = readonly BackupRecord[];

/** Splits records, given oldest first, into series. The series are ordered by their oldest backup. */
export function seriesOf(records: readonly BackupRecord[]): Series[] {
  const all: BackupRecord[][] = [];
  const newestAt = new Map<string, BackupRecord[]>();
  for (const record of records) {
    const newest = newestAt.get(record.workdir);
    let series = all.find(
      (one) => one[0]?.workdir === record.workdir && hasSameOrigin(one, record),
    );
    if (series === undefined && newest !== undefined && mayContinue(newest, record))
      series = newest;
    if (series === undefined) all.push((series = []));
    series.push(record);
    newestAt.set(record.workdir, series);
  }
  return all;
}

/**
 * True if the record has the identity of a backup of the series, or shares a file with one. Shared files matter because older builds
 * stored no identity, and chose a new one whenever they rewrote the manifest.
 */
function hasSameOrigin(series: Series, { database, files }: BackupRecord): boolean {
  if (database !== undefined && series.some((one) => one.database === database)) return true;
  const names = [...files.keys()];
  return series.some((one) => names.some((name) => one.files.has(name)));
}

/** The fallback for records without an identity, which share no file after a full compaction. */
function mayContinue(series: Series, next: BackupRecord): boolean {
  const last = series.at(-1) as BackupRecord;
  return (last.database === undefined || next.database === undefined) && mayFollow(last, next);
}

/**
 * False if `next` cannot be a later state of the same workdir. Sequence numbers and file numbers never decrease within a database, and
 * a database cannot have a backup from before its creation.
 */
function mayFollow(last: BackupRecord, next: BackupRecord): boolean {
  if (last.workdir !== next.workdir || (next.databaseCreatedMs ?? 0) > last.createdMs) return false;
  const [before, after] = [last.version, next.version];
  return after.lastSeq >= before.lastSeq && after.nextFileNumber >= before.nextFileNumber;
}

/**
 * True if the records may all be of one database, which may have been moved, or been given a new identity by an older build. This is
 * more lenient than `seriesOf`: in doubt a prune must keep backups, but a restore must not refuse to work.
 */
export function mayBeOfOneDatabase(records: readonly BackupRecord[]): boolean {
  return seriesOf(records).every((series, i, all) => {
    const first = series[0] as BackupRecord;
    const previous = records[records.indexOf(first) - 1];
    if (previous === undefined || mayFollow(previous, first)) return true;
    const earlier = all.slice(0, i).flat();
    return series.some((record) => hasSameOrigin(earlier, record));
  });
}

/**
 * Returns the ids of the backups that stay when each series keeps its newest `keep` intact backups. A corrupt backup stays while
 * it is among the newest `keep` of its series, because the next backup may repair it.
 */
export function idsToKeep(
  all: readonly Series[],
  keep: number,
  corrupt: ReadonlySet<number>,
): Set<number> {
  const kept = all.flatMap((series, i) => {
    const sound = new Set(series.filter(({ id }) => !corrupt.has(id)).slice(-keep));
    const newest = series.filter((record, at) => at >= series.length - keep || sound.has(record));
    // Once a new database has overtaken the numbers of an old one, only its first backup still proves that the two differ.
    // Without that backup, the next prune would take them for one database.
    const oldestKept = newest[0] as BackupRecord;
    const needsProof = all.slice(0, i).some((earlier) => mayContinue(earlier, oldestKept));
    return needsProof ? [series[0] as BackupRecord, ...newest] : newest;
  });
  return new Set(kept.map(({ id }) => id));
}
