/**
 * Ingests external tables into an open database atomically. The tables bypass the WAL and the memtables, but their rows
 * must take one place in the order of all writes, for readers, transactions and recovery alike. The ingest therefore
 * holds the write queue while it assigns sequence numbers, and does the slow work before that.
 *
 *                                            |<------------- later writes wait -------------->|
 *   sources --1--> placed --2--> flushed --3--> held --4, 5--> in the manifest --6--> visible --7--> done
 *                    |              |            |             (commit point)
 *                    +--------------+------------+--> on an error, the placed files are removed
 *
 * 1. A job verifies the files and places them durably in the workdir under new file numbers (ingest-job.ts).
 * 2. Memtables that overlap the tables are flushed while writes continue, which shortens step 4.
 * 3. The write queue is held: earlier writes have their sequence numbers, and later ones wait. Earlier writes are made
 *    durable and visible, so that the ingest cannot survive a power loss that they do not.
 * 4. Overlapping memtables are flushed again. Reads prefer a memtable to any table, so an older row there would hide
 *    the ingested one, and its later flush would put it above the ingested table.
 * 5. The tables get sequence numbers above all others, and their levels are chosen and claimed, so that no compaction
 *    writes into the same range. One manifest edit adds them all, which makes the ingest atomic. The tables are then
 *    part of the current version, but readers ignore them, because their numbers are above the visible one.
 * 6. In one synchronous step, the sequence numbers are published, the row cache is invalidated, open transactions learn
 *    of the ranges, and writes resume.
 * 7. With `move`, the source files are removed.
 *
 * An abort through `signal` fails the ingest during step 1 and is ignored afterwards.
 *
 * After a crash before the edit is durable, the placed files are orphans that the next open removes, and the sources
 * are untouched. After a later crash the ingest has happened, though sources may remain. If it is unknown whether the
 * edit is durable, the manifest is latched, and the files stay for the next open to keep or remove. The write queue
 * then fails too, because later writes could reuse the sequence numbers of the ingested rows.
 */

import { assert } from '../../base/assert.js';
import { compareBytes } from '../../base/bytes/bytes.js';
import type { Env } from '../../base/env.js';
import { ClosedError, NokvError } from '../../base/errors.js';
import type { EncodedRange } from '../../base/key-range.js';
import { SerialQueue } from '../../base/serial-queue.js';
import { runSliced } from '../../base/time/sliced-work.js';
import type { CompactionRunner } from '../background/compaction-runner.js';
import type { PendingIngest } from '../changes/change-history.js';
import type { ChangeHistory } from '../changes/change-history.js';
import { type CutSalvage, type RangeCut, type RangeCutter, versionWith, withCut } from '../compaction/range-cut.js';
import { rangesMeet } from '../encoded-ranges.js';
import { settledFile } from '../files/settled-path.js';
import type { LoggedMemtable } from '../memtable/logged-memtable.js';
import type { ReadState } from '../read-state/read-view.js';
import { hasNewerEntry } from '../read/newer-entries.js';
import type { Tree } from '../tree/tree.js';
import type { HiddenWrites } from '../write/hidden-writes.js';
import type { IngestSource, PlacedTable } from './ingest-job.js';
import { type IngestPlan, planIngest } from './ingest-plan.js';
import {
  checkForeign,
  checkRequest,
  INGEST_LANE,
  ingestedTableOf,
  type IngestOptions,
  type IngestResult,
  placeSources,
  removeSources,
} from './ingest-sources.js';
import { removeTablesLater } from './remove-tables.js';
import type { StampJob } from './stamp-job.js';

export type { IngestedTable, IngestOptions, IngestResult } from './ingest-sources.js';
import type { RotateOptions } from '../write/write-queue-host.js';

/** The part of the write queue (write-queue.ts) that an ingest needs. */
export interface IngestQueue {
  readonly lastSeq: number;
  readonly active: LoggedMemtable;
  /** Begins a new WAL segment. Resolves to false if there is no room for it yet. @throws IoError */
  rotateLater(options: RotateOptions): Promise<boolean>;
  hold(): Promise<() => void>;
  sync(): Promise<void>;
  jumpTo(seq: number, ranges: readonly EncodedRange[]): void;
  /** Makes the queue reject all further writes. */
  fail(error: unknown): void;
}

