import { string } from '@oclif/core/args';
import { boolean, integer, option } from '@oclif/core/flags';
import { NokvError } from '../base/errors.js';
import { formatBytes, formatCount, formatCountOf, formatDuration } from '../base/text/units.js';
import { BaseCommand } from '../cli/command/base-command.js';
import { assumePlainFlag, encodingFlags, jsonEncodingsOf } from '../cli/flags/app-flags.js';
import {
  amongFilesFlag,
  columnFamilyFlag,
  durabilityFlag,
  durabilityOption,
  optionsFlag,
  targetFlags,
} from '../cli/flags/common-flags.js';
import { csvFlags, FORMAT_HEAD_BYTES, importFormatOf, needsHead, withCharset } from '../cli/flags/csv-flags.js';
import { toggle } from '../cli/flags/flag-builders.js';
import { checkExport } from '../cli/io/export-checksum.js';
import { startProgress, type Progress } from '../cli/io/progress.js';
import { openSource, peeked, type Source } from '../cli/io/source.js';
import { markReporter } from '../cli/reports/marked-indexes.js';
import type { ViewFlags } from '../tools/decoded-rows/app-view.js';
import { plainCheckOf } from '../tools/decoded-rows/definitions.js';
import { openRowCodec } from '../tools/decoded-rows/open-view.js';
import { recordIfNew, storedRowCheckOf } from '../tools/decoded-rows/recorded-encodings.js';
import { checkRedisRows } from '../tools/import/check-redis-rows.js';
import { flagsOfImport, openCollectionImport, openRowsToPreview } from '../tools/import/collection-import.js';
import { type ImportInput, openImportInput } from '../tools/import/import-input.js';
import { mayKeepCheckpoint, START, type ImportPosition } from '../tools/import/import-position.js';
import type { ImportPreview } from '../tools/import/import-preview.js';
import { importLines, type ImportResult } from '../tools/import/import.js';
import { type CheckedSource, openImportChecks } from '../tools/import/open-check.js';
import type { DefinedImport } from '../tools/import/stored-key-import.js';
import { canonicalLines } from '../tools/json-lines/canonical-lines.js';
import { ALLOWANCES } from '../tools/json-lines/import-format.js';
import { openRowsToWrite } from '../tools/row-store/open-rows.js';
import type { RowStore } from '../tools/row-store/row-store.js';

/** The maximum number of invalid lines to report. The rest are counted. */
const BAD_LINES_NAMED_MAX = 10;

const ELEMENTS_LEFT =
  'elements of Redis collections that this import has written stay invisible and take space until it is finished: ' +
  'run it again, with --skip-bad if the source is incomplete';

const NO_CHECKPOINT =
  'this import cannot resume: if it stops, the same command starts again at the first line. ' +
  'To record its position, it needs a role with --all-keys --access read-write';

/** The result, as --json prints it. */
interface ImportSummary {
  rows: number;
  bytes: number;
  bad_lines: number;
  /** Rows that were skipped because they had already expired. */
  expired_rows: number;
  batches: number;
  elapsed_ms: number;
  /** The position from which an interrupted import resumed, or null if this run started at the first byte. */
  continued_from: { offset: number; line: number } | null;
  /** Totals over all runs of this import. */
  total: { rows: number; bytes: number; lines: number; bad_lines: number; expired_rows: number };
  /** Only with --dry-run: how many of `rows` would be new, and how many would replace or change a row. */
  dry_run?: { new_rows: number; replaced_rows: number };
}

type ImportFlags = Import['flags'] & ViewFlags;

