/** Finds the regions that the corrupt files of a node affect, and the step that repairs the workdir. It only reads. */

import type { Fs } from '../../../base/env.js';
import { NokvError } from '../../../base/errors.js';
import { byStart } from '../../../base/key-range.js';
import type { RegionMeta } from '../../../cluster/raftstore/region/metadata.js';
import { corruptionHint } from '../../../cluster/raftstore/repair/corruption-hint.js';
import { isPdStore } from '../../../cluster/rpc/pd-region.js';
import type { Finding } from '../../../engine/corruption/findings.js';
import { CLUSTER, hasDatabase, hasMode, readMode } from '../../../engine/files/mode-file.js';
import { createNodeEnv } from '../../../env/node-env.js';
import { readRegionRows } from './stored-regions.js';

export interface CorruptionAdvice {
  /** Undefined for an embedded database. */
  readonly hint: string | undefined;
  /**
   * The ids of the regions that each corrupt file may affect, in key order. It is empty unless a store's metadata is
   * readable.
   */
  readonly regions: ReadonlyMap<string, readonly number[]>;
}

/** The deepest files of a workdir are the segments of the value log, in vlog/BUCKET. */
const DEPTH_MAX = 3;

/**
 * `file` is the path of a single inspected file, and overrides `workdir`. The advice is empty if the workdir cannot be
 * read.
 */
export async function adviseOnCorruption(
  { file, workdir }: { readonly file?: string | undefined; readonly workdir?: string | undefined },
  findings: readonly Finding[],
): Promise<CorruptionAdvice> {
  const { fs } = createNodeEnv({ keepAccessTimes: true });
  try {
    const found = file === undefined ? workdir : workdirOf(fs, file);
    if (found !== undefined) return await adviceFor(fs, found, findings);
  } catch (error) {
    // The caller must still report the corruption itself.
    if (!(error instanceof NokvError)) throw error;
  }
  return { hint: undefined, regions: new Map() };
}

function workdirOf(fs: Fs, file: string): string | undefined {
  for (let depth = 1, path = fs.join(file, '..'); depth <= DEPTH_MAX; depth++, path = fs.join(path, '..')) {
    if (hasMode(fs, path) || hasDatabase(fs, path)) return path;
  }
  return undefined;
}

async function adviceFor(fs: Fs, workdir: string, findings: readonly Finding[]): Promise<CorruptionAdvice> {
  const hint = corruptionHint(fs, workdir);
  const regions = new Map<string, number[]>();
  const stored = hint !== undefined && hasMode(fs, workdir) ? await replicasIn(workdir) : undefined;
  if (stored === undefined || readMode(fs, workdir).mode !== CLUSTER) return { hint, regions };
  const { storeId, replicas } = stored;
  const bad = findings.filter(({ kind }) => kind === 'damage' || kind === 'missing');
  const affected = replicas.filter((replica) => bad.some((one) => mayAffect(one, replica)));
  for (const replica of isPdStore(storeId) ? [] : affected) {
    const files = new Set(bad.filter((one) => mayAffect(one, replica)).map(({ file }) => file));
    for (const file of files) regions.set(file, [...(regions.get(file) ?? []), replica.regionId]);
  }
  // A rejoin empties the whole store, so it needs another replica of every region, and not only of the affected ones.
  const isOnlyReplica = replicas.some(isAlone);
  const hasReplicatedRegions = !replicas.every(isAlone);
  const addresses = new Map(replicas.flatMap((replica) => [...replica.addresses]));
  const others = [...addresses].flatMap(([id, address]) => (id === storeId || address === '' ? [] : address));
  return {
    hint: corruptionHint(fs, workdir, { isOnlyReplica, hasReplicatedRegions, others }),
    regions,
  };
}

const isAlone = ({ stores }: RegionMeta): boolean => stores.size === 1;

/** Resolves to undefined if the corruption keeps the metadata from being read. */
async function replicasIn(workdir: string): Promise<{ storeId: number; replicas: RegionMeta[] } | undefined> {
  try {
    const { storeId, rows } = await readRegionRows(workdir);
    return { storeId, replicas: rows.filter(({ state }) => state === 'live').sort(byStart) };
  } catch (error) {
    if (error instanceof NokvError) return undefined;
    throw error;
  }
}

/** Logs, system rows, and ranges that span column families may concern any region. */
function mayAffect({ key_range: range }: Finding, { start, end }: RegionMeta): boolean {
  if (range === undefined || range.lower_family !== undefined || range.isSystem === true) return true;
  const isBefore = start !== undefined && range.is_open_ended !== true && Buffer.compare(range.upper, start) < 0;
  return !isBefore && (end === undefined || Buffer.compare(range.lower, end) < 0);
}
