/**
 * Collects everything that a workdir stores about one key, for `nokv find`. It only reads, and works while a process is
 * writing.
 */

import type { Env } from '../../../base/env.js';
import { NokvError } from '../../../base/errors.js';
import { TIMESTAMP_MIN, wallMsOf } from '../../../base/time/timestamp.js';
import type { Finding } from '../../../engine/corruption/findings.js';
import { MEMBER_MODES, readMode } from '../../../engine/files/mode-file.js';
import { isDataFile } from '../../../engine/files/workdir-files.js';
import { mustHoldFiles, unusedFiles } from '../../../engine/inspect/check-workdir.js';
import { KeyFinder, type KeyHistory, type StoredVersion } from '../../../engine/inspect/key-history.js';
import { listLostRanges } from '../../../engine/inspect/lost-range-findings.js';
import { type Inspection, openInspection } from '../../../engine/inspect/open-inspection.js';
import type { keyInCluster, KeyInCluster } from './key-in-cluster.js';

/** The result of `nokv find`. docs/operations/find.md lists the fields. */
export interface FoundKey {
  readonly key: Uint8Array;
  readonly families: readonly (Omit<KeyHistory, 'versions'> & {
    readonly versions: readonly FoundVersion[];
  })[];
  /** The key's region, locks and Raft log entries, or null unless the workdir belongs to a cluster node. */
  readonly cluster: KeyInCluster | null;
  readonly not_searched: readonly string[];
  readonly findings: readonly Finding[];
}

export interface FoundVersion extends StoredVersion {
  /** The wall time of the write in milliseconds. It is null unless the version is a cluster timestamp. */
  readonly written_at_ms: number | null;
}

/**
 * Searches the given column families for a stored key.
 * @throws NokvError NOKV_NOT_FOUND if there is no database; ChangedError, IoError
 */
export async function findKey(
  env: Env,
  workdir: string,
  key: Uint8Array,
  families: readonly number[],
  versionsMax: number,
): Promise<FoundKey> {
  const inspection = openInspection(env, workdir, { withoutCurrent: true });
  try {
    mustHoldFiles(inspection, 'look into');
    const finder = new KeyFinder(inspection);
    try {
      const found = families.flatMap((one) => finder.find(one, key, versionsMax) ?? []);
      listLostRanges(inspection);
      const notSearched = strays(inspection);
      const cluster = await inspectCluster(inspection, notSearched, (inspect) =>
        inspect(inspection.env, workdir, finder, families, key, versionsMax),
      );
      return {
        key,
        families: found.map((one) => ({ ...one, versions: one.versions.map(withTime) })),
        cluster: cluster ?? null,
        not_searched: notSearched,
        findings: inspection.findings.all,
      };
    } finally {
      finder.close();
    }
  } finally {
    inspection.close();
  }
}

function withTime(one: StoredVersion): FoundVersion {
  const hasTime = one.version >= TIMESTAMP_MIN;
  return { ...one, written_at_ms: hasTime ? wallMsOf(one.version) : null };
}

async function inspectCluster(
  { fs, workdir, findings }: Inspection,
  notSearched: string[],
  inspect: (call: typeof keyInCluster) => Promise<KeyInCluster>,
): Promise<KeyInCluster | undefined> {
  let isMember = false;
  findings.attempt(() => (isMember = MEMBER_MODES.includes(readMode(fs, workdir).mode)));
  if (!isMember) return undefined;
  try {
    return await inspect((await import('./key-in-cluster.js')).keyInCluster);
  } catch (error) {
    if (!(error instanceof NokvError)) throw error;
    notSearched.push(`region, locks and raft log: ${error.message}`);
    return undefined;
  }
}

/**
 * Lists the obsolete files, which are not searched and which the next open removes. With a corrupt manifest, all files
 * are searched.
 */
function strays(inspection: Inspection): string[] {
  return unusedFiles(inspection)
    .filter(isDataFile)
    .map(({ name }) => `${name}: nothing refers to it`);
}
