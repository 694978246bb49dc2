/**
 * Runs a test in a temporary directory, prints its report, and leaves no process behind. The directory is kept only
 * after a failure.
 */

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { inspect } from 'node:util';
import { type Report, Run, type Settings, type Table, Violation } from './run.js';

/** Exits the process, with status 0 if the test has passed. The launcher kills the remaining nodes on exit. */
export async function runTest(settings: Settings, test: (run: Run) => Promise<void>): Promise<never> {
  const { name, seed, json } = settings;
  const run = new Run(settings, mkdtempSync(join(tmpdir(), `nokv-${name}-`)));
  process.on('uncaughtException', run.fail);
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) {
    process.on(signal, () => {
      run.fail(new Violation(`interrupted by ${signal}`));
    });
  }
  const problem = await Promise.race([run.failed, test(run)]).then(
    () => '',
    (error: unknown) => {
      run.note(inspect(error));
      return error instanceof Violation ? error.message : inspect(error);
    },
  );
  const kept = problem === '' ? undefined : run.home;
  if (kept === undefined) rmSync(run.home, { recursive: true, force: true });
  const seconds = Math.round(performance.now() / 100) / 10;
  const verdict =
    kept === undefined
      ? `${name}: passed in ${seconds} s with seed ${seed}`
      : `${name}: FAILED after ${seconds} s with seed ${seed}\n${problem}\nThe logs and workdirs are in ${kept}`;
  if (json) console.log(JSON.stringify({ seed, seconds, ...run.report, problem, kept }));
  else console.log([...blocksOf(run.report), verdict].join('\n\n'));
  process.exit(kept === undefined ? 0 : 1);
}

/** Formats each table, and then the single figures together. */
function blocksOf(report: Report): string[] {
  const tables: string[] = [];
  const figures: string[][] = [];
  for (const [name, value] of Object.entries(report)) {
    if (typeof value === 'object') tables.push(aligned(cellsOf(name, value)));
    else figures.push([name, String(value)]);
  }
  return figures.length === 0 ? tables : [...tables, aligned(figures)];
}

function cellsOf(title: string, table: Table): string[][] {
  const columns = Object.keys(Object.values(table)[0] ?? {});
  const rows = Object.entries(table).map(([name, row]) => [name, ...Object.values(row)]);
  return [[title, ...columns], ...rows].map((row) => row.map(String));
}

function aligned(rows: readonly (readonly string[])[]): string {
  const widthOf = (column: number): number => Math.max(...rows.map((row) => row[column]!.length));
  const padCell = (cell: string, column: number): string =>
    column === 0 ? cell.padEnd(widthOf(0)) : cell.padStart(widthOf(column));
  return rows.map((row) => row.map(padCell).join('  ')).join('\n');
}
