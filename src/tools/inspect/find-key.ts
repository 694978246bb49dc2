/** Everything that a workdir stores of one key, for `nokv find`. Reads only, also beside the process that writes. */
import { NokvError } from '../../base/errors.js';
import { isInUse, mustHoldFiles } from '../../engine/inspect/check-workdir.js';
import type { Finding } from '../../engine/inspect/findings.js';
import {
  KeyFinder,
  type KeyHistory,
  type StoredVersion,
} from '../../engine/inspect/key-history.js';
import { type Inspection, openInspection } from '../../engine/inspect/open-inspection.js';
import { isManifestCut } from '../../engine/inspect/salvage-sources.js';
import { FAMILY_DEFAULT, FAMILY_LOCK, FAMILY_WRITE } from '../../engine/key.js';
import { MEMBER_MODES, readMode } from '../../engine/files/mode-file.js';
import type { FamilyName } from '../../engine/options.js';
import { TIMESTAMP_MIN, wallMsOf } from '../../raftstore/region/timestamp.js';
import type { keyInCluster, KeyInCluster } from './key-in-cluster.js';
import { createNodeEnv } from '../../env/node-env.js';

/** docs/operations/find.md lists the fields. */
export interface FoundKey {
  readonly key: Uint8Array;
  readonly families: readonly (Omit<KeyHistory, 'versions'> & {
    readonly versions: readonly FoundVersion[];
  })[];
  /** Of the directory of a node. */
  readonly cluster: KeyInCluster | null;
  readonly not_searched: readonly string[];
  readonly findings: readonly Finding[];
}

export interface FoundVersion extends StoredVersion {
  /** Wall milliseconds; null: only a cluster notes it. */
  readonly written_at_ms: number | null;
}

const FAMILIES: Readonly<Record<FamilyName, number>> = {
  default: FAMILY_DEFAULT,
  lock: FAMILY_LOCK,
  write: FAMILY_WRITE,
};

/** `family` undefined: all. @throws NokvError NOKV_NOT_FOUND without a database, ChangedError, IoError */
export async function findKey(
  workdir: string,
  key: Uint8Array,
  family: FamilyName | undefined,
  versionsMax: number,
): Promise<FoundKey> {
  const env = createNodeEnv({ keepAccessTimes: true });
  const inspection = openInspection(env, workdir, { withoutCurrent: true });
  try {
    mustHoldFiles(inspection, 'look into');
    const finder = new KeyFinder(inspection);
    try {
      const families = family === undefined ? Object.values(FAMILIES) : [FAMILIES[family]];
      const found = families.flatMap((one) => finder.find(one, key, versionsMax) ?? []);
      const notSearched = strays(inspection);
      const cluster = await askCluster(inspection, notSearched, (ask) =>
        ask(env, workdir, finder, families, key, versionsMax),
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

async function askCluster(
  { fs, workdir, findings }: Inspection,
  notSearched: string[],
  ask: (call: typeof keyInCluster) => Promise<KeyInCluster>,
): Promise<KeyInCluster | undefined> {
  let isMember = false;
  findings.attempt(() => (isMember = MEMBER_MODES.includes(readMode(fs, workdir).mode)));
  if (!isMember) return undefined;
  try {
    return await ask((await import('./key-in-cluster.js')).keyInCluster);
  } catch (error) {
    if (!(error instanceof NokvError)) throw error;
    notSearched.push(`region, locks and raft log: ${error.message}`);
    return undefined;
  }
}

/** Old files that the next open removes. Where the manifest is damaged, they are searched. */
function strays(inspection: Inspection): string[] {
  if (isManifestCut(inspection)) return [];
  const { files, version, manifest } = inspection;
  const tables = new Set(version.levels.flat().map(({ fileNumber }) => fileNumber));
  return files
    .filter(({ kind }) => kind === 'table' || kind === 'wal' || kind === 'valueLog')
    .filter((file) => !isInUse(file, version, tables, manifest.fileNumber))
    .map(({ name }) => `${name}: nothing refers to it`);
}
