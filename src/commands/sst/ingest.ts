import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { string as stringArg } from '@oclif/core/args';
import { boolean } from '@oclif/core/flags';
import type { Env } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { formatBytes, formatCount, formatCountOf, formatDuration } from '../../base/text/units.js';
import { BaseCommand } from '../../cli/command/base-command.js';
import { amongFilesFlag, optionsFlag, targetFlags } from '../../cli/flags/common-flags.js';
import { toggle } from '../../cli/flags/flag-builders.js';
import { rateLimitFlag } from '../../cli/flags/rate-flag.js';
import { type Column, right, tableLines } from '../../cli/format/table.js';
import { startProgress } from '../../cli/io/progress.js';
import { mustBeFiles } from '../../cli/io/source.js';
import { markReporter } from '../../cli/reports/marked-indexes.js';
import type { Db } from '../../engine/db.js';
import { refusePlainSource } from '../../engine/encryption/single-files.js';
import type { BuiltTable } from '../../engine/external/built-table.js';
import type { IngestedTable } from '../../engine/external/ingest.js';
import { settledFile } from '../../engine/files/settled-path.js';
import type { ReachedCluster } from '../../library/client/reach-cluster.js';
import type { IngestMarks } from '../../library/embedded/ingest/mark-ingested.js';
import { openWorkdir } from '../../library/embedded/open-workdir.js';

/** The interval between progress updates. */
const POLL_MS = 200;

const COLUMNS: readonly Column[] = ['FILE', right('AS'), 'LEVEL', right('SIZE'), right('ENTRIES'), 'FAMILY'];

interface ReportedIngest {
  file: string;
  /** This field and the next are null for a cluster, whose replicas each make tables of their own. */
  file_number: number | null;
  level: number | null;
  bytes: number;
  entries: number;
  range_deletes: number;
  column_family: string;
}

/** The result, as --json prints it. */
interface IngestSummary {
  tables: ReportedIngest[];
  entries: number;
  bytes: number;
  /** Snapshots from this sequence number on see the rows. Null for a cluster. */
  seq: number | null;
  /** Files that --move could not remove. */
  left_behind: string[];
  elapsed_ms: number;
}

export default class SstIngest extends BaseCommand<typeof SstIngest> {
  static override summary = 'Ingest SST files into a database or a cluster.';
  static override description =
    'The files come from `nokv sst build` or `nokv sst export`, and their key ranges must not overlap each other. They are ' +
    'ingested atomically, and their rows are newer than all existing ones. A missing database is created. An interruption leaves ' +
    'the database and the files unchanged.\n\n' +
    'A cluster ingests the files in the given order, in parts of a few MiB that are each atomic. After an interruption, run the ' +
    'command again. A cluster refuses tables with range deletes or custom versions before it writes anything. ' +
    '--rate-limit applies only to a cluster.\n\n' +
    'If the files have keys of a defined collection, its indexes cannot be read until you run `nokv index rebuild`.';
  static override examples = [
    '<%= config.bin %> sst ingest -w ./data ./tables/a-000001.sst ./tables/a-000002.sst',
    '<%= config.bin %> sst ingest --workdir ./data --move ./tables/*.sst --json',
    '<%= config.bin %> sst ingest --cluster 127.0.0.1:20170 --rate-limit 20MiB ./tables/*.sst',
  ];
  static readonly prefersWorkdir = true;
  static override args = {
    file: stringArg({ description: 'SST files', required: true, multiple: true }),
  };
  /** A table names its column family, and its keys are encoded already. */
  static readonly changesRows = {
    unaffectedBy: ['NOKV_COLUMN_FAMILY', 'NOKV_KEY_ENCODING', 'NOKV_REDIS_DB=0'],
  };
  static override flags = {
    ...targetFlags,
    options: optionsFlag,
    'among-files': amongFilesFlag,
    move: toggle({
      description:
        'move the files instead of copying them, where the file system allows; the originals are removed at the end',
      env: 'NOKV_MOVE',
    }),
    verify: boolean({
      description: 'check all checksums and the order of the entries first',
      env: 'NOKV_VERIFY',
      default: true,
      allowNo: true,
    }),
    'rate-limit': rateLimitFlag,
  };

