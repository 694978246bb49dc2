import { integer, string } from '@oclif/core/flags';
import { ModeError, NokvError } from '../base/errors.js';
import { intersectRanges, isEmptyRange, prefixEnd, type UserRange } from '../base/key-range.js';
import { formatBytes, formatCount, formatCountOf, formatDuration } from '../base/text/units.js';
import { unlessAborted } from '../base/time/aborted.js';
import { BaseCommand } from '../cli/command/base-command.js';
import { keyFormatFlag, optionsFlag, targetFlags } from '../cli/flags/common-flags.js';
import { toggle } from '../cli/flags/flag-builders.js';
import { foldOnTerminal } from '../cli/format/fold.js';
import { parseBound, parseKey } from '../cli/format/key-format.js';
import { type Column, right, tableLines } from '../cli/format/table.js';
import { Progress, startProgress } from '../cli/io/progress.js';
import {
  type ClusterCompactSummary,
  clusterSummaryOf,
  failureOfStores,
  storeLines,
  totalLines,
} from '../cli/reports/cluster-compaction.js';
import { watchedGarbageText } from '../cli/reports/segment-table.js';
import { followMerge } from '../engine/compaction/merge-progress.js';
import type { Db } from '../engine/db.js';
import { CLUSTER } from '../engine/files/mode-file.js';
import { followRewrite, rewriteFiles } from '../engine/rewrite-files.js';
import type { Stats } from '../engine/stats.js';
import { openWorkdir } from '../library/embedded/open-workdir.js';
import type { RequestWriter } from '../library/multi-process/member/request-writer.js';

/** The interval between progress updates. */
const POLL_MS = 200;

const WORKDIR_ONLY = ['options', 'rewrite'];
const CLUSTER_ONLY = ['store', 'prefix', 'from', 'to'];

const COLUMNS: readonly Column[] = ['', right('before'), right('after')];

/** The size of the LSM tree and the value log. */
interface TreeSize {
  tables: number;
  table_bytes: number;
  entries: number;
  tombstones: number;
  value_log_bytes: number;
  value_log_garbage_bytes: number;
}

/** The result, as --json prints it. */
interface CompactSummary {
  before: TreeSize;
  after: TreeSize;
  bytes_read: number;
  bytes_written: number;
  dropped: { shadowed: number; covered: number; expired: number; tombstones: number };
  elapsed_ms: number;
}

export default class Compact extends BaseCommand<typeof Compact> {
  static override summary = 'Compact a database or a running cluster, to reclaim space.';
  static override description =
    'The command flushes the memtables and compacts every level into the last one, which drops overwritten, deleted and expired ' +
    'rows. It removes value-log segments that are no longer referenced, and prints the sizes before and after. It is safe to ' +
    'interrupt, because each compaction is installed atomically.\n\n' +
    'Files without garbage are left alone. --rewrite replaces them too, for example to compress existing data after `nokv upgrade`. ' +
    'Values that are already compressed stay so. Pass the options of your program with --options, because they shape the new files.\n\n' +
    'The command joins a database that several processes share. With --rewrite, it needs the workdir alone.\n\n' +
    'With --cluster, the stores compact one at a time while they keep serving. Each also collects its value log and shortens its Raft ' +
    'log. Old versions within the history window stay, and the command prints their size. It needs the role admin, and ' +
    'stops the work when it is interrupted. See docs/operations/disk-space.md.';
  static override examples = [
    '<%= config.bin %> compact --workdir ./data',
    '<%= config.bin %> compact --workdir ./data --rewrite',
    '<%= config.bin %> compact --workdir ./data --json --quiet',
    '<%= config.bin %> compact --cluster 127.0.0.1:20170',
    '<%= config.bin %> compact --cluster 127.0.0.1:20170 --store 2 --prefix photo:',
  ];
  static readonly prefersWorkdir = true;
  static override flags = {
    ...targetFlags,
    options: optionsFlag,
    rewrite: toggle({
      description: 'also rewrite the tables and value-log segments that have no garbage',
      env: 'NOKV_REWRITE',
    }),
    store: integer({
      description: 'with --cluster: id of the only store to compact (default: all)',
      env: 'NOKV_COMPACT_STORE',
      min: 1,
    }),
    prefix: string({
      description: 'with --cluster: only keys with this prefix (default: all)',
      env: 'NOKV_COMPACT_PREFIX',
    }),
    from: string({
      description: 'with --cluster: start of the key range, inclusive (default: the first key)',
      env: 'NOKV_COMPACT_FROM',
    }),
    to: string({
      description: 'with --cluster: end of the key range, exclusive (default: no end)',
      env: 'NOKV_COMPACT_TO',
    }),
    'key-format': keyFormatFlag({ env: 'NOKV_COMPACT_KEY_FORMAT' }),
  };

