/**
 * Formats results as text, CSV and JSON. The table has the columns of the reference implementation; CSV and JSON have
 * more. With several rounds the values are medians, shown beside each round's throughput.
 */

import { harmless } from '../../base/text/harmless-text.js';
import { formatBytes } from '../../base/text/units.js';
import type { Comparison } from './compare.js';
import { formatChange } from './compare.js';
import {
  type BenchRow,
  columnsOf,
  hasTransactions,
  type JsonRow,
  type KindLatencies,
  medianRows,
  toJsonRow,
} from './rows.js';

export interface ReportColumn {
  readonly name: string;
  readonly align: 'left' | 'right';
}

const LEFT = new Set(['ENGINE', 'OPERATION', 'WORKLOAD', 'KIND', 'MODE', 'ROUNDS (OPS/S)']);
/** Columns that say which row it is. */
const ROW_NAMES = new Set(['ENGINE', 'OPERATION', 'WORKLOAD']);
const GAP = '  ';
/** Characters in a line of a terminal. */
const LINE_WIDTH = 80;
const MEGABYTE = 1024 * 1024;

type TableCell<Row = BenchRow> = readonly [name: string, text: (row: Row) => string];

/** One kind of operation of a row. */
interface KindRow extends KindLatencies {
  readonly row: BenchRow;
}

const TABLE: readonly TableCell[] = [
  ['ENGINE', (row) => row.engine],
  ['OPERATION', (row) => row.name],
  ['MODE', (row) => row.mode],
  ['OPS/S', (row) => formatInteger(row.opsPerSec)],
  ['AVG LATENCY', (row) => formatNs(row.avgNs)],
  ['P50', (row) => formatNs(row.p50Ns)],
  ['P95', (row) => formatNs(row.p95Ns)],
  ['P99', (row) => formatNs(row.p99Ns)],
  ['TOTAL OPS', (row) => formatInteger(row.ops)],
  ['READS', (row) => formatInteger(row.reads)],
  ['UPDATES', (row) => formatInteger(row.updates)],
  ['INSERTS', (row) => formatInteger(row.inserts)],
  ['SCANS', (row) => formatInteger(row.scans)],
  ['SCAN ITEMS', (row) => formatInteger(row.scanItems)],
  ['RMW', (row) => formatInteger(row.rmw)],
  ['VAL AVG', (row) => formatInteger(row.valAvg)],
  ['VAL P95', (row) => formatInteger(row.valP95)],
  ['DATA (MB)', (row) => (row.dataBytes / MEGABYTE).toFixed(2)],
  ['DURATION', (row) => formatNs(row.durationNs)],
];

const MISSES: TableCell = ['MISSES', (row) => formatInteger(row.misses)];

const MACHINE_TABLE: readonly TableCell[] = [
  ['ENGINE', (row) => row.engine],
  ['OPERATION', (row) => row.name],
  ['P99.9', (row) => formatNs(row.p999Ns)],
  ['MAX', (row) => formatNs(row.maxNs)],
  ['SETTLE', (row) => formatNs(row.settleNs)],
  ['CPU', (row) => formatNs(row.cpuMs * 1e6)],
  ['RSS (MB)', (row) => formatInteger(row.rssPeakBytes / MEGABYTE)],
  ['RSS BASE (MB)', (row) => formatInteger(row.rssBaseBytes / MEGABYTE)],
  ['DISK (MB)', (row) => formatInteger(row.diskBytes / MEGABYTE)],
  ['WRITE AMP', (row) => row.writeAmplification?.toFixed(2) ?? '-'],
  MISSES,
];

const KIND_NAMES: readonly TableCell<KindRow>[] = [
  ['ENGINE', ({ row }) => row.engine],
  ['WORKLOAD', ({ row }) => row.workload],
];

const PERCENTILES: readonly TableCell<KindRow>[] = [
  ['P50', (one) => formatNs(one.p50Ns)],
  ['P95', (one) => formatNs(one.p95Ns)],
  ['P99', (one) => formatNs(one.p99Ns)],
  ['P99.9', (one) => formatNs(one.p999Ns)],
];

/**
 * The first table of the text report. With the longest engine name it still fits in a line. The rate is that of the
 * whole workload.
 */
const RATES_TABLE: readonly TableCell<KindRow>[] = [
  ...KIND_NAMES,
  ['OPS/S', ({ row, kind }) => (kind === row.kinds[0]?.kind ? formatInteger(row.opsPerSec) : '')],
  ['KIND', (one) => one.kind],
  ...PERCENTILES,
];

