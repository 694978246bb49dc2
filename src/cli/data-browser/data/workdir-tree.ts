/**
 * Collects what `manifest dump`, `sst inspect` and `vlog` know, for the view of the tree. It takes no lock and writes
 * nothing.
 */

import type { Fs } from '../../../base/env.js';
import { NokvError } from '../../../base/errors.js';
import type { Finding } from '../../../engine/corruption/findings.js';
import { tableName, valueLogName, walName } from '../../../engine/files/file-names.js';
import { CLUSTER, readMode } from '../../../engine/files/mode-file.js';
import type { ValueLogReport } from '../../../engine/inspect/value-log-report.js';
import { encodeKey, FAMILY_DEFAULT, REGION_FAMILIES } from '../../../engine/key.js';
import type { VersionEdit } from '../../../engine/manifest/version-edit.js';
import { type TableMeta, valueLogBytes } from '../../../engine/sst/table-meta.js';
import { adviseOnCorruption } from '../../../tools/diagnose/inspect/corruption-advice.js';
import { type EncodedRange, KeyAxis } from '../../../tools/diagnose/inspect/key-axis.js';
import {
  type Placement,
  readPlacedTable,
  readTableHistory,
  type TableHistory,
} from '../../../tools/diagnose/inspect/table-history.js';
import { formatRange } from '../../format/key-format.js';
import { regionsText } from '../../reports/findings-text.js';
import { segmentsRemark, verdictMeanings } from '../../reports/segment-table.js';
import { tableFacts } from '../../reports/table-facts.js';
import type { Damage, TableCheck, TableDetail, Tree, TreeEdit, TreeTable, ValueLog } from '../shared/tree-messages.js';
import { problemOf } from './problem.js';

/** Ten digits tell the bounds of millions of tables apart, and halve the text of a position. */
const POSITION_STEPS = 1e10;
/** The description of an edit counts more files than this, instead of naming them. */
const NAMES_MAX = 4;

interface Regions {
  readonly ranges: readonly (EncodedRange & { readonly id: number })[];
  readonly fault?: string;
}

export class WorkdirTree {
  readonly #fs: Fs;
  readonly #workdir: string;
  /**
   * The last placement of each table in the latest reading, by file number. It spares a panel the reading of the
   * manifest.
   */
  #placements = new Map<number, Placement>();

  constructor(fs: Fs, workdir: string) {
    this.#fs = fs;
    this.#workdir = workdir;
  }

  #history(): TableHistory {
    const history = readTableHistory(this.#workdir);
    this.#placements = new Map(history.placements.map((one) => [one.meta.fileNumber, one]));
    return history;
  }