  override async run(): Promise<CompactSummary | ClusterCompactSummary> {
    const { workdir } = this.flags;
    const [target, foreign] = workdir === undefined ? ['cluster', WORKDIR_ONLY] : ['workdir', CLUSTER_ONLY];
    const flag = foreign.find((name) => this.isGiven(name));
    if (flag !== undefined) {
      throw new NokvError('NOKV_INVALID', `Cannot use --${flag} with --${target}`, {
        hint: `Leave out --${flag}`,
      });
    }
    return workdir === undefined ? this.#runOnCluster() : this.#runOnWorkdir(workdir);
  }

  async #runOnCluster(): Promise<ClusterCompactSummary> {
    const range = this.#range();
    const { ClusterAdmin } = await import('../library/client/admin/cluster-admin.js');
    let progress: Progress | undefined;
    let [phase, hasPercent] = ['starting', false];
    const outcomes = await ClusterAdmin.fromFlags(this.flags)
      .compact({
        storeId: this.flags.store,
        range,
        signal: this.signal,
        onStore: ({ storeId }, index, count) => {
          [phase, hasPercent] = ['starting', false];
          progress = new Progress({
            label: `Compacting store ${storeId} (${index + 1} of ${count})`,
            format: (percent) => (hasPercent ? `${percent}%, ${phase}` : phase),
            isQuiet: this.flags.quiet,
          });
        },
        onProgress: ({ state, percent }) => {
          [phase, hasPercent] = [state, percent !== undefined && state !== 'raft log'];
          progress?.update(percent ?? 0);
        },
        onOutcome: (outcome) => {
          progress?.stop();
          this.#printFolded(storeLines(outcome), 2);
        },
      })
      .finally(() => progress?.stop());
    const summary = clusterSummaryOf(outcomes);
    this.#printFolded(totalLines(summary), 0);
    const failure = failureOfStores(outcomes);
    if (failure !== undefined) this.failWith(failure);
    return summary;
  }

  /** @throws NokvError NOKV_INVALID for a malformed key, or a range without keys */
  #range(): UserRange {
    const { prefix, from, to, 'key-format': format } = this.flags;
    const first = prefix === undefined ? undefined : parseBound(prefix, format);
    const bounds = {
      start: from === undefined ? undefined : parseKey(from, format),
      end: to === undefined ? undefined : parseBound(to, format),
    };
    const range = intersectRanges(bounds, first && { start: first, end: prefixEnd(first) });
    if (!isEmptyRange(range)) return range;
    throw new NokvError('NOKV_INVALID', 'Cannot compact: the key range is empty', {
      hint: '--from must sort before --to, and the range must overlap --prefix',
    });
  }

  #printFolded(lines: readonly string[], indent: number): void {
    for (const line of lines) for (const part of foldOnTerminal(line, indent)) this.log(part);
  }

  async #runOnWorkdir(workdir: string): Promise<CompactSummary> {
    const { options, rewrite } = this.flags;
    const db = await openWorkdir(workdir, options, {
      createIfMissing: false,
      alone: rewrite,
    }).catch((error: unknown) => {
      throw withClusterHint(error, workdir);
    });
    try {
      const startMs = performance.now();
      const start = await this.#stats(db);
      await unlessAborted(db.flush(), this.signal);
      // The stats count only the values of tables as live, so they know the garbage only after the flush.
      const garbage = start.value_log.bytes - keptValueBytes(await this.#stats(db));
      await this.#compact(db);
      const summary = summaryOf(start, await this.#stats(db), performance.now() - startMs);
      summary.before.value_log_garbage_bytes = garbage;
      await this.#print(summary);
      if (!this.jsonEnabled()) await this.#explainGarbage(db);
      return summary;
    } finally {
      await db.close();
    }
  }

  /** The `stats` of a member have the owner's metrics only with a delay, so a member asks the owner for them. */
  async #stats(db: Db): Promise<Stats> {
    if (db.options.multiProcess !== true) return db.stats();
    const writer = db.parts.writer('compact') as RequestWriter;
    return unlessAborted(writer.call('stats', undefined), this.signal);
  }

  async #compact(db: Db): Promise<void> {
    const { signal } = this;
    const progress = await startProgress({
      label: 'Compacting',
      format: (share) => `${Math.floor(100 * share)}%`,
      isQuiet: this.flags.quiet,
    });
    const { parts } = db;
    const shareDone = this.flags.rewrite ? followRewrite(parts) : followMerge(() => parts.tree.current.version.levels);
    const poll = setInterval(() => progress.update(shareDone()), POLL_MS);
    try {
      await unlessAborted(this.flags.rewrite ? rewriteFiles(db) : db.compact(), signal);
    } finally {
      clearInterval(poll);
      progress.stop();
    }
  }

  async #explainGarbage(db: Db): Promise<void> {
    const segments = await db.collectValueLog({ dryRun: true });
    const watched = segments.filter(({ verdict }) => verdict === 'watched');
    const bytes = watched.reduce((sum, { garbageBytes }) => sum + garbageBytes, 0);
    if (bytes > 0) this.#printFolded([watchedGarbageText(bytes)], 0);
  }

  async #print({ before, after, dropped, ...work }: CompactSummary): Promise<void> {
    const rows = [
      ['tables', formatCount(before.tables), formatCount(after.tables)],
      ['table bytes', formatBytes(before.table_bytes), formatBytes(after.table_bytes)],
      ['entries', formatCount(before.entries), formatCount(after.entries)],
      ['tombstones', formatCount(before.tombstones), formatCount(after.tombstones)],
      ['value log', formatBytes(before.value_log_bytes), formatBytes(after.value_log_bytes)],
      ['garbage in it', formatBytes(before.value_log_garbage_bytes), formatBytes(after.value_log_garbage_bytes)],
    ];
    for await (const line of tableLines(COLUMNS, rows)) this.log(line);
    const count = Object.values(dropped).reduce((sum, entries) => sum + entries, 0);
    this.log(
      `\nread ${formatBytes(work.bytes_read)}, wrote ${formatBytes(work.bytes_written)}, ` +
        `dropped ${formatCountOf(count, 'entry', 'entries')}, ${formatDuration(work.elapsed_ms)}`,
    );
  }
}

