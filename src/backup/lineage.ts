/**
 * Tells which backups of a target belong to the same database or cluster, so that one database never pushes out the
 * backups of another. Page: docs/internals/formats/backup.md.
 *
 * A path does not identify a database, because a service may start on an empty volume. An identity alone does not
 * either, because a copied or restored workdir has the identity of its original. A series therefore has one path and
 * one origin.
 */

import { type Catalog, workdirRecords } from './catalog.js';
import type { BackupRecord } from './format.js';

/** The backups of one database, oldest first. Never empty. */
type Series = readonly BackupRecord[];

/** Splits records, given oldest first, into series. The series are ordered by their oldest backup. */
function seriesOf(records: readonly BackupRecord[]): Series[] {
  const all: BackupRecord[][] = [];
  const newestAt = new Map<string, BackupRecord[]>();
  for (const record of records) {
    const newest = newestAt.get(record.workdir);
    let series = all.find((one) => one[0]?.workdir === record.workdir && hasSameOrigin(one, record));
    if (series === undefined && newest !== undefined && mayContinue(newest, record)) series = newest;
    if (series === undefined) all.push((series = []));
    series.push(record);
    newestAt.set(record.workdir, series);
  }
  return all;
}

/**
 * True if the record has the identity of a backup of the series, or shares a file with one. Shared files matter because
 * older builds stored no identity, and chose a new one whenever they rewrote the manifest.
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
 * False if `next` cannot be a later state of the same workdir. Sequence numbers and file numbers never decrease within
 * a database, and a database cannot have a backup from before its creation.
 */
function mayFollow(last: BackupRecord, next: BackupRecord): boolean {
  if (last.workdir !== next.workdir || (next.databaseCreatedMs ?? 0) > last.createdMs) return false;
  const [before, after] = [last.version, next.version];
  return after.lastSeq >= before.lastSeq && after.nextFileNumber >= before.nextFileNumber;
}

/**
 * True if the records may all be of one database, which may have been moved, or been given a new identity by an older
 * build. This is more lenient than `seriesOf`: in doubt a prune must keep backups, but a restore must not refuse to
 * work.
 */
function mayBeOfOneDatabase(records: readonly BackupRecord[]): boolean {
  return seriesOf(records).every((series, i, all) => {
    const first = series[0] as BackupRecord;
    const previous = records[records.indexOf(first) - 1];
    if (previous === undefined || mayFollow(previous, first)) return true;
    const earlier = all.slice(0, i).flat();
    return series.some((record) => hasSameOrigin(earlier, record));
  });
}

/**
 * Returns the ids of each cluster's backups. A cluster has a random identity, which a cluster that is restored from it
 * does not share.
 */
function idsByCluster(catalog: Catalog): number[][] {
  const clusters = new Map<string, number[]>();
  for (const entry of catalog) {
    if (entry.kind !== 'cluster') continue;
    const key = `${entry.record.identity} ${entry.record.clusterId}`;
    clusters.set(key, [...(clusters.get(key) ?? []), entry.id]);
  }
  return [...clusters.values()];
}

const idsOf = (backups: readonly { readonly id: number }[]): number[] => backups.map(({ id }) => id);

/** Returns the ids of the backups of each database and cluster, in the order of their oldest backups. */
export function idsBySource(catalog: Catalog): number[][] {
  const all = [...seriesOf(workdirRecords(catalog)).map(idsOf), ...idsByCluster(catalog)];
  return all.sort(([a = 0], [b = 0]) => a - b);
}

/** True if the readable backups may all be of one database or of one cluster, so that "the newest" is unambiguous. */
export function mayBeOfOneSource(catalog: Catalog): boolean {
  const records = workdirRecords(catalog);
  const clusters = idsByCluster(catalog).length;
  return records.length === 0 ? clusters <= 1 : clusters === 0 && mayBeOfOneDatabase(records);
}

/**
 * Returns the ids of the readable backups that stay when each database and cluster, or all of them together, keep their
 * newest `keep` intact backups. A corrupt backup stays while it is among the newest `keep`, because the next backup may
 * repair it.
 */
export function idsToKeep(
  catalog: Catalog,
  keep: number,
  corrupt: ReadonlySet<number>,
  isAcrossSources: boolean,
): Set<number> {
  const newestOf = (ids: readonly number[]): number[] => {
    const sound = new Set(ids.filter((id) => !corrupt.has(id)).slice(-keep));
    return ids.filter((id, at) => at >= ids.length - keep || sound.has(id));
  };
  if (isAcrossSources) return new Set(newestOf(idsOf(catalog.filter(({ kind }) => kind !== 'unreadable'))));
  const ofDatabases = seriesOf(workdirRecords(catalog)).flatMap((series, i, all) => {
    const newest = newestOf(idsOf(series));
    // Once a new database has overtaken the numbers of an old one, only its first backup still proves that the two
    // differ. Without that backup, the next prune would take them for one database.
    const oldestKept = series.find(({ id }) => id === newest[0]) as BackupRecord;
    const needsProof = all.slice(0, i).some((earlier) => mayContinue(earlier, oldestKept));
    return needsProof ? [(series[0] as BackupRecord).id, ...newest] : newest;
  });
  return new Set([...ofDatabases, ...idsByCluster(catalog).flatMap(newestOf)]);
}