  override async run(): Promise<IngestSummary> {
    const { workdir, options } = this.flags;
    const files = this.args.file;
    await mustBeFiles('ingest', files);
    if (workdir === undefined) return this.#runOnCluster(files);
    const db = await openWorkdir(workdir, options, {
      amongFiles: this.flags['among-files'],
    });
    try {
      const startMs = performance.now();
      const summary = summaryOf(await this.#ingest(db, files), performance.now() - startMs);
      await this.#print(summary);
      return summary;
    } finally {
      await db.close();
    }
  }

  async #runOnCluster(files: readonly string[]): Promise<IngestSummary> {
    const { flags } = this;
    if (flags.options !== undefined || flags['among-files']) {
      throw new NokvError('NOKV_INVALID', 'Cannot open a cluster with options of a workdir', {
        hint: 'Leave out --options and --among-files, or give --workdir instead of --cluster',
      });
    }
    const { withClusterAt } = await import('../../library/client/connect-to.js');
    const startMs = performance.now();
    const ingested = await withClusterAt(flags, (env, cluster) =>
      this.#withMarkedTables(env, files, async (paths) => {
        const tables = await this.#ingestIntoCluster(env, cluster, paths);
        return { tables, leftBehind: await this.#moveAway(env, paths) };
      }),
    );
    const summary = summaryOf(ingested, performance.now() - startMs);
    await this.#print(summary);
    return summary;
  }

  /** Runs `ingestMarkedTables` for a cluster, with copies in the temporary directory. */
  async #withMarkedTables(
    env: Env,
    files: readonly string[],
    ingest: (paths: readonly string[]) => Promise<Ingested>,
  ): Promise<Ingested> {
    const { ingestMarkedTables } = await import('../../library/embedded/ingest/marked-tables.js');
    const directories: string[] = [];
    const newPath = async (file: string): Promise<string> => {
      directories.push(await mkdtemp(join(tmpdir(), 'nokv-ingest-')));
      return join(directories.at(-1) as string, basename(file));
    };
    try {
      const options = { newPath, move: this.flags.move, signal: this.signal };
      return await ingestMarkedTables(env, files, options, ingest);
    } finally {
      for (const directory of directories) await rm(directory, { recursive: true, force: true });
    }
  }

  /** With --move, removes the files, and returns those that remain. */
  async #moveAway({ fs }: Env, files: readonly string[]): Promise<string[]> {
    const leftBehind: string[] = [];
    for (const file of this.flags.move ? new Set(files) : []) {
      await fs.removeLater(file).catch(() => leftBehind.push(file));
    }
    return leftBehind;
  }

  async #ingestIntoCluster(
    env: Env,
    { calls, nodes }: ReachedCluster,
    files: readonly string[],
  ): Promise<BuiltTable[]> {
    const { ingestFilesIntoCluster } = await import('../../tools/cluster-backup/ingest-files.js');
    const { flags, signal } = this;
    const total = files.reduce((sum, file) => sum + (env.fs.stat(file)?.bytes ?? 0), 0);
    const options = { verify: flags.verify, signal, bytesPerSecond: flags['rate-limit'] };
    const marks = await this.#marks(async () => {
      const { ClusterClient } = await import('../../library/client/cluster-client.js');
      const { bytePlaceOf } = await import('../../library/client/typed/byte-place.js');
      return bytePlaceOf(new ClusterClient(env, calls, nodes));
    });
    const beforeWrites = (): Promise<void> => marks.before(env, files, signal);
    return this.withProgress({ label: 'Ingesting', total }, (onProgress) =>
      marks.after(ingestFilesIntoCluster(env, calls, files, { ...options, beforeWrites, onProgress })),
    );
  }

  async #marks(openPlace: () => Promise<object>): Promise<IngestMarks> {
    const { IngestMarks } = await import('../../library/embedded/ingest/mark-ingested.js');
    return new IngestMarks(
      openPlace,
      markReporter((text) => this.caution(text)),
    );
  }

  async #ingest(db: Db, files: readonly string[]): Promise<Ingested> {
    const { move, verify, quiet } = this.flags;
    const { signal } = this;
    const label = verify ? 'Checking and ingesting' : 'Ingesting';
    const format = (count: number): string => formatCountOf(count, 'file');
    const progress = await startProgress({ label, format, isQuiet: quiet });
    const poll = setInterval(() => progress.update(files.length), POLL_MS);
    try {
      const { env } = db.parts;
      if (env.encryption !== undefined) for (const file of files) refusePlainSource(env.fs, settledFile(env.fs, file));
      const marks = await this.#marks(async () =>
        (await import('../../library/embedded/byte-place.js')).bytePlaceOf(db),
      );
      const { ingestMarked } = await import('../../library/embedded/ingest/ingest-marked.js');
      const options = { move, verify, signal };
      return await ingestMarked(db, files, options, (paths) => db.ingest(paths, options), marks);
    } finally {
      clearInterval(poll);
      progress.stop();
    }
  }

  async #print({ tables, entries, bytes, left_behind, elapsed_ms }: IngestSummary): Promise<void> {
    const rows = tables.map((table) => [
      table.file,
      table.file_number ?? '-',
      table.level === null ? '-' : `L${table.level}`,
      formatBytes(table.bytes),
      formatCount(table.entries),
      table.column_family,
    ]);
    // A cluster reports no file number and no level, so those two columns are left out.
    const isShort = this.flags.workdir === undefined;
    const shown = <T>(cells: readonly T[]): readonly T[] => (isShort ? cells.toSpliced(1, 2) : cells);
    for await (const line of tableLines(shown(COLUMNS), rows.map(shown))) this.log(line);
    for (const file of left_behind) this.note(`could not be removed: ${file}`);
    this.note(`${formatCountOf(entries, 'entry', 'entries')}, ${formatBytes(bytes)}, ${formatDuration(elapsed_ms)}`);
  }
}

interface Ingested {
  readonly tables: readonly (IngestedTable | BuiltTable)[];
  readonly seq?: number;
  readonly leftBehind: readonly string[];
}

function summaryOf({ tables, seq, leftBehind }: Ingested, elapsedMs: number): IngestSummary {
  return {
    tables: tables.map((table) => ({
      file: table.file,
      file_number: 'fileNumber' in table ? table.fileNumber : null,
      level: 'level' in table ? table.level : null,
      bytes: table.bytes,
      entries: table.entries,
      range_deletes: table.rangeDeletes,
      column_family: table.columnFamily,
    })),
    entries: tables.reduce((sum, table) => sum + table.entries, 0),
    bytes: tables.reduce((sum, table) => sum + table.bytes, 0),
    seq: seq ?? null,
    left_behind: [...leftBehind],
    elapsed_ms: Math.round(elapsedMs),
  };
}
