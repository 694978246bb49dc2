import { boolean, string } from '@oclif/core/flags';
import { BaseCommand } from '../cli/command/base-command.js';
import { keepDoubtfulFlag, targetFlags } from '../cli/flags/common-flags.js';
import { formatBytes, formatCountOf } from '../cli/format/units.js';
import { OutputFile } from '../cli/io/output-file.js';
import { startProgress } from '../cli/io/progress.js';
import { keyRangeOf, rangeFlags } from '../cli/flags/range-flags.js';
import { salvageError, salvageLines } from '../cli/reports/salvage-text.js';
import { readTimeFlag } from '../cli/flags/time-flag.js';
import { openRowsToRead, workdirOf } from '../tools/open-rows.js';
import { salvageRows, type SalvageReport } from '../api/salvage.js';
import { exportedPages } from '../api/redis-empty-key.js';
import { encodeRow } from '../tools/transfer/row-line.js';
import type { RowPages } from '../api/row-store.js';

/** The result with --out, as --json prints it. */
interface ExportSummary extends Partial<SalvageReport> {
  rows: number;
  bytes: number;
}

export default class Export extends BaseCommand<typeof Export> {
  static override summary = 'Export rows as JSON Lines, in key order.';
  static override description =
    'The command writes one snapshot of one column family, without versions, in the format of `nokv import`. Equal rows give equal ' +
    'files, so `cmp` can compare two exports. With --json and without --out, the last line is {"end":true,...}. A workdir is ' +
    'opened read-only, so it may be in use. See docs/internals/formats/json-lines.md.\n\n' +
    'With --out, the rows go to FILE.PID-RANDOM.partial, which is renamed once it is complete and synced. A later export to FILE ' +
    'removes the partial file of a killed process once that file is an hour old.\n\n' +
    'A corrupt workdir is refused. With --skip-damaged, the command exports every readable row, reports the file, offset and keys ' +
    'of the rest, and exits with status 6. `nokv repair` writes the same rows to a new database.';
  static override examples = [
    '<%= config.bin %> export --workdir ./data --out rows.jsonl',
    '<%= config.bin %> export --workdir ./data --prefix user: | gzip > users.jsonl.gz',
  ];
  static override flags = {
    ...targetFlags,
    'as-of': readTimeFlag(),
    out: string({
      char: 'o',
      description:
        'write to this file, which appears only when complete; - means standard output (default: standard output)',
      env: 'NOKV_EXPORT_OUT',
      helpValue: 'FILE',
    }),
    ...rangeFlags,
    'skip-damaged': boolean({
      description: 'skip corrupt data, and report what was skipped',
      env: 'NOKV_SKIP_DAMAGED',
      default: false,
    }),
    'keep-doubtful': keepDoubtfulFlag,
  };

  override async run(): Promise<ExportSummary | undefined> {
    const out = this.#outFile();
    if (this.flags['skip-damaged']) return this.#salvage(out);
    const store = await openRowsToRead(this.flags);
    try {
      return await this.#export(exportedPages(store, keyRangeOf(this.flags)), out);
    } finally {
      await store.close();
    }
  }

  async #salvage(out: string | undefined): Promise<ExportSummary | undefined> {
    const { flags } = this;
    const isKeeping = flags['keep-doubtful'];
    const salvaged = salvageRows(workdirOf(flags), keyRangeOf(flags), isKeeping);
    try {
      const summary = await this.#export(salvaged.pages, out);
      const report = salvaged.report();
      for (const line of salvageLines(report, isKeeping, flags['key-format'])) this.note(line);
      const error = salvageError(report);
      if (error !== undefined) this.failWith(error);
      return summary && { ...summary, ...report };
    } finally {
      salvaged.close();
    }
  }

  /** Returns the summary if the rows went to a file, and undefined for standard output. */
  async #export(pages: RowPages, out: string | undefined): Promise<ExportSummary | undefined> {
    if (out !== undefined) return this.#toFile(pages, out);
    const rows = await this.#write(pages, (line) => this.jsonText(line));
    if (rows !== undefined && this.jsonEnabled()) await this.jsonLine({ end: true, rows });
    return undefined;
  }

  /** Returns undefined for standard output, which `--out -` also selects. */
  #outFile(): string | undefined {
    const { out } = this.flags;
    return out === '-' ? undefined : out;
  }

  async #toFile(pages: RowPages, path: string): Promise<ExportSummary> {
    const file = await OutputFile.create(path);
    try {
      const rows = (await this.#write(pages, (line) => file.line(line))) ?? 0;
      await file.commit();
      this.note(`${formatCountOf(rows, 'row')}, ${formatBytes(file.bytes)}`);
      return { rows, bytes: file.bytes };
    } finally {
      await file.dispose();
    }
  }

  /** Returns the number of rows written, or undefined if the reader closed the pipe. */
  async #write(
    pages: RowPages,
    print: (line: string) => Promise<boolean>,
  ): Promise<number | undefined> {
    const { flags, signal } = this;
    // On a terminal the rows themselves are the progress.
    const isQuiet = flags.quiet || (this.#outFile() === undefined && process.stdout.isTTY);
    const progress = await startProgress({ label: 'Exporting', format: rowsText, isQuiet });
    try {
      let rows = 0;
      for await (const page of pages) {
        signal.throwIfAborted();
        progress.update(rows);
        for (const row of page) if (!(await print(encodeRow(row)))) return undefined;
        rows += page.length;
      }
      return rows;
    } finally {
      progress.stop();
    }
  }
}

function rowsText(rows: number): string {
  return formatCountOf(rows, 'row');
}