export default class Import extends BaseCommand<typeof Import> {
  static override summary = 'Import rows from a JSON Lines or CSV file.';
  static override description =
    'Each line is a row: {"key":"...","value":"..."}, with key_base64 or value_base64 for bytes that are not UTF-8, and optionally ' +
    'expires_at in milliseconds since 1970. A value may also be a JSON object or array. Expired rows are skipped and counted. A ' +
    'missing database is created.\n\n' +
    'In CSV or in lines of other JSON objects, --key-column names the key, unless the collection is defined with one. ' +
    'The value is an object of all columns. Cells stay ' +
    'text unless --column-type or the stored rows say otherwise. The delimiter is detected. A file that is not UTF-8 needs a byte ' +
    'order mark or --charset. See docs/guides/import-export.md.\n\n' +
    'Before it writes, the command checks every line. It refuses ' +
    'to erase stored fields, also with empty cells, unless you give --merge or --replace. It also refuses what --allow ' +
    'can name: a key that occurs twice ' +
    '(repeated-keys), and a key or an indexed field of another spelling or type (mismatches). A merge refuses to create a row ' +
    '(new-rows), to add a field that no row has (new-fields), and to blank a value (blanks). Input from a pipe stops before the first ' +
    'such line, and can be resumed. An export without encodings replaces whole rows.\n\n' +
    'Each batch is recorded with its position in the file. After an interruption, a full disk or kill -9, the same command resumes ' +
    'from there. An invalid line stops the import with status 2 and its line number; the rows before it stay written, but a CSV ' +
    'file is checked first. If rows have been deleted or changed since, a resumed import writes the rest and then fails; ' +
    '--restart writes them again.\n\n' +
    'If FILE.checksum from `nokv export` is there, the command compares the file with it before it writes any row. A large Redis ' +
    'collection appears at the end of the import, and only if the file has all its elements. It replaces the key as a whole.\n\n' +
    'An export of a whole database brings its defined collections along. Where the target defines one already, the rows update its ' +
    'indexes. Duplicates are left out and listed, and the command then fails, unless you give --skip-bad.\n\n' +
    'An import into a defined collection maintains its indexes. A duplicate in a unique index stops it with status 9 and its line ' +
    'number, unless --skip-bad leaves out the line.\n\n' +
    'The rows must have the version of their collection. An export states its version, and any other file needs --row-version ' +
    'if the collection has been upgraded.\n\n' +
    'For millions of rows, `nokv sst build` and `nokv sst ingest` are faster and need no compaction afterwards.';
  static override examples = [
    '<%= config.bin %> import rows.jsonl --workdir ./data',
    'zcat rows.jsonl.gz | <%= config.bin %> import - --workdir ./data --durability disk',
    '<%= config.bin %> import products.csv --key-column sku --column-type price=number --collection products --workdir ./data',
    '<%= config.bin %> import users.csv --key-column id --column-type joined=date --date-order dmy --collection users --workdir ./data',
    '<%= config.bin %> import names.csv --key-column id --collection users --merge --allow new-rows --dry-run --workdir ./data',
    '<%= config.bin %> import moves.csv --key-column id --collection users --update-only --omit-empty --workdir ./data',
  ];
  static override args = {
    file: string({ description: 'the file to read; - means standard input', required: true }),
  };
  static readonly changesRows = { unaffectedBy: ['NOKV_REDIS_DB=0'] };
  static override flags = {
    ...targetFlags,
    durability: durabilityFlag(),
    options: optionsFlag,
    'among-files': amongFilesFlag,
    'column-family': columnFamilyFlag(),
    restart: toggle({
      description: 'start at the first line instead of resuming an interrupted import',
      env: 'NOKV_RESTART',
    }),
    'ignore-checksum': toggle({
      description: 'do not compare the file with FILE.checksum, because it was edited on purpose',
      env: 'NOKV_IGNORE_CHECKSUM',
    }),
    'skip-bad': toggle({
      description: 'skip invalid lines; the first ten are reported and the rest are counted',
      env: 'NOKV_SKIP_BAD',
    }),
    merge: toggle({
      description: 'with --collection, keep the expiry time of a stored row, and its fields that the file lacks',
      env: 'NOKV_IMPORT_MERGE',
    }),
    replace: toggle({
      description:
        'replace whole rows, even if they lose their expiry time, or fields that the file lacks or leaves empty',
      env: 'NOKV_IMPORT_REPLACE',
    }),
    allow: option({
      description: 'accept these effects instead of refusing them; repeat it, or separate them with commas',
      env: 'NOKV_IMPORT_ALLOW',
      options: ALLOWANCES,
      multiple: true,
      multipleNonGreedy: true,
      delimiter: ',',
    })(),
    deep: boolean({
      description:
        'in a merge, keep the other fields of nested objects, and read a column such as address.zip as a path (default true)',
      allowNo: true,
      env: 'NOKV_IMPORT_DEEP',
    }),
    'update-only': toggle({
      description: 'like --merge, but leave out the lines whose keys have no row',
      env: 'NOKV_IMPORT_UPDATE_ONLY',
    }),
    'dry-run': toggle({
      description:
        'with --collection, check the file as the import would, and count new and replaced rows, but write nothing',
      env: 'NOKV_IMPORT_DRY_RUN',
    }),
    'row-version': integer({
      description: 'the version of the rows in a file that states none; it must be that of the collection (default 1)',
      env: 'NOKV_IMPORT_ROW_VERSION',
      min: 1,
    }),
    ...encodingFlags,
    'assume-plain': assumePlainFlag,
    ...csvFlags,
  };

