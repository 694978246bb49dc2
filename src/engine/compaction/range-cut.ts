/**
 * Removes key ranges from the tree, as part of one version edit that also installs their replacement. Tables inside the
 * ranges are dropped, and tables that straddle a boundary are rewritten without the ranges. Nothing takes effect before
 * that edit, and other ranges can be read, written and compacted meanwhile.
 *
 * The caller guarantees that nothing writes to the ranges, and that their data in the memtables has been flushed.
 */

import { compareArrays } from '../../base/bytes/bytes.js';
import type { Env } from '../../base/env.js';
import type { EncodedRange } from '../../base/key-range.js';
import { hullOf, rangesMeet } from '../encoded-ranges.js';
import type { AddTable, RemoveTable, VersionEdit } from '../manifest/version-edit.js';
import type { Version } from '../manifest/version.js';
import type { ValueLogReference } from '../sst/table-meta.js';
import type { Tree } from '../tree/tree.js';
import type { Claims } from './claims.js';
import { ALL_KEYS, type CompactionJob, type CompactionJobInput, type CompactionResult } from './job-spec.js';
import type { RetentionSource } from './retention.js';
import type { SalvageResult } from './salvage-job.js';

/** The cut's share of the version edit. */
export interface RangeCut {
  readonly removeTables: readonly RemoveTable[];
  readonly addTables: readonly AddTable[];
  readonly discard: readonly ValueLogReference[];
}

/** Lets a cut rewrite corrupt tables without the entries that it cannot read (salvager.ts). */
export interface CutSalvage {
  /** Returns how to salvage this table, or undefined if corruption in it must fail the cut. */
  of(
    fileNumber: number,
  ): { readonly skipsUnreadable: boolean; onLoss(lost: readonly EncodedRange[]): void } | undefined;
  /** The cut calls this after its last rewrite. A rejection fails the cut. */
  admit(): Promise<void>;
}

export interface RangeCutParts {
  readonly env: Env;
  readonly tree: Tree;
  readonly claims: Claims;
  readonly retention: RetentionSource;
  readonly table: CompactionJob['table'];
  readonly lane: string;
  readonly identitySeed: () => number;
}

export class RangeCutter {
  readonly #parts: RangeCutParts;
  /** Sorted, disjoint. */
  readonly #ranges: readonly EncodedRange[];
  /** The tables that overlap the ranges, by level. */
  readonly #inputs: readonly (readonly CompactionJobInput[])[];
  #claims: readonly number[] = [];
  #made: RangeCut = { removeTables: [], addTables: [], discard: [] };

  /** Claims the overlapping tables. No running compaction may be using any of them. */
  constructor(parts: RangeCutParts, ranges: readonly EncodedRange[]) {
    this.#parts = parts;
    this.#ranges = [...ranges].sort((a, b) => compareArrays(a.lower, b.lower));
    const { tree } = parts;
    this.#inputs = tree.manifest.version.levels.map((metas, level) =>
      metas
        .filter((meta) => ranges.some((range) => rangesMeet(meta, range)))
        .map((meta) => ({ level, meta, path: tree.tablePath(meta.fileNumber) })),
    );
    this.claim();
  }

  /** Keeps compactions away from the tables until `release`. No running compaction may be using any of them. */
  claim(): void {
    const { claims } = this.#parts;
    this.#claims = this.#inputs.flatMap((inputs, level) => {
      const [first] = inputs;
      if (first === undefined) return [];
      return [claims.claim({ inputs, outputLevel: level, ...spanOf(inputs) })];
    });
  }

  /**
   * Rewrites the straddling tables and returns the cut. @throws IoError, CorruptionError, ClosedError; the failed job
   * leaves no file
   */
  async run(salvage?: CutSalvage): Promise<RangeCut> {
    for (const input of this.#inputs.flat()) {
      const { level, meta } = input;
      const isInside = this.#ranges.some(
        ({ lower, upper }) => compareArrays(lower, meta.lower) <= 0 && compareArrays(meta.upper, upper) <= 0,
      );
      const result = isInside
        ? { outputs: [], discard: meta.valueLog }
        : await this.#rewrite(input, salvage?.of(meta.fileNumber));
      const { removeTables, addTables, discard } = this.#made;
      this.#made = {
        removeTables: [...removeTables, { level, fileNumber: meta.fileNumber }],
        addTables: [...addTables, ...result.outputs.map((output) => ({ level, meta: output }))],
        discard: [...discard, ...result.discard],
      };
    }
    if (salvage !== undefined) await salvage.admit();
    return this.#made;
  }

  /** Releases the claims, so that compactions may use the tables and their ranges again. Idempotent. */
  release(): void {
    for (const claim of this.#claims) this.#parts.claims.release(claim);
    this.#claims = [];
  }

  /** Removes what was written, after a failure. */
  abandon(): void {
    const { tree } = this.#parts;
    tree.abandon(this.#made.addTables.map(({ meta }) => tree.tablePath(meta.fileNumber)));
  }

  async #rewrite(input: CompactionJobInput, salvage: ReturnType<CutSalvage['of']>): Promise<CompactionResult> {
    const { env, tree, retention, table, lane } = this.#parts;
    const fileNumber = tree.nextFileNumber();
    const job: CompactionJob = {
      kind: 'compaction',
      directory: tree.workdir,
      identitySeed: this.#parts.identitySeed(),
      table,
      retention: retention.current(),
      inputs: [input],
      outputLevel: input.level,
      // Each input table yields at most one output table.
      targetTableBytes: Number.MAX_SAFE_INTEGER,
      fileNumbers: { first: fileNumber, count: 1 },
      olderRanges: [ALL_KEYS],
      vacated: this.#ranges,
    };
    const spec = salvage === undefined ? job : { ...job, kind: 'salvage', skipsUnreadable: salvage.skipsUnreadable };
    try {
      const result = await tree.runJob(() => env.executor.run(lane, spec));
      salvage?.onLoss((result as SalvageResult).lost);
      return result as CompactionResult;
    } catch (error) {
      tree.abandonTables(fileNumber, 1);
      throw error;
    }
  }
}

const spanOf = (inputs: readonly CompactionJobInput[]): EncodedRange => hullOf(inputs.map(({ meta }) => meta));

/** Returns the version as it will be after the cut, for choosing the levels of the ingested tables. */
export function versionWith(version: Version, cut: RangeCut | undefined): Version {
  if (cut === undefined) return version;
  const gone = new Set(cut.removeTables.map(({ fileNumber }) => fileNumber));
  const levels = version.levels.map((metas, level) => [
    ...metas.filter(({ fileNumber }) => !gone.has(fileNumber)),
    ...cut.addTables.filter((added) => added.level === level).map(({ meta }) => meta),
  ]);
  return { ...version, levels };
}

/** Merges a cut into the version edit of an ingest. */
export function withCut(edit: VersionEdit, cut: RangeCut | undefined): VersionEdit {
  if (cut === undefined) return edit;
  const { removeTables, discard } = cut;
  return {
    ...edit,
    removeTables,
    addTables: [...cut.addTables, ...(edit.addTables ?? [])],
    discard,
  };
}
