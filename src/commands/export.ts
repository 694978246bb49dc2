import { extname } from 'node:path';
import { NokvError } from '../base/errors.js';
import { shellWord } from '../base/text/shell-word.js';
import { formatBytes, formatCountOf } from '../base/text/units.js';
import { unlessAborted } from '../base/time/aborted.js';
import { BaseCommand } from '../cli/command/base-command.js';
import { formatFor, jsonEncodingsOf, viewFlags } from '../cli/flags/app-flags.js';
import { keepDoubtfulFlag, targetFlags } from '../cli/flags/common-flags.js';
import { toggle } from '../cli/flags/flag-builders.js';
import { outputFileFlag } from '../cli/flags/output-file-flag.js';
import { type FlagRange, rangeOfFlags, rangeFlags } from '../cli/flags/range-flags.js';
import { rateLimitFlag } from '../cli/flags/rate-flag.js';
import { readTimeFlag } from '../cli/flags/time-flag.js';
import { commitExport } from '../cli/io/export-checksum.js';
import { damagedCollectionLines, salvageError, salvageLines } from '../cli/reports/salvage-text.js';
import { gapFields, gapLines, refuseGaps } from '../cli/reports/store-gaps.js';
import type { StoredRow } from '../engine/read/row.js';
import type { RowRange } from '../engine/requests.js';
import { salvageRows, type SalvageReport } from '../library/embedded/salvage.js';
import { type AppView, shownPages, type ViewFlags } from '../tools/decoded-rows/app-view.js';
import { collectionNotes, exportOmissions } from '../tools/decoded-rows/collection-notes.js';
import { formatPath, type ScanSource } from '../tools/decoded-rows/collections.js';
import type { DefinitionSource } from '../tools/decoded-rows/definitions.js';
import { refuseInvertedRange } from '../tools/decoded-rows/inverted-range.js';
import { isRedisView, openAppView, openRowCodec, PLAIN_VIEW } from '../tools/decoded-rows/open-view.js';
import { namesNothing, withEncodings } from '../tools/decoded-rows/recorded-encodings.js';
import { isWholeFamily, withCollections } from '../tools/export/export-collections.js';
import { createExportFile } from '../tools/export/export-file.js';
import { firstLineOf, LAST_LINE, StoredVersions } from '../tools/export/export-versions.js';
import { type ExportSource, openSnapshot } from '../tools/export/open-snapshot.js';
import { CSV_NAME } from '../tools/json-lines/import-format.js';
import { encodeRow } from '../tools/json-lines/row-line.js';
import { type DamagedCollection, DamagedCollections } from '../tools/repair/damaged-collections.js';
import { rateLimiterOf, workdirOf } from '../tools/row-store/open-rows.js';
import { exportedPages } from '../tools/row-store/redis-empty-key.js';
import type { RowPages } from '../tools/row-store/row-store.js';

/** The program that makes each kind of compressed file, by its extension. */
const COMPRESSORS = new Map([
  ['.gz', 'gzip'],
  ['.tgz', 'gzip'],
  ['.zst', 'zstd'],
  ['.xz', 'xz'],
  ['.bz2', 'bzip2'],
  ['.lz4', 'lz4'],
  ['.br', 'brotli'],
  ['.zip', 'zip'],
]);

/** The result with --out, as --json prints it. */
interface ExportSummary extends Partial<SalvageReport> {
  rows: number;
  bytes: number;
  damaged_collections?: readonly DamagedCollection[];
}