  #badLines = 0;
  #defined: DefinedImport | undefined;
  #preview: ImportPreview | undefined;

  override async run(): Promise<ImportSummary> {
    let source = await openSource('import', this.args.file, this.signal);
    let input: ImportInput | undefined;
    try {
      const { flags } = this;
      let head: Buffer = Buffer.alloc(0);
      source = await withCharset(source, flags);
      if (needsHead(flags)) [head, source] = await peeked(source, FORMAT_HEAD_BYTES);
      const known = await flagsOfImport(flags);
      const checked = await this.#openInput(source, head, known);
      input = checked.input;
      const store = flags['dry-run']
        ? await openRowsToPreview(flags, (text) => this.caution(text))
        : await openRowsToWrite(flags, flags.options, {
            amongFiles: flags['among-files'],
            ...(flags['update-only'] && { createIfMissing: false }),
            ...durabilityOption(flags.durability),
          });
      try {
        const startMs = performance.now();
        const result = await this.#import(store, source, checked, known);
        const summary = summaryOf(result, performance.now() - startMs);
        const leftOut = flags['skip-bad'] ? 0 : (this.#defined?.leftOut ?? 0);
        if (leftOut === 0) refuseIfAllBad(summary, source.name, flags['update-only']);
        if (this.#preview !== undefined) return this.#reportPreview(this.#preview, summary);
        this.#print(summary);
        if (leftOut > 0) this.failWith(refusedByIndexes(source.name, leftOut));
        return summary;
      } finally {
        await store.close();
      }
    } finally {
      await input?.close();
      await source.close();
    }
  }

  /**
   * Checks what can be checked before a database is created: the flags, and the checksum of an export or the header of
   * a CSV file.
   */
  async #openInput(source: Source, head: Buffer, flags: ImportFlags): Promise<CheckedSource> {
    const codec = await openRowCodec(flags);
    const format = importFormatOf(flags, source, head);
    let isExport = false;
    if (format === undefined && !flags['ignore-checksum']) {
      const encodings = jsonEncodingsOf(flags, codec);
      isExport = await checkExport(
        source,
        (text, onLine) => canonicalLines(text, onLine, codec),
        flags.quiet,
        encodings,
      );
    }
    const input = await openImportInput(source, flags, codec, format);
    const { name, reread } = source;
    const reopen = reread && (() => openImportInput({ name, chunks: reread() }, flags, codec, format));
    return { name, input, reopen, isExport, signal: this.signal, nowMs: () => Date.now() };
  }

  async #import(store: RowStore, source: Source, checked: CheckedSource, flags: ImportFlags): Promise<ImportResult> {
    const { input } = checked;
    const meter = new ImportMeter(source, input.sourceBytes, flags);
    const mustDecode = await storedRowCheckOf(store, flags);
    const mustStayPlain = plainCheckOf(store, flags);
    let needsRecord = !flags['dry-run'] && !flags['update-only'];
    this.#defined = await this.#openDefined(store, checked);
    try {
      const checks = await openImportChecks(store, flags, checked, this.#defined);
      const { options, preview } = await openCollectionImport(store, flags, checks.merger, (text) =>
        this.caution(text),
      );
      this.#preview = preview;
      return await importLines(store, input.lines, {
        ...input.options,
        ...checks.options,
        source: source.name,
        columnFamily: flags['column-family'],
        isRestart: flags.restart,
        hasCheckpoint: await this.#hasCheckpoint(store),
        isSkippingBad: flags['skip-bad'],
        isHoldingHeads: true,
        defined: this.#defined,
        nowMs: checked.nowMs,
        signal: this.signal,
        checkBatch: async (operations) => {
          mustDecode?.(operations);
          await checkRedisRows(store, operations);
          await mustStayPlain();
          if (needsRecord && operations.length > 0) {
            needsRecord = false;
            await recordIfNew(store, flags);
          }
        },
        onStart: async (from) => {
          if (from.offset > 0) {
            const byte = input.sourceBytes === undefined ? `, byte ${formatCount(from.offset)}` : '';
            this.note(`resuming after line ${formatCount(from.line)}${byte}`);
          }
          await meter.start(from);
        },
        onProgress: (position) => meter.update(position),
        onBadLine: (line, problem) => this.#noteBadLine(line, problem),
        onElementsLeft: () => this.note(ELEMENTS_LEFT),
        ...options,
      });
    } finally {
      meter.stop();
    }
  }

  /** The grant of a collection covers its rows, but not the checkpoint of an import. */
  async #hasCheckpoint(store: RowStore): Promise<boolean> {
    const { cluster, collection, 'dry-run': isDryRun } = this.flags;
    if (cluster === undefined || collection === undefined || isDryRun || (await mayKeepCheckpoint(store))) return true;
    this.caution(NO_CHECKPOINT);
    return false;
  }