/**
 * The error of an open suggests serving the workdir of a node, which does not help an operator who wants to compact it.
 */
function withClusterHint(error: unknown, workdir: string): unknown {
  if (!(error instanceof ModeError) || error.details['found'] !== CLUSTER) return error;
  return new NokvError('NOKV_MODE', `Cannot open ${workdir}: it is in mode "${CLUSTER}"`, {
    hint: 'Compact the stores while they run, with "nokv compact --cluster HOST:PORT". Add --store N for one of them',
    details: error.details,
  });
}

/** Returns the bytes of the value log that are not garbage. */
const keptValueBytes = ({ value_log }: Stats): number => value_log.bytes - value_log.garbage_bytes;

function treeSizeOf({ lsm, entries, value_log }: Stats): TreeSize {
  const sum = (of: (level: Stats['lsm']['levels'][number]) => number): number =>
    lsm.levels.reduce((total, level) => total + of(level), 0);
  return {
    tables: sum((level) => level.tables),
    table_bytes: sum((level) => level.size_bytes),
    entries,
    tombstones: sum((level) => level.tombstones + level.range_tombstones),
    value_log_bytes: value_log.bytes,
    value_log_garbage_bytes: value_log.garbage_bytes,
  };
}

type Counter = `bytes_${'read' | 'written'}` | `dropped_${keyof CompactSummary['dropped']}`;

/** In a shared database, the counters are those of the owner, so they start again at 0 after a takeover. */
function workSince(start: Stats, end: Stats, counter: Counter): number {
  const [early, done] = [start.compaction[counter], end.compaction[counter]];
  return done < early ? done : done - early;
}

function summaryOf(start: Stats, end: Stats, elapsedMs: number): CompactSummary {
  return {
    before: treeSizeOf(start),
    after: treeSizeOf(end),
    bytes_read: workSince(start, end, 'bytes_read'),
    bytes_written: workSince(start, end, 'bytes_written'),
    dropped: {
      shadowed: workSince(start, end, 'dropped_shadowed'),
      covered: workSince(start, end, 'dropped_covered'),
      expired: workSince(start, end, 'dropped_expired'),
      tombstones: workSince(start, end, 'dropped_tombstones'),
    },
    elapsed_ms: Math.round(elapsedMs),
  };
}
