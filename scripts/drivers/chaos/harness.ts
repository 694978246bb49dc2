/** Runs a test in a temporary directory, prints its result, and leaves no process behind. The directory is kept only after a failure. */
import { appendFileSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { inspect } from 'node:util';
import { Run, Violation } from './run.js';

export type Table = readonly (readonly (string | number)[])[];

export interface Settings {
  readonly seed: number;
  /** The first port that a node may take. Undefined selects reserved ports. */
  readonly port: number | undefined;
  /** The mean pause of a worker between two operations. */
  readonly pauseMs: number;
  readonly isVerbose: boolean;
}

export interface Test {
  /** Resolves when the test has passed and its processes have stopped. */
  run(run: Run, home: string): Promise<void>;
  /** What has happened so far. */
  tables(): readonly Table[];
}

/** Exits the process, with status 0 if the test has passed. The launcher kills the remaining nodes on exit. */
export async function runTest(name: string, settings: Settings, test: Test): Promise<never> {
  const home = mkdtempSync(join(tmpdir(), `nokv-${name}-`));
  const beganMs = performance.now();
  const seconds = (): string => ((performance.now() - beganMs) / 1000).toFixed(1);
  const run = new Run(settings.seed, (line) => {
    appendFileSync(join(home, 'test.log'), `${new Date().toISOString()} ${line}\n`);
    if (settings.isVerbose) console.error(`${seconds().padStart(6)} s  ${line}`);
  });
  process.on('uncaughtException', run.fail);
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) {
    process.on(signal, () => {
      run.fail(new Violation(`interrupted by ${signal}`));
    });
  }
  const failure = await Promise.race([run.failed, test.run(run, home)]).then(
    () => undefined,
    (error: unknown) => ({ error }),
  );
  for (const table of test.tables()) console.log(`${textOf(table)}\n`);
  if (failure === undefined) {
    rmSync(home, { recursive: true, force: true });
    console.log(`${name}: passed in ${seconds()} s with seed ${settings.seed}`);
    process.exit(0);
  }
  const { error } = failure;
  appendFileSync(join(home, 'test.log'), `${new Date().toISOString()} ${inspect(error)}\n`);
  console.log(`${name}: FAILED after ${seconds()} s with seed ${settings.seed}`);
  console.log(error instanceof Violation ? error.message : inspect(error));
  console.log(`The logs and workdirs are in ${home}`);
  process.exit(1);
}

function textOf(table: Table): string {
  const widthOf = (column: number): number =>
    Math.max(...table.map((row) => String(row[column]).length));
  const cellOf = (cell: string | number, column: number): string =>
    column === 0 ? String(cell).padEnd(widthOf(0)) : String(cell).padStart(widthOf(column));
  return table.map((row) => row.map(cellOf).join('  ')).join('\n');
}