const LATENCY_TABLE: readonly TableCell<KindRow>[] = [
  ...KIND_NAMES,
  ['KIND', (one) => one.kind],
  ['OPS', (one) => formatInteger(one.ops)],
  ['AVG', (one) => formatNs(one.avgNs)],
  ...PERCENTILES,
  ['MAX', (one) => formatNs(one.maxNs)],
];

/** The second table of the text report: what each workload has cost. */
const COSTS_TABLE: readonly TableCell[] = [
  ['ENGINE', (row) => row.engine],
  ['WORKLOAD', (row) => row.workload],
  ['OPS', (row) => formatInteger(row.ops)],
  ['TIME', (row) => formatNs(row.durationNs)],
  ['CPU', (row) => formatNs(row.cpuMs * 1e6)],
  ['MEMORY', (row) => formatBytes(row.rssPeakBytes)],
  ['DISK', (row) => (row.diskBytes === 0 ? '-' : formatBytes(row.diskBytes))],
];

export interface TextTable {
  readonly columns: readonly ReportColumn[];
  readonly rows: readonly (readonly string[])[];
}

/** The columns appended to the machine table if the run has transactions. */
const TRANSACTION_TABLE: readonly TableCell[] = [
  ['CONFLICTS', (row) => countText(row.conflicts)],
  ['RETRIES', (row) => countText(row.retries)],
];

/** The reference's table of `medians`; with more than one round also the throughput of each. */
export function summaryTable(medians: readonly BenchRow[], rounds: readonly BenchRow[]): TextTable {
  const base = textTable(TABLE, medians);
  if (!rounds.some((row) => row.round > 1)) return base;
  return {
    columns: [...base.columns, { name: 'ROUNDS (OPS/S)', align: 'left' }],
    rows: base.rows.map((cells, i) => [...cells, roundsText(medians[i] as BenchRow, rounds)]),
  };
}

/**
 * Returns the tables of the text report: rates and latencies, costs, and if the run has them, conflicts and rounds.
 */
export function shortTables(medians: readonly BenchRow[], rounds: readonly BenchRow[]): TextTable[] {
  const roundsCell: TableCell = ['ROUNDS (OPS/S)', (row) => roundsText(row, rounds)];
  const more = [
    ...(medians.some(hasTransactions) ? TRANSACTION_TABLE : []),
    ...(medians.some((row) => row.misses > 0) ? [MISSES] : []),
    ...(rounds.some((row) => row.round > 1) ? [roundsCell] : []),
  ];
  const last = more.length === 0 ? [] : [[...COSTS_TABLE.slice(0, 2), ...more]];
  const others = [COSTS_TABLE, ...last].map((cells) => textTable(cells, medians));
  return [textTable(RATES_TABLE, kindRows(medians)), ...others];
}

/** Builds the table of the latencies of each kind of operation. */
export function latencyTable(medians: readonly BenchRow[]): TextTable {
  return textTable(LATENCY_TABLE, kindRows(medians));
}

const kindRows = (rows: readonly BenchRow[]): KindRow[] =>
  rows.flatMap((row) => row.kinds.map((one) => ({ row, ...one })));

/** Builds the table of tail latency, memory, CPU and disk use, and of transaction conflicts. */
export function machineTable(medians: readonly BenchRow[]): TextTable {
  const more = medians.some(hasTransactions) ? TRANSACTION_TABLE : [];
  return textTable([...MACHINE_TABLE, ...more], medians);
}

export function comparisonTable(comparison: Comparison): TextTable {
  return {
    columns: [
      { name: 'ENGINE', align: 'left' },
      { name: 'WORKLOAD', align: 'left' },
      { name: 'OPS/S', align: 'right' },
      { name: 'BASE', align: 'right' },
      { name: 'CHANGE', align: 'right' },
      { name: 'VERDICT', align: 'left' },
    ],
    rows: comparison.rows.map((row) => [
      row.engine,
      row.workload,
      formatInteger(row.opsPerSec),
      formatInteger(row.baseOpsPerSec),
      formatChange(row.ratio),
      row.isSlower ? 'slower' : 'ok',
    ]),
  };
}

/**
 * Renders a table with two spaces between columns and no trailing blanks. Columns that exceed `width` continue in
 * further tables below, each of which repeats the columns that identify the row.
 */
export function tableText(table: TextTable, width = LINE_WIDTH): string {
  const widths = table.columns.map((column, i) =>
    Math.max(column.name.length, ...table.rows.map((row) => (row[i] ?? '').length)),
  );
  const line = (cells: readonly string[], group: readonly number[]): string =>
    group
      .map((i) => {
        const [cell = '', room = 0] = [cells[i], widths[i]];
        return table.columns[i]?.align === 'right' ? cell.padStart(room) : cell.padEnd(room);
      })
      .join(GAP)
      .trimEnd();
  const names = table.columns.map((column) => column.name);
  return columnGroups(table, widths, width)
    .map((group) => [names, ...table.rows].map((cells) => line(cells, group)).join('\n'))
    .join('\n\n');
}

