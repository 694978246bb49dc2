/**
 * Runs the contenders of a benchmark in alternating rounds, each run in a process and a directory of its own, and
 * prints medians.
 */

import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';

const interrupted = new AbortController();

/** Returns the median, which is the mean of the middle two for an even count. */
export function median(values) {
  const sorted = values.toSorted((a, b) => a - b);
  return (sorted[(sorted.length - 1) >> 1] + sorted[sorted.length >> 1]) / 2;
}

/** Runs a program to its end, and returns what it has printed. */
export async function outputOf(program, args, options = {}) {
  const given = { maxBuffer: 2 ** 26, signal: interrupted.signal, ...options };
  try {
    return (await promisify(execFile)(program, args.map(String), given)).stdout;
  } catch (error) {
    // With --json, nokv prints its errors to standard output.
    throw new Error(`${error.message}${error.stdout ?? ''}`.trim(), { cause: error });
  }
}

/**
 * Calls `run` with a temporary directory, which is removed afterwards, also after an error or a signal. An error sets
 * the exit status.
 */
export async function inTemporaryDirectory(run) {
  const base = mkdtempSync(join(tmpdir(), 'nokv-bench-'));
  for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => interrupted.abort());
  try {
    await run(base);
  } catch (error) {
    console.error(interrupted.signal.aborted ? 'Interrupted' : error.message);
    process.exitCode = 1;
  } finally {
    rmSync(base, { recursive: true, force: true, maxRetries: 3 });
  }
}

/**
 * Runs each contender once per round, so that a drift in the machine's speed favours none of them. `contenders` maps a
 * name to a function that takes a path for its database and resolves to results by name. Returns the medians in the
 * same shape.
 */
export async function alternate({ title, rounds, base }, contenders) {
  const runs = Object.fromEntries(Object.keys(contenders).map((name) => [name, []]));
  const directory = join(base, 'data');
  for (let round = 1; round <= rounds; round++) {
    for (const [name, run] of Object.entries(contenders)) {
      const figures = await run(directory);
      console.error(`${title}, round ${round}, ${name}: ${JSON.stringify(figures)}`);
      runs[name].push(figures);
      rmSync(directory, { recursive: true, force: true });
    }
  }
  return mapValues(runs, (all) => mapValues(all[0], (_, figure) => median(all.map((figures) => figures[figure]))));
}

export function mapValues(object, map) {
  return Object.fromEntries(Object.entries(object).map(([key, value]) => [key, map(value, key)]));
}

/** Prints rows of results as a Markdown table with three significant digits, or as one line of JSON. */
export function printTable(title, rows, isJson) {
  if (isJson) return console.log(JSON.stringify({ title, rows }));
  const columns = [...new Set(Object.values(rows).flatMap(Object.keys))];
  const shown = (figure) => (figure === undefined ? '-' : String(Number(figure.toPrecision(3))));
  const lines = [
    ['', ...columns],
    ['---', ...columns.map(() => '---')],
    ...Object.entries(rows).map(([name, row]) => [name, ...columns.map((one) => shown(row[one]))]),
  ];
  const widths = lines[0].map((_, i) => Math.max(...lines.map((cells) => cells[i].length)));
  const padded = (cell, i) => (i === 0 ? cell.padEnd(widths[i]) : cell.padStart(widths[i]));
  console.log(`\n${title}\n`);
  for (const cells of lines) console.log(`| ${cells.map(padded).join(' | ')} |`);
}