export default class Export extends BaseCommand<typeof Export> {
  static override summary = 'Export rows as JSON Lines, in key order.';
  static override description =
    'The command writes one snapshot of one column family, without versions, in the format of `nokv import`. Equal rows give equal ' +
    'files, so `cmp` can compare two exports. With --json and without --out, the last line is {"end":true,...}. A workdir is ' +
    'opened read-only, so it may be in use. See docs/reference/json-lines.md.\n\n' +
    'A cluster keeps the snapshot until the export ends. The export of a key range also has the elements of its Redis collections. ' +
    'The export of the workdir of one store includes committed transactions. If the store lacks key ranges or transactions, the ' +
    'export is refused unless you give --skip-missing.\n\n' +
    'With --out, the rows go to FILE.PID-RANDOM.partial, which is renamed once it is complete and synced. FILE.checksum then gets the ' +
    'row count and a checksum, which `nokv import` checks. A later export to FILE ' +
    'removes the partial file of a killed process if it ran in the same container since the last boot; delete any other by hand.\n\n' +
    'With --collection or an encoding, the lines have the keys and values of the application; import them with the same flags. Such ' +
    'an export cannot hold the collections within the database or collection, so it needs --skip-collections if there are any. With ' +
    '--redis, each line has the type and content of a Redis key, for other programs to read; `nokv import` refuses such lines.\n\n' +
    'A corrupt workdir is refused. With --skip-damaged, the command exports every readable row, reports the file, offset and keys ' +
    'of the rest, and exits with status 6. It marks the Redis collections that may lack elements, so that `nokv import` refuses ' +
    'them. `nokv repair` writes the readable rows to a new database.';
  static override examples = [
    '<%= config.bin %> export --workdir ./data --out rows.jsonl',
    '<%= config.bin %> export --workdir ./data --prefix user: | gzip > users.jsonl.gz',
    '<%= config.bin %> export --workdir ./data --collection users --out users.jsonl',
  ];
  static override flags = {
    ...targetFlags,
    'as-of': readTimeFlag,
    out: outputFileFlag({
      char: 'o',
      description:
        'write to this file, which appears only when complete; - means standard output (default: standard output)',
      env: 'NOKV_EXPORT_OUT',
    }),
    ...rangeFlags,
    'skip-elements': toggle({
      description:
        'do not add the elements of Redis collections to a key range, for example because their region is lost',
      env: 'NOKV_SKIP_ELEMENTS',
    }),
    'skip-collections': toggle({
      description: 'with --collection or an encoding, leave out the collections within the exported rows',
      env: 'NOKV_EXPORT_SKIP_COLLECTIONS',
    }),
    'skip-missing': toggle({
      description:
        'export what is there, although the collection is unknown, a store lacks key ranges or transactions, or PD had an outage',
      env: 'NOKV_EXPORT_SKIP_MISSING',
    }),
    'skip-damaged': toggle({
      description: 'skip corrupt data, and report what was skipped',
      env: 'NOKV_SKIP_DAMAGED',
    }),
    'keep-doubtful': keepDoubtfulFlag,
    'rate-limit': rateLimitFlag,
    ...viewFlags,
  };

  #view: AppView = PLAIN_VIEW;
  /** The flags, with the stored encodings once the definition of the collection has been read. */
  #known!: Export['flags'] & ViewFlags;
  /** The line that states the version of the collection that the flags name. */
  #firstLine: string | undefined;
  /** Only an export of stored keys has this object. */
  #versions: StoredVersions | undefined;

  override async run(): Promise<ExportSummary | undefined> {
    const out = this.#outFile();
    // Bad flags are reported before the target is opened.
    await this.#select(this.flags);
    if (out !== undefined) refuseOtherFormats(out);
    if (this.flags['skip-damaged']) return this.#salvage(out);
    const source = await openSnapshot(this.flags);
    try {
      const { range, stored } = await this.#select(await this.#withEncodings(source));
      await refuseInvertedRange(range, this.#known);
      const view = this.#view;
      const read = (): RowPages =>
        view.isPlain ? this.#completed(exportedPages(source, range), source) : view.scan(source, range);
      if (!this.flags['skip-missing']) {
        await refuseGaps(source, stored, read, this.flags['key-format'], () => this.checkInterrupt());
      }
      const omitted = await this.#checkOmissions(source, range);
      if (await this.#isUnknown(source, range)) throw unknownCollection(this.flags.collection);
      if (source.isHeld === false) {
        this.note('the cluster does not hold the snapshot, so the export must end within the history window');
      }
      return await this.#export(read(), out, () => ({ ...this.#reportGaps(source, stored), ...omitted }));
    } finally {
      await source.close();
    }
  }

  /** Chooses the view, and returns the range of the export as it is shown and as it is stored. */
  async #select(flags: Export['flags']): Promise<{ range: FlagRange; stored: RowRange }> {
    this.#known = flags;
    this.#view = await openAppView(flags);
    const range = rangeOfFlags(flags, formatFor('key', flags['key-format'], this.#view.isKeyJson));
    // The rows of a Redis key may lie anywhere.
    const stored = isRedisView(flags) ? {} : (await openRowCodec(flags)).storedRange(range);
    return { range, stored };
  }

  #completed(pages: RowPages, source: Pick<ExportSource, 'scan'>): RowPages {
    const range = rangeOfFlags(this.flags);
    const isSkipping = this.flags['skip-elements'] && !isWholeFamily(range);
    return isSkipping ? pages : withCollections(pages, range, source);
  }

  /** Warns of what the export may lack, and returns it as fields for --json. */
  #reportGaps(source: ExportSource, range: RowRange): object {
    if (source.isByRegion === true) {
      this.caution(
        'PD had an outage, so the regions were read one by one: every transaction is whole, but the export may have a write ' +
          'from the time of its snapshot and lack a slightly earlier one in another region',
      );
      return { by_region: true };
    }
    const gaps = source.gapsIn?.(range);
    if (gaps === undefined) return {};
    this.note(
      'this is one store of a cluster: if its replicas were behind, the latest writes are missing, or parts of them',
    );
    for (const line of gapLines(gaps, this.flags['key-format'])) this.caution(line);
    return gapFields(gaps);
  }

  /**
   * Returns the collections that the flags leave out, as fields for --json.
   * @throws (rejects) NokvError NOKV_INVALID if the user has not excluded them
   */
  async #checkOmissions(source: ScanSource, range: FlagRange): Promise<object> {
    const omitted = await exportOmissions(source, this.#known, range);
    if (omitted === undefined) return {};
    if (!this.flags['skip-collections']) {
      throw new NokvError('NOKV_INVALID', `Cannot export with these flags: they leave out ${omitted.what}`, {
        hint:
          'To export everything, omit --collection, --key-encoding and --value-encoding, and unset their NOKV_ variables. ' +
          'To leave that out, give --skip-collections',
      });
    }
    this.note(`the export leaves out ${omitted.what}`);
    return omitted.fields;
  }

  /** True if the collection has no definition, no recorded encodings and no rows, and the user expects it to exist. */
  async #isUnknown(source: ScanSource, range: FlagRange): Promise<boolean> {
    const flags = this.#known;
    if (flags.collection === undefined || flags.record !== undefined || flags['skip-missing']) return false;
    return (await collectionNotes(source, flags, range, false)).length > 0;
  }

