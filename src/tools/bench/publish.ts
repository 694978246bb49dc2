/**
 * Publishes the results of a benchmark: tables, files and the comparison with a baseline. The command supplies the
 * outputs.
 */

import type { NokvError } from '../../base/errors.js';
import {
  type BaseRow,
  type Comparison,
  compareRows,
  comparisonFailure,
  differentSettings,
  parseBase,
  parseShare,
} from './compare.js';
import { htmlReport } from './html-report.js';
import {
  comparisonTable,
  csvText,
  type JsonReport,
  jsonReport,
  type ReportContext,
  tableText,
  shortTables,
} from './report.js';
import { type BenchRow, medianRows } from './rows.js';

/** The report options as given by the flags. */
export interface GivenReports {
  /** The paths of the report files. */
  readonly csv: string | undefined;
  readonly html: string | undefined;
  readonly compare: string | undefined;
  readonly 'fail-over': string;
}

/** The report options after validation, which happens before the run starts. */
export interface PlannedReports {
  readonly csv: string | undefined;
  readonly html: string | undefined;
  readonly limit: number;
  readonly base: { readonly text: string; readonly rows: readonly BaseRow[] } | undefined;
}

export interface ReportSink {
  log(text: string): void;
  note(text: string): void;
  /** The command ends with its status, and shows its results all the same. */
  failWith(error: NokvError): void;
  /** Returns what kept the file from being written. */
  write(path: string, text: string): NokvError | undefined;
}

/** @throws NokvError NOKV_INVALID for a base or a share that cannot be used; what `read` throws */
export function planReports(given: GivenReports, read: (path: string) => string): PlannedReports {
  const { csv, html, compare } = given;
  const limit = parseShare(given['fail-over']);
  const text = compare === undefined ? undefined : read(compare);
  return {
    csv,
    html,
    limit,
    base: text === undefined ? undefined : { text, rows: parseBase(text) },
  };
}

/** `rows`: of every round. `title`: the command. */
export function publish(
  title: string,
  rows: readonly BenchRow[],
  about: Omit<ReportContext, 'comparison'>,
  { csv, html, limit, base }: PlannedReports,
  sink: ReportSink,
): JsonReport {
  const medians = medianRows(rows);
  const comparison = base === undefined ? null : compareRows(medians, base.rows, limit);
  const report = jsonReport(rows, { ...about, comparison });
  print(medians, rows, comparison, sink);
  for (const difference of differentSettings(base?.text ?? '{}', report.settings)) {
    sink.note(`other settings: ${difference}`);
  }
  const failures = [
    csv === undefined ? undefined : sink.write(csv, csvText(rows)),
    html === undefined ? undefined : sink.write(html, htmlReport(title, report, medians, rows)),
    comparison === null ? undefined : comparisonFailure(comparison),
  ];
  for (const failure of failures) if (failure !== undefined) sink.failWith(failure);
  return report;
}

function print(
  medians: readonly BenchRow[],
  rows: readonly BenchRow[],
  comparison: Comparison | null,
  sink: ReportSink,
): void {
  const tables = shortTables(medians, rows);
  if (comparison !== null) tables.push(comparisonTable(comparison));
  sink.log(tables.map((table) => tableText(table)).join('\n\n'));
  const modes = [...new Set(medians.map(({ mode }) => mode))].join(', ');
  sink.log(`\nDurability: ${modes}. For all columns, use --csv, --html or --json.`);
  for (const name of comparison?.onlyHere ?? []) sink.note(`not in the base: ${name}`);
  for (const name of comparison?.onlyInBase ?? []) sink.note(`only in the base: ${name}`);
}
