/**
 * Takes all rows of key ranges out of the tables, for one edit that puts others in their place: tables that lie inside go, those that reach
 * across a border are written again without them. Nothing of it counts before that edit; other ranges are read, written and compacted
 * meanwhile.
 *
 * The caller knows that nobody writes into the ranges, and that their memtables are flushed.
 */
import { compareArrays } from '../../base/bytes.js';
import type { Env } from '../../base/env.js';
import type { Claims } from '../compaction/claims.js';
import { type KeyRange, rangesMeet } from '../compaction/drop-rules.js';
import {
  ALL_KEYS,
  type CompactionJob,
  type CompactionJobInput,
  type CompactionResult,
} from '../compaction/job-spec.js';
import type { AddTable, RemoveTable, VersionEdit } from '../manifest/version-edit.js';
import type { Version } from '../manifest/version.js';
import type { RetentionSource } from '../background/retention.js';
import type { ValueLogReference } from '../table-meta.js';
import type { Tree } from '../tree.js';

/** Its part of the edit. */
export interface RangeCut {
  readonly removeTables: readonly RemoveTable[];
  readonly addTables: readonly AddTable[];
  readonly discard: readonly ValueLogReference[];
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
  readonly #ranges: readonly KeyRange[];
  /** By level. */
  readonly #inputs: readonly (readonly CompactionJobInput[])[];
  #claims: readonly number[];
  #made: RangeCut;

  /** Claims the tables: requires that no compaction holds one of them. */
  constructor(parts: RangeCutParts, ranges: readonly KeyRange[]) {
    this.#parts = parts;
    this.#ranges = [...ranges].sort((a, b) => compareArrays(a.lower, b.lower));
    const { tree } = parts;
    this.#inputs = tree.manifest.version.levels.map((metas, level) =>
      metas
        .filter((meta) => ranges.some((range) => rangesMeet(meta, range)))
        .map((meta) => ({ level, meta, path: tree.tablePath(meta.fileNumber) })),
    );
    this.#claims = [];
    this.#made = { removeTables: [], addTables: [], discard: [] };
    this.claim();
  }

  /** Until `release` no compaction may have the tables. Requires that none has one. */
  claim(): void {
    const { claims } = this.#parts;
    this.#claims = this.#inputs.flatMap((inputs, level) => {
      const [first] = inputs;
      if (first === undefined) return [];
      return [claims.claim({ inputs, outputLevel: level, ...spanOf(inputs) })];
    });
  }

  /** Writes what is to stay. @throws IoError, CorruptionError, ClosedError; then no file is left */
  async run(): Promise<RangeCut> {
    for (const input of this.#inputs.flat()) {
      const { level, meta } = input;
      const isInside = this.#ranges.some(
        ({ lower, upper }) =>
          compareArrays(lower, meta.lower) <= 0 && compareArrays(meta.upper, upper) <= 0,
      );
      const result = isInside
        ? { outputs: [], discard: meta.valueLog }
        : await this.#rewrite(input);
      const { removeTables, addTables, discard } = this.#made;
      this.#made = {
        removeTables: [...removeTables, { level, fileNumber: meta.fileNumber }],
        addTables: [...addTables, ...result.outputs.map((output) => ({ level, meta: output }))],
        discard: [...discard, ...result.discard],
      };
    }
    return this.#made;
  }

  /** Others may have the tables, or their ranges. Idempotent. */
  release(): void {
    for (const claim of this.#claims) this.#parts.claims.release(claim);
    this.#claims = [];
  }

  /** Removes what was written, after a failure. */
  abandon(): void {
    const { tree } = this.#parts;
    tree.abandon(this.#made.addTables.map(({ meta }) => tree.tablePath(meta.fileNumber)));
  }

  async #rewrite(input: CompactionJobInput): Promise<CompactionResult> {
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
      // One table stays one.
      targetTableBytes: Number.MAX_SAFE_INTEGER,
      fileNumbers: { first: fileNumber, count: 1 },
      olderRanges: [ALL_KEYS],
      vacated: this.#ranges,
    };
    try {
      return (await tree.runJob(() => env.executor.run(lane, job))) as CompactionResult;
    } catch (error) {
      tree.abandonTables(fileNumber, 1);
      throw error;
    }
  }
}

function spanOf(inputs: readonly CompactionJobInput[]): KeyRange {
  let { lower, upper } = (inputs[0] as CompactionJobInput).meta;
  for (const { meta } of inputs) {
    if (compareArrays(meta.lower, lower) < 0) lower = meta.lower;
    if (compareArrays(meta.upper, upper) > 0) upper = meta.upper;
  }
  return { lower, upper };
}

/** The tables as they are behind the cut, for whoever places others. */
export function versionWith(version: Version, cut: RangeCut | undefined): Version {
  if (cut === undefined) return version;
  const gone = new Set(cut.removeTables.map(({ fileNumber }) => fileNumber));
  const levels = version.levels.map((metas, level) => [
    ...metas.filter(({ fileNumber }) => !gone.has(fileNumber)),
    ...cut.addTables.filter((added) => added.level === level).map(({ meta }) => meta),
  ]);
  return { ...version, levels };
}

/** The edit of an ingest together with a cut. */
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
