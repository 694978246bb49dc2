import { setImmediate } from 'node:timers/promises';
import { string } from '@oclif/core/flags';
import { formatBytes, formatCountOf } from '../../base/text/units.js';
import { runSliced } from '../../base/time/sliced-work.js';
import { BaseCommand } from '../../cli/command/base-command.js';
import { workdirFlag } from '../../cli/flags/common-flags.js';
import { toggle } from '../../cli/flags/flag-builders.js';
import { rangeOfFlags, rangeFlags } from '../../cli/flags/range-flags.js';
import { outFlag, tableSizeFlag } from '../../cli/flags/sst-flags.js';
import { builtLines, reportedBuild, type ReportedBuild } from '../../cli/reports/built-tables.js';
import { type BuiltTable, open } from '../../index.js';
import { refuseInvertedRange } from '../../tools/decoded-rows/inverted-range.js';

/** The result, as --json prints it. */
interface ExportSummary {
  tables: ReportedBuild[];
  entries: number;
  bytes: number;
  elapsed_ms: number;
}

const { limit: _limit, ...ranges } = rangeFlags;

export default class SstExport extends BaseCommand<typeof SstExport> {
  static override summary = 'Export a key range to SST files.';
  static override description =
    'The files hold one snapshot of one column family, with values from the value log inlined. Load them with `nokv sst ingest`. ' +
    'The workdir is opened read-only, so it may be in use.';
  static override examples = [
    '<%= config.bin %> sst export --workdir ./data --out ./tables',
    '<%= config.bin %> sst export --workdir ./data --out ./tables --prefix user:',
  ];
  static override flags = {
    workdir: workdirFlag,
    out: outFlag,
    name: string({
      description: 'file name prefix, as in NAME-000001.sst (default: the column family)',
      env: 'NOKV_NAME',
    }),
    'all-versions': toggle({
      description: 'include all stored versions, deletes and range deletes, not only live rows',
      env: 'NOKV_ALL_VERSIONS',
    }),
    'table-size': tableSizeFlag,
    ...ranges,
  };

  override async run(): Promise<ExportSummary> {
    const db = await open(this.flags.workdir, { readOnly: true });
    try {
      const startMs = performance.now();
      const tables = (await this.#export(db)).map(reportedBuild);
      const summary = {
        tables,
        entries: tables.reduce((sum, table) => sum + table.entries, 0),
        bytes: tables.reduce((sum, table) => sum + table.bytes, 0),
        elapsed_ms: Math.round(performance.now() - startMs),
      };
      await this.#print(summary);
      return summary;
    } finally {
      await db.close();
    }
  }

  async #export(db: Awaited<ReturnType<typeof open>>): Promise<BuiltTable[]> {
    const { flags, signal } = this;
    const { name } = flags;
    const range = rangeOfFlags({ ...flags, limit: undefined });
    await refuseInvertedRange(range);
    const { checkExportedVersion, checkTableExport } = await import('../../tools/sst/check-table-export.js');
    checkExportedVersion(db, range);
    await runSliced(checkTableExport(db, range), { nextTurn: () => setImmediate() }, { signal });
    let entries = 0;
    const detail = (): string => formatCountOf(entries, 'entry', 'entries');
    return this.withProgress({ label: 'Exporting', detail }, (update) =>
      db.exportTables(range, flags.out, {
        allVersions: flags['all-versions'],
        tableBytes: flags['table-size'],
        ...(name === undefined ? {} : { name }),
        onProgress: (count, bytes) => {
          signal.throwIfAborted();
          entries = count;
          update(bytes);
        },
      }),
    );
  }

  async #print({ tables, entries, bytes }: ExportSummary): Promise<void> {
    for await (const line of builtLines(tables, this.flags['key-format'])) this.log(line);
    this.note(`${formatCountOf(entries, 'entry', 'entries')}, ${formatBytes(bytes)}`);
  }
}