  /** The checks have their own salvage, so that corruption outside the exported range does not enter the report. */
  async #checkSalvage(range: FlagRange): Promise<object> {
    if (this.#view.isPlain) return {};
    const salvaged = salvageRows(workdirOf(this.flags), range, { keepDoubtful: true, signal: this.signal });
    try {
      const omitted = await this.#checkOmissions(salvaged, range);
      // A collection whose rows are all corrupt is not unknown, and the export must report that loss.
      if ((await this.#isUnknown(salvaged, range)) && salvageError(salvaged.report()) === undefined) {
        throw unknownCollection(this.flags.collection);
      }
      return omitted;
    } finally {
      salvaged.close();
    }
  }

  /** An export without a collection and without encodings holds all stored keys, whatever the root has recorded. */
  async #withEncodings(source: DefinitionSource): Promise<Export['flags']> {
    const flags = namesNothing(this.flags) ? this.flags : await withEncodings(source, this.flags);
    this.#firstLine = firstLineOf(flags);
    const hasStoredKeys = this.#view.isPlain && flags['column-family'] === 'default';
    this.#versions = hasStoredKeys ? new StoredVersions(source) : undefined;
    return flags;
  }

  /** Reads the encodings of the collection from a salvage of its own, for the same reason. */
  async #salvagedFlags(): Promise<Export['flags']> {
    const get = async (key: Uint8Array, options?: object): Promise<StoredRow | undefined> => {
      const range = { gte: key, lte: key, ...options };
      const salvaged = salvageRows(workdirOf(this.flags), range, { keepDoubtful: true, signal: this.signal });
      try {
        for await (const [row] of salvaged.pages) return row;
        return undefined;
      } finally {
        salvaged.close();
      }
    };
    return this.#withEncodings({ get });
  }

  async #salvage(out: string | undefined): Promise<ExportSummary | undefined> {
    if (isRedisView(this.flags)) {
      throw new NokvError('NOKV_INVALID', 'Cannot show Redis keys with --skip-damaged', {
        hint: 'Run "nokv repair" first, and export the repaired database',
      });
    }
    const flags = await this.#salvagedFlags();
    const { range, stored } = await this.#select(flags);
    await refuseInvertedRange(range, flags);
    const omitted = await this.#checkSalvage(range);
    const codec = await openRowCodec(flags);
    const isKeeping = flags['keep-doubtful'];
    const damaged = new DamagedCollections();
    const salvaged = salvageRows(
      workdirOf(flags),
      stored,
      { keepDoubtful: isKeeping, signal: this.signal },
      damaged.onLoss,
    );
    try {
      const pages = codec.isPlain
        ? damaged.filter(this.#completed(salvaged.pages, salvaged), isKeeping)
        : shownPages(codec, salvaged.pages);
      const summary = await this.#export(pages, out, () => omitted);
      const report = salvaged.report();
      for (const line of salvageLines(report, isKeeping, flags['key-format'])) this.note(line);
      for (const line of damagedCollectionLines(damaged.found, isKeeping, flags['key-format'])) this.note(line);
      const error = salvageError(report);
      if (error !== undefined) this.failWith(error);
      const more = damaged.found.length === 0 ? {} : { damaged_collections: damaged.found };
      return summary && { ...summary, ...report, ...more };
    } finally {
      salvaged.close();
    }
  }

  /**
   * Returns the summary if the rows went to a file, and undefined for standard output. `report` adds fields at the end.
   */
  async #export(pages: RowPages, out: string | undefined, report: () => object): Promise<ExportSummary | undefined> {
    if (out !== undefined) {
      const summary = await this.#toFile(pages, out);
      return { ...summary, ...report() };
    }
    const rows = await this.#write(pages, (line) => this.jsonText(line));
    if (rows === undefined) return undefined;
    await this.output.flush();
    const more = report();
    if (this.jsonEnabled()) await this.jsonLine({ end: true, rows, ...more });
    return undefined;
  }

  /** Returns undefined for standard output, which `--out -` also selects. */
  #outFile(): string | undefined {
    const { out } = this.flags;
    return out === '-' ? undefined : out;
  }

  async #toFile(pages: RowPages, path: string): Promise<ExportSummary> {
    const { cluster, workdir } = this.flags;
    const file = await createExportFile(path, cluster === undefined ? workdir : undefined);
    try {
      const rows = (await this.#write(pages, (line) => file.line(line))) ?? 0;
      await commitExport(file, path, rows, jsonEncodingsOf(this.#known, this.#view));
      this.note(`${formatCountOf(rows, 'row')}, ${formatBytes(file.bytes)}`);
      return { rows, bytes: file.bytes };
    } finally {
      await file.dispose();
    }
  }

  /** Returns the number of rows written, or undefined if the reader closed the pipe. */
  #write(pages: RowPages, print: (line: string) => Promise<boolean>): Promise<number | undefined> {
    const { flags, signal } = this;
    // On a terminal the rows themselves are the progress.
    const isQuiet = flags.quiet || (this.#outFile() === undefined && process.stdout.isTTY);
    const copy = async (update: (rows: number) => void): Promise<number | undefined> => {
      const limiter = rateLimiterOf(flags['rate-limit']);
      let rows = 0;
      let hasVersions = this.#firstLine !== undefined;
      if (this.#firstLine !== undefined && !(await print(this.#firstLine))) return undefined;
      for await (const page of pages) {
        await limiter.take(
          page.reduce((sum, { key, value }) => sum + key.length + value.length, 0),
          signal,
        );
        update(rows);
        const stated = await this.#versions?.linesIn(page);
        hasVersions ||= stated !== undefined && stated.size > 0;
        for (const row of page) {
          const before = stated?.get(row);
          if (before !== undefined && !(await print(before))) return undefined;
          if (!(await print(encodeRow(row)))) return undefined;
        }
        rows += page.length;
      }
      return hasVersions && !(await print(LAST_LINE)) ? undefined : rows;
    };
    // The next page may take long, and the partial file must be removed before the supervisor ends the process.
    return this.withProgress({ label: 'Exporting', format: rowsText, isQuiet }, (update) =>
      unlessAborted(copy(update), signal),
    );
  }
}

function unknownCollection(path: readonly string[] = []): NokvError {
  return new NokvError('NOKV_NOT_FOUND', `Cannot export: there is no collection ${formatPath(path)}`, {
    hint: '"nokv collections" lists the collections. If this one may not exist yet, give --skip-missing',
  });
}

function rowsText(rows: number): string {
  return formatCountOf(rows, 'row');
}

/** Refuses a name that promises another format than plain JSON Lines. */
function refuseOtherFormats(out: string): void {
  const compressor = COMPRESSORS.get(extname(out).toLowerCase());
  if (compressor !== undefined) {
    throw new NokvError('NOKV_INVALID', `Cannot export to ${out}: an export is not compressed`, {
      hint: `Give a name that ends in .jsonl, or omit --out and append "| ${compressor} > ${shellWord(out)}"`,
    });
  }
  if (!CSV_NAME.test(out)) return;
  const message = `Cannot export to ${out}: an export is JSON Lines, which a spreadsheet cannot read`;
  throw new NokvError('NOKV_INVALID', message, {
    hint:
      `Give --out ${shellWord(out.replace(CSV_NAME, '.jsonl'))}. ` +
      'docs/guides/import-export.md shows how to convert that file to CSV',
  });
}