  /** Only an import without --collection can name the stored keys of a defined collection. */
  async #openDefined(store: RowStore, { name, isExport }: CheckedSource): Promise<DefinedImport | undefined> {
    const { flags } = this;
    const openPlace = store.openPlace?.bind(store);
    if (flags.collection !== undefined || flags['column-family'] !== 'default') return undefined;
    if (openPlace === undefined) return undefined;
    const { DefinedImport } = await import('../tools/import/stored-key-import.js');
    return new DefinedImport({
      openPlace,
      source: name,
      isExport,
      rowVersion: flags['row-version'],
      isSkippingBad: flags['skip-bad'],
      signal: this.signal,
      onLeftOut: (line, problem) => this.caution(`left out line ${line}: ${problem}`),
      onMarked: markReporter((text) => this.caution(text)),
      onWarning: (text) => this.caution(text),
    });
  }

  #noteBadLine(line: number, problem: string): void {
    this.#badLines++;
    if (this.#badLines <= BAD_LINES_NAMED_MAX) this.note(`left out line ${line}: ${problem}`);
    else if (this.#badLines === BAD_LINES_NAMED_MAX + 1) this.note('further bad lines are counted');
  }

  #reportPreview(preview: ImportPreview, summary: ImportSummary): ImportSummary {
    const isMerge = this.flags.merge || this.flags['update-only'];
    const { newRows, replacedRows } = preview;
    const parts = [
      formatCountOf(newRows, 'new row'),
      formatCountOf(replacedRows, isMerge ? 'merged row' : 'replaced row'),
      ...leftOutParts(summary),
    ];
    this.log(`${parts.join(', ')} (dry run, nothing was written)`);
    return { ...summary, dry_run: { new_rows: newRows, replaced_rows: replacedRows } };
  }

  #print(summary: ImportSummary): void {
    const { rows, bytes, elapsed_ms, total, continued_from } = summary;
    const seconds = Math.max(elapsed_ms, 1) / 1000;
    const parts = [
      formatCountOf(rows, 'row'),
      formatBytes(bytes),
      formatDuration(elapsed_ms),
      `${formatCount(Math.round(rows / seconds))} rows/s`,
      `${formatBytes(bytes / seconds)}/s`,
      ...leftOutParts(summary),
    ];
    if (continued_from !== null) parts.push(`${formatCountOf(total.rows, 'row')} with what was there`);
    this.log(parts.join(', '));
  }
}