/** The services of the database that an ingest uses. */
export interface IngestHost {
  readonly core: { readonly history: ChangeHistory };
  readonly env: Env;
  readonly tree: Tree;
  readonly compaction: Pick<CompactionRunner, 'claims' | 'cutterOf'>;
  readonly hiddenWrites: Pick<HiddenWrites, 'admitTable'>;
  background(): {
    kick(): void;
    /** Calls `work` when no compaction runs. @throws ClosedError */
    betweenCompactions<T>(work: () => T): Promise<T>;
  };
  /** @throws ClosedError, ReadOnlyError */
  writeQueueOrThrow(): IngestQueue;
  /** Returns the current memtables and tables, or undefined once the database is closed. */
  state(): ReadState | undefined;
  /** Flushes every memtable, also while the queue is held. */
  flush(): Promise<void>;
}

export class Ingester {
  readonly #host: IngestHost;
  readonly #running = new Set<Promise<unknown>>();
  /** Replacements run one at a time, because adjacent ranges may share a table. */
  readonly #replacements = new SerialQueue();

  constructor(host: IngestHost) {
    this.#host = host;
  }

  /** @throws as Db.ingest */
  ingest(paths: readonly string[], options: IngestOptions): Promise<IngestResult> {
    return this.#track(this.#ingest(paths, options));
  }

  #track<T>(run: Promise<T>): Promise<T> {
    const settled = run.then(
      () => undefined,
      () => undefined,
    );
    this.#running.add(settled);
    void settled.then(() => this.#running.delete(settled));
    return run;
  }

  /**
   * Atomically replaces all rows of `ranges` with the rows of these tables, in one manifest edit. Open snapshots see
   * the change too. The caller must prevent writes and ingests in the ranges meanwhile. The files are moved, and may
   * contain system rows.
   * @throws NokvError NOKV_BUSY if a write touches the ranges; otherwise as Db.ingest
   */
  replace(ranges: readonly EncodedRange[], paths: readonly string[], salvage?: CutSalvage): Promise<IngestResult> {
    return this.#track(this.#ingest(paths, { move: true }, ranges, salvage));
  }

  /** Ingests the table that a stamp job writes into the workdir. @throws as Db.ingest */
  ingestStamped(job: Omit<StampJob, 'kind' | 'directory' | 'target'>): Promise<void> {
    return this.#track(this.#ingestStamped(job));
  }