/** Which columns stand side by side. Those of the row's name are in every group. */
function columnGroups(table: TextTable, widths: readonly number[], width: number): number[][] {
  const names = table.columns.flatMap(({ name }, i) => (ROW_NAMES.has(name) ? [i] : []));
  const groups: number[][] = [];
  let room = 0;
  for (const i of table.columns.keys()) {
    if (names.includes(i)) continue;
    const needed = GAP.length + (widths[i] ?? 0);
    if (groups.length === 0 || needed > room) {
      groups.push([...names]);
      room = names.reduce((left, name) => left - GAP.length - (widths[name] ?? 0), width + GAP.length);
    }
    groups.at(-1)?.push(i);
    room -= needed;
  }
  return groups;
}

/** CSV (RFC 4180 quoting, LF): the rows of every round, in the order they ran. */
export function csvText(rows: readonly BenchRow[]): string {
  const columns = columnsOf(rows);
  const lines = [columns.map((column) => column.name)];
  for (const row of rows) lines.push(columns.map((column) => csvCell(column.of(row))));
  return lines.map((cells) => cells.join(',')).join('\n') + '\n';
}

/** All names in snake case. */
export interface JsonReport {
  /** What was asked for: RunSettings, engines, rounds. */
  readonly settings: unknown;
  readonly machine: Readonly<Record<string, string | number>>;
  /** Medians over the rounds, one row per engine and workload. */
  readonly rows: readonly JsonRow[];
  /** Every row of every round, in the order they ran. */
  readonly rounds: readonly JsonRow[];
  /** Comparison, or null when nothing was compared. */
  readonly comparison: unknown;
}

/** The context that a report shows in addition to its rows. */
export interface ReportContext {
  readonly settings: Readonly<Record<string, unknown>>;
  readonly machine: Readonly<Record<string, string | number>>;
  readonly comparison: Comparison | null;
}

export function jsonReport(rounds: readonly BenchRow[], context: ReportContext): JsonReport {
  return {
    settings: inSnakeCase(context.settings),
    machine: context.machine,
    rows: medianRows(rounds).map(toJsonRow),
    rounds: rounds.map(toJsonRow),
    comparison: inSnakeCase(context.comparison),
  };
}

/** Nanoseconds with a unit and three digits: "812 ns", "1.24 us", "38.0 ms", "2.41 s". */
export function formatNs(ns: number): string {
  if (ns < 999.5) return `${ns.toFixed(0)} ns`;
  if (ns < 999.5e3) return `${threeDigits(ns / 1e3)} us`;
  if (ns < 999.5e6) return `${threeDigits(ns / 1e6)} ms`;
  return `${threeDigits(ns / 1e9)} s`;
}

/** Formats an integer with thousands separators, as in "1,234,567". */
export function formatInteger(value: number): string {
  return value.toFixed(0).replaceAll(/\B(?=(\d{3})+$)/g, ',');
}

/** Plain data with the names of its fields in snake case. */
function inSnakeCase(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(inSnakeCase);
  if (typeof value !== 'object' || value === null) return value;
  const entries = Object.entries(value).map(([name, inner]): [string, unknown] => [
    name.replaceAll(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`),
    inSnakeCase(inner),
  ]);
  return Object.fromEntries(entries);
}

function threeDigits(value: number): string {
  if (value < 9.995) return value.toFixed(2);
  return value < 99.95 ? value.toFixed(1) : value.toFixed(0);
}

function countText(value: number | null): string {
  return value === null ? '-' : formatInteger(value);
}

function textTable<Row>(cells: readonly TableCell<Row>[], rows: readonly Row[]): TextTable {
  return {
    columns: cells.map(([name]) => ({ name, align: LEFT.has(name) ? 'left' : 'right' })),
    rows: rows.map((row) => cells.map(([, text]) => text(row))),
  };
}

function roundsText(median: BenchRow, rounds: readonly BenchRow[]): string {
  return rounds
    .filter((row) => row.engine === median.engine && row.workload === median.workload)
    .map((row) => formatInteger(row.opsPerSec))
    .join(' ');
}

function csvCell(value: string | number | null): string {
  if (value === null) return '';
  // A spreadsheet evaluates a cell that begins like a formula, even a quoted one. A leading apostrophe marks it as
  // text.
  const isFormula = typeof value === 'string' && /^\s*[=+\-@]/.test(value);
  const text = `${isFormula ? "'" : ''}${harmless(String(value))}`;
  return /[",\n\r]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text;
}