/** Shows the written part of the source in bytes, whose total is known in advance, with the row count and the rate. */
class ImportMeter {
  readonly #source: Source;
  /** For CSV, whose positions count the bytes of the converted lines instead of those of the source. */
  readonly #sourceBytes: ((line: number) => number) | undefined;
  readonly #flags: ImportFlags;
  #progress: Progress | undefined;
  #from = START;
  #position = START;

  constructor(source: Source, sourceBytes: ((line: number) => number) | undefined, flags: ImportFlags) {
    this.#sourceBytes = sourceBytes;
    this.#source = source;
    this.#flags = flags;
  }

  async start(from: ImportPosition): Promise<void> {
    this.#from = from;
    this.#position = from;
    const { bytes } = this.#source;
    const skipped = this.#sourceBytes === undefined ? from.offset : 0;
    this.#progress = await startProgress({
      label: this.#flags['dry-run'] ? 'Checking' : 'Importing',
      ...(bytes === undefined ? {} : { total: Math.max(1, bytes - skipped) }),
      format: formatBytes,
      detail: (done, elapsedMs) => {
        const perSecond = 1000 / Math.max(1, elapsedMs);
        const rows = this.#position.rows - this.#from.rows;
        return `${formatCountOf(rows, 'row')}, ${formatBytes(done * perSecond)}/s`;
      },
      isQuiet: this.#flags.quiet,
    });
  }

  update(position: ImportPosition): void {
    this.#position = position;
    this.#progress?.update(this.#sourceBytes?.(position.line) ?? position.offset - this.#from.offset);
  }

  stop(): void {
    this.#progress?.stop();
  }
}

function leftOutParts({ bad_lines, expired_rows }: ImportSummary): string[] {
  return [
    ...(bad_lines > 0 ? [`${formatCountOf(bad_lines, 'bad line')} left out`] : []),
    ...(expired_rows > 0 ? [`${formatCountOf(expired_rows, 'expired row')} left out`] : []),
  ];
}

/** An import with --skip-bad that has found no row at all has most likely read the file in the wrong way. */
function refuseIfAllBad({ total }: ImportSummary, source: string, isUpdateOnly: boolean): void {
  if (total.bad_lines === 0 || total.rows + total.expired_rows > 0) return;
  throw new NokvError(
    'NOKV_INVALID',
    `Cannot import ${source}: it has ${formatCountOf(total.bad_lines, 'bad line')} and no row`,
    {
      hint: isUpdateOnly
        ? 'Check --key-column, and the type and the case of the keys'
        : 'Check --format and --key-column. Without --skip-bad, the error names the problem of the first line',
      details: { source, bad_lines: total.bad_lines },
    },
  );
}

function refusedByIndexes(source: string, rows: number): NokvError {
  const message = `Cannot import all of ${source}: indexes have refused ${formatCountOf(rows, 'row')}`;
  return new NokvError('NOKV_DUPLICATE', message, {
    hint: 'All other rows are imported. Correct the listed rows or those that they duplicate, and import again',
    details: { source, rows },
  });
}

function summaryOf({ from, to, batches }: ImportResult, elapsedMs: number): ImportSummary {
  return {
    // This run may leave out collections whose heads an earlier run has counted.
    rows: Math.max(0, to.rows - from.rows),
    bytes: to.offset - from.offset,
    bad_lines: to.bad - from.bad,
    expired_rows: to.expired - from.expired,
    batches,
    elapsed_ms: Math.round(elapsedMs),
    continued_from: from.offset === 0 ? null : { offset: from.offset, line: from.line },
    total: {
      rows: to.rows,
      bytes: to.offset,
      lines: to.line,
      bad_lines: to.bad,
      expired_rows: to.expired,
    },
  };
}