  async #ingestStamped(given: Omit<StampJob, 'kind' | 'directory' | 'target'>): Promise<void> {
    const { env, tree } = this.#host;
    this.#host.writeQueueOrThrow();
    const fileNumber = tree.reserveFileNumbers(1);
    const target = tree.tablePath(fileNumber);
    const job: StampJob = { ...given, kind: 'stamp', directory: tree.workdir, target };
    try {
      const placed = (await tree.runJob(() => env.executor.run(INGEST_LANE, job))) as PlacedTable;
      await this.#install([placed], fileNumber);
    } catch (error) {
      // If the manifest is latched, the edit may be durable. The next open keeps or removes the table.
      if (tree.manifest.failure === undefined) tree.abandonFile(target);
      throw error;
    }
    this.#host.background().kick();
  }

  /**
   * Ingests files that have been verified already, and leaves them in place. Their targets must be the tables with
   * consecutive reserved numbers from `firstNumber` on. @throws as Db.ingest
   */
  ingestChecked(sources: readonly IngestSource[], firstNumber: number, verifiesCopies: boolean): Promise<IngestPlan> {
    const job = { sources, isLinked: true, isVerified: verifiesCopies, trustsSources: true };
    const run = async (): Promise<IngestPlan> => {
      this.#host.writeQueueOrThrow();
      const placed = await placeSources(this.#host, job, undefined);
      let plan: IngestPlan;
      try {
        for (const table of placed) checkForeign(this.#host.tree, table);
        plan = await this.#install(placed, firstNumber);
      } catch (error) {
        await this.#abandon(placed);
        throw error;
      }
      this.#host.background().kick();
      return plan;
    };
    return this.#track(run());
  }

  /** Resolves when no ingest is running. */
  async drained(): Promise<void> {
    while (this.#running.size > 0) await Promise.all(this.#running);
  }

  async #ingest(
    paths: readonly string[],
    options: IngestOptions,
    replaced: readonly EncodedRange[] = [],
    salvage?: CutSalvage,
  ): Promise<IngestResult> {
    const { move = false, verify = true, signal } = checkRequest(paths, options);
    signal?.throwIfAborted();
    const { env, tree } = this.#host;
    const { lastSeq } = this.#host.writeQueueOrThrow();
    if (paths.length + replaced.length === 0) return { tables: [], seq: lastSeq, leftBehind: [] };
    // The paths are resolved now, but reported as the caller spelled them.
    const given = [...paths];
    const firstNumber = tree.reserveFileNumbers(given.length);
    const job = {
      sources: given.map((path, i) => ({
        path: settledFile(env.fs, path),
        target: tree.tablePath(firstNumber + i),
      })),
      isLinked: move,
      isVerified: verify,
      mayBeSystem: replaced.length > 0,
    };
    const placed = await placeSources(this.#host, job, signal);
    let plan: IngestPlan;
    try {
      signal?.throwIfAborted();
      for (const table of placed) checkForeign(this.#host.tree, table);
      plan =
        replaced.length === 0
          ? await this.#install(placed, firstNumber)
          : await this.#replaceNext(() => this.#replace(placed, firstNumber, replaced, salvage));
    } catch (error) {
      await this.#abandon(placed);
      throw error;
    }
    const leftBehind = move ? await removeSources(env, placed, given) : [];
    this.#host.background().kick();
    return {
      tables: plan.addTables.map(({ level, meta }, i) =>
        ingestedTableOf(given[i] as string, (placed[i] as PlacedTable).meta, meta.fileNumber, level),
      ),
      seq: plan.lastSeq,
      leftBehind,
    };
  }

  /** If the manifest is latched, the edit may be durable. The tables then stay for the next open to keep or remove. */
  async #abandon(placed: readonly PlacedTable[]): Promise<void> {
    const { env, tree } = this.#host;
    const targets = placed.map(({ target }) => target);
    if (tree.manifest.failure === undefined) await removeTablesLater(env, targets);
  }

  async #install(placed: readonly PlacedTable[], firstNumber: number): Promise<IngestPlan> {
    const { env, hiddenWrites } = this.#host;
    for (const { target, facts } of placed) {
      if (facts.maxOrdinarySeq > 0) await runSliced(hiddenWrites.admitTable(target), env.clock, {});
    }
    const ranges = placed.map(({ meta: { lower, upper } }) => ({ lower, upper }));
    if (this.#isInMemory(ranges)) await this.#host.flush();
    const queue = this.#host.writeQueueOrThrow();
    const release = await queue.hold();
    try {
      this.#host.writeQueueOrThrow();
      await queue.sync();
      if (this.#isInMemory(ranges)) await this.#host.flush();
      const plan = await this.#apply(placed, firstNumber, queue);
      queue.jumpTo(plan.lastSeq, ranges);
      return plan;
    } finally {
      release();
    }
  }

  /** Runs replacements one at a time. */
  #replaceNext(replace: () => Promise<IngestPlan>): Promise<IngestPlan> {
    return this.#replacements.run(replace);
  }

  /**
   * Rewrites the overlapping tables before it pauses the write queue, so that other writes continue during the rewrite.
   */
  async #replace(
    placed: readonly PlacedTable[],
    firstNumber: number,
    replaced: readonly EncodedRange[],
    salvage: CutSalvage | undefined,
  ): Promise<IngestPlan> {
    const ranges = [...replaced, ...placed.map(({ meta: { lower, upper } }) => ({ lower, upper }))];
    if (this.#isInMemory(ranges)) await this.#host.flush();
    const { compaction } = this.#host;
    // A new replica has no old rows. The tables that merely span its range are not rewritten, and their compactions may
    // go on.
    const cutter = this.#isVacant(replaced)
      ? compaction.cutterOf([])
      : await this.#host.background().betweenCompactions(() => compaction.cutterOf(replaced));
    try {
      const cut = await cutter.run(salvage);
      const queue = this.#host.writeQueueOrThrow();
      const release = await queue.hold();
      try {
        this.#host.writeQueueOrThrow();
        await queue.sync();
        if (this.#isInMemory(replaced)) {
          throw new NokvError('NOKV_BUSY', 'Cannot replace a range: it has concurrent writes', {
            retryable: true,
          });
        }
        if (this.#isInMemory(ranges)) await this.#host.flush();
        const plan = await this.#apply(placed, firstNumber, queue, { cut, cutter });
        queue.jumpTo(plan.lastSeq, ranges);
        return plan;
      } finally {
        release();
      }
    } catch (error) {
      cutter.abandon();
      throw error;
    } finally {
      cutter.release();
    }
  }

  async #apply(
    placed: readonly PlacedTable[],
    firstNumber: number,
    queue: IngestQueue,
    replaced?: { readonly cut: RangeCut; readonly cutter: RangeCutter },
  ): Promise<IngestPlan> {
    const { env, tree } = this.#host;
    const { history } = this.#host.core;
    const { cut, cutter } = replaced ?? {};
    const { claims } = this.#host.compaction;
    // Build on the manifest's latest version, including edits that are not synced yet.
    const planNow = (): IngestPlan =>
      planIngest(placed, firstNumber, queue.lastSeq, versionWith(tree.manifest.version, cut), claims);
    // The sequence numbers stay the same while writes are held. The levels may not, so they are chosen after the
    // history's syncs.
    const numbered = planNow();
    const held: ReturnType<typeof claims.claim>[] = [];
    try {
      await this.#beginInHistory(queue, {
        seq: numbered.lastSeq,
        tables: cut === undefined ? numbered.addTables.map(({ meta }) => meta) : undefined,
        pathOf: (fileNumber) => tree.tablePath(fileNumber),
      });
      // Release the cutter's claims while choosing levels. Then take them again, to protect the removed tables until
      // the edit is durable.
      cutter?.release();
      const plan = planNow();
      cutter?.claim();
      assert(plan.lastSeq === numbered.lastSeq, 'ingest: no write is numbered while the queue is held');
      const { addTables } = plan;
      for (const {
        level,
        meta: { lower, upper },
      } of addTables) {
        held.push(claims.claim({ inputs: [], outputLevel: level, lower, upper }));
      }
      const edit = {
        timeMs: env.clock.nowMs(),
        reason: cut === undefined ? 'ingest' : 'replace',
        lastSeq: plan.lastSeq,
        addTables,
      };
      await tree.apply(withCut(edit, cut));
      // A watch that has begun meanwhile retains the tables, before a compaction can delete them.
      await history.starting;
      return plan;
    } catch (error) {
      // The edit may be durable, and later writes would then reuse the sequence numbers of the ingested rows.
      if (tree.manifest.failure !== undefined) queue.fail(error);
      else await history.dropIngest(numbered.lastSeq);
      throw error;
    } finally {
      for (const claim of held) claims.release(claim);
    }
  }

  /**
   * Records an ingest in the change history. If watchers may hold positions, a new WAL segment separates those before
   * it from later ones.
   */
  async #beginInHistory(queue: IngestQueue, ingest: Omit<PendingIngest, 'log'>): Promise<void> {
    const { history } = this.#host.core;
    const pending: PendingIngest = { ...ingest, log: undefined };
    // The start of the new segment lies after the ingest, so no watcher may get there before the ingest is known.
    const onRotated = (log: number): void => {
      pending.log = log;
      history.pendingIngest = pending;
    };
    while (pending.log === undefined && history.mayHaveTokens) {
      if (!(await queue.rotateLater({ memtable: queue.active, onRotated }))) await this.#host.flush();
    }
    await history.beginIngest(pending);
  }

  /** True if no table has an entry in the ranges, or a range tombstone that may reach into them. */
  #isVacant(ranges: readonly EncodedRange[]): boolean {
    const state = this.#state();
    const deleting = state.tree.version.levels.flat().filter((meta) => meta.rangeTombstones > 0);
    const isUsed = (range: EncodedRange): boolean =>
      deleting.some((meta) => rangesMeet(meta, range)) || hasNewerEntry(state, range.lower, range.upper, -1);
    try {
      return !ranges.some(isUsed);
    } catch (error) {
      // The cut drops a corrupt table that lies inside the ranges without reading it.
      if (error instanceof NokvError) return false;
      throw error;
    }
  }

  #state(): ReadState {
    const state = this.#host.state();
    if (state === undefined) throw new ClosedError('ingest');
    return state;
  }

  #isInMemory(ranges: readonly EncodedRange[]): boolean {
    const { active, sealed } = this.#state();
    return [active, ...sealed].some((memtable) => ranges.some((range) => hasKeyIn(memtable, range)));
  }
}

/** True if the memtable has a visible entry in the range. Deletes and range deletes count too. */
function hasKeyIn(logged: LoggedMemtable, { lower, upper }: EncodedRange): boolean {
  const { memtable } = logged;
  if (memtable.rangeTombstones.length > 0) {
    const fragments = logged.rangeTombstones().clip(lower, upper);
    if (fragments.next().done !== true) return true;
  }
  const cursor = memtable.newCursor();
  try {
    cursor.seek(lower, 0, lower.length);
    if (!cursor.valid) return false;
    const { keyBytes, keyStart, keyLength } = cursor;
    return compareBytes(keyBytes, keyStart, keyLength, upper, 0, upper.length) < 0;
  } finally {
    cursor.close();
  }
}