  /** @throws (rejects) the errors of `openInspection` */
  async read(): Promise<Tree> {
    const { manifest = '', edits, placements, findings } = this.#history();
    const metas = [...this.#placements.values()].map(({ meta }) => meta);
    const regions = await this.#regions(metas);
    const axis = new KeyAxis(metas, regions.ranges);
    const faults = findings.filter(isFault);
    const faultOf = new Map(faults.map(({ file, what }) => [file, what]));
    const tables = placements.map(({ meta, level, added, removed }): TreeTable => ({
      number: meta.fileNumber,
      level,
      added,
      removed,
      bytes: meta.bytes + valueLogBytes(meta),
      valueBytes: valueLogBytes(meta),
      entries: meta.entries,
      deletes: meta.tombstones,
      rangeDeletes: meta.rangeTombstones,
      maxSeq: meta.maxSeq,
      fault: faultOf.get(tableName(meta.fileNumber)),
      ...axis.rangeOf(meta),
    }));
    return {
      manifest,
      edits: edits.map(treeEditOf),
      tables: tables.sort((a, b) => a.lower - b.lower),
      regions: regions.ranges
        .map((range) => ({ id: range.id, ...axis.rangeOf(range) }))
        .sort((a, b) => a.lower - b.lower),
      regionsFault: regions.fault,
      positions: axis.positions.map((at) => Math.round(at * POSITION_STEPS) / POSITION_STEPS),
      keys: axis.positions.map((_, index) => axis.labelOf(index)),
      ...(await this.#damageOf(faults)),
      isCutShort: faultOf.has(manifest),
    };
  }

  /**
   * A region has the same range in each column family. It is marked in the default one, and in those in which a table
   * begins or ends.
   */
  async #regions(tables: readonly TableMeta[]): Promise<Regions> {
    try {
      if (readMode(this.#fs, this.#workdir).mode !== CLUSTER) return { ranges: [] };
      const { readRegionRows } = await import('../../../tools/diagnose/inspect/stored-regions.js');
      const rows = (await readRegionRows(this.#workdir)).rows.filter((row) => row.state === 'live');
      const used = new Set(tables.flatMap(({ lower, upper }) => (upper.length > 1 ? [lower[0], upper[0]] : lower[0])));
      const families = REGION_FAMILIES.filter((one) => one === FAMILY_DEFAULT || used.has(one));
      const ranges = families.flatMap((family) =>
        rows.map(({ regionId, start, end }) => ({
          id: regionId,
          lower: encodeKey(family, start ?? ''),
          upper: end === undefined ? Uint8Array.of(family + 1) : encodeKey(family, end),
        })),
      );
      return { ranges };
    } catch (error) {
      // The regions are rows of the database, and the picture must not depend on those.
      if (!(error instanceof NokvError)) throw error;
      return { ranges: [], fault: problemOf(error).message };
    }
  }

  /**
   * Resolves to null if the manifest does not mention the table. @throws (rejects) IoError; the errors of
   * `openInspection`
   */
  async table(number: number, signal: AbortSignal): Promise<TableDetail | null> {
    if (!this.#placements.has(number)) this.#history();
    const placement = this.#placements.get(number);
    if (placement === undefined) return null;
    const { table, isRemoved, findings } = await readPlacedTable(this.#workdir, placement, signal);
    const facts = tableFacts(table, formatRange(table.key_range, 'auto', false));
    return { name: tableName(number), facts, isRemoved, ...(await this.#damageOf(findings)) };
  }

  /** Skips the tables that a writer removes meanwhile. @throws (rejects) as `table` */
  async check(signal: AbortSignal): Promise<TableCheck> {
    const damaged: Record<number, string> = {};
    const all: Finding[] = [];
    let tables = 0;
    for (const placement of this.#history().placements.filter(({ removed }) => removed === undefined)) {
      signal.throwIfAborted();
      const { isRemoved, findings } = await readPlacedTable(this.#workdir, placement, signal);
      if (!isRemoved) tables++;
      for (const finding of findings.filter(isFault)) {
        damaged[placement.meta.fileNumber] ??= finding.what;
        all.push(finding);
      }
    }
    return { tables, damaged, ...(await this.#damageOf(all)) };
  }

  async #damageOf(findings: readonly Finding[]): Promise<Damage> {
    const faults = faultLines(findings);
    const usualHint = (code: NokvError['code']): string => new NokvError(code, '').hint;
    if (faults.length === 0) return { faults, advice: '' };
    if (findings.filter(isFault).every(({ kind }) => kind === 'format')) {
      return { faults, advice: usualHint('NOKV_FORMAT') };
    }
    const { hint, regions } = await adviseOnCorruption({ workdir: this.#workdir }, findings);
    return { faults, advice: regionsText(regions) + (hint ?? usualHint('NOKV_CORRUPTION')) };
  }
}

function treeEditOf(edit: VersionEdit): TreeEdit {
  const names = (
    wals: VersionEdit['sealWal' | 'addWal'] = [],
    segments: readonly { fileNumber: number }[] = [],
  ): string[] => [
    ...wals.map(({ fileNumber }) => walName(fileNumber)),
    ...segments.map(({ fileNumber }) => valueLogName(fileNumber)),
  ];
  const sentence = (verb: string, files: readonly string[]): string[] => {
    const list = files.length > NAMES_MAX ? `${files.length} files of the logs` : files.join(', ');
    return list === '' ? [] : [`${verb} ${list}.`];
  };
  const logs = [
    ...sentence('Sealed', names(edit.sealWal, edit.sealValueLog)),
    ...sentence('Began', names(edit.addWal, edit.addValueLog)),
    ...sentence('Removed', (edit.removeValueLog ?? []).map(valueLogName)),
  ];
  return { timeMs: edit.timeMs, reason: edit.reason, logs: logs.join(' ') };
}

/** Converts the result of `nokv vlog --json`. */
export function valueLogOf({ buckets, ratio, findings }: ValueLogReport): ValueLog {
  const all = buckets.flatMap(({ bucket, segments }) => segments.map((one) => ({ bucket, ...one })));
  return {
    segments: all.map((segment) => ({
      name: valueLogName(segment.fid),
      bucket: segment.bucket,
      bytes: segment.bytes,
      liveBytes: segment.live_bytes,
      garbageBytes: segment.garbage_bytes,
      garbageShare: segment.garbage_ratio,
      verdict: segment.verdict,
    })),
    verdicts: verdictMeanings(all, ratio),
    remark: segmentsRemark(all),
    faults: faultLines(findings),
  };
}

/** An incomplete last record is normal beside a writer. */
const isFault = ({ kind }: Finding): boolean => ['damage', 'missing', 'format'].includes(kind);

function faultLines(findings: readonly Finding[]): string[] {
  return findings
    .filter(isFault)
    .map(({ file, offset, what }) => `${file}${offset === 0 ? '' : ` at ${offset}`}: ${what}`);
}
