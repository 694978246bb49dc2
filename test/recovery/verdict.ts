/**
 * Summarizes the result of opening a workdir in one line: either what was recovered, or the code, file and offset of
 * the refusal. Each case of the recovery matrix expects one verdict, and any other is a deviation.
 */

import { NokvError } from '../../src/base/errors.js';
import type { OpenOptions } from '../../src/engine/options.js';
import type { MemFs } from '../../src/tools/sim/env/mem-fs.js';
import { CrashChecker } from '../crash/crash-check.js';
import type { History } from '../crash/history.js';
import { readContent } from '../crash/history.js';
import { abandon, openOn, WORKDIR } from '../crash/simulation.js';

/** A disk, the history of its writes, and the expected result of opening it. */
export interface Situation {
  readonly fs: MemFs;
  readonly options: OpenOptions;
  readonly history: History;
  readonly expected: Expected;
}

export type Expected =
  /** All writes are recovered. `orphans` is the exact number of removed files. */
  | { readonly opens: 'whole'; readonly orphans?: number }
  /** All operations up to `low` are recovered, and the report says that the log lost its end. */
  | { readonly opens: 'cut'; readonly low: number }
  /** The database is empty, because its creation had never completed. */
  | { readonly opens: 'new' }
  | {
      readonly refused: string;
      /** The file's path within the workdir, or undefined if the error names no file. */
      readonly file?: string;
      /** The highest acceptable offset. An error names the start of the corrupt record or block. */
      readonly offsetMax?: number;
    };

export interface Verdict {
  readonly text: string;
  /** Undefined if the result was as expected. */
  readonly deviation: string | undefined;
}

/** Opens the disk and reads everything. If that succeeds, it also reopens after a kill, writes, and closes. */
export async function verdictOf(situation: Situation): Promise<Verdict> {
  const { fs, options } = situation;
  const untouched = fs.clone();
  let opened;
  try {
    // Open the disk itself, because a copy would not carry its locks.
    opened = await openOn(fs, options);
    const content = readContent(opened.db);
    const report = opened.db.recovery;
    abandon(opened);
    const { issued } = situation.history;
    const found = situation.history.match(content, { low: 0, operations: issued });
    const text =
      typeof found === 'string'
        ? 'opened with wrong content'
        : `opened: ${report.isNew ? 'new' : `${found} of ${issued} operations`}` +
          (report.walTornBytes > 0 ? `, ${report.walTornBytes} bytes of the log cut` : '') +
          (report.walLostSegments > 0 ? `, ${report.walLostSegments} segments lost` : '') +
          (report.orphansRemoved > 0 ? `, ${report.orphansRemoved} orphans removed` : '');
    if (typeof found === 'string') return { text, deviation: found };
    const isReported = report.walTornBytes + report.walLostSegments > 0;
    const deviation =
      deviationOfOpen(situation, {
        found,
        isReported,
        isNew: report.isNew,
        orphans: report.orphansRemoved,
      }) ?? (await goOn({ ...situation, fs: untouched }, found, isReported || report.manifestTornBytes > 0));
    return { text, deviation };
  } catch (error) {
    if (opened !== undefined) abandon(opened);
    if (!(error instanceof NokvError)) throw error;
    return refusal(error, situation.expected, opened !== undefined);
  }
}

interface Found {
  readonly found: number;
  readonly isReported: boolean;
  readonly isNew: boolean;
  readonly orphans: number;
}

function deviationOfOpen({ expected, history }: Situation, is: Found): string | undefined {
  if ('refused' in expected) return `expected to be refused with ${expected.refused}`;
  switch (expected.opens) {
    case 'new':
      return is.isNew ? undefined : 'expected a new database';
    case 'whole': {
      if (is.isNew && history.issued > 0) return 'expected an old database';
      if (is.found < history.issued) return 'expected every operation';
      if (expected.orphans === undefined || expected.orphans === is.orphans) return undefined;
      return `expected ${expected.orphans} orphans to be removed`;
    }
    case 'cut': {
      if (is.found < expected.low) return `expected at least ${expected.low} operations`;
      if (is.found === history.issued) return 'expected the log to lose its end';
      return is.isReported ? undefined : 'the report says nothing of the loss';
    }
  }
}

/** Runs the checks of crash-check.ts: it opens twice, writes, and closes. */
async function goOn(
  { fs, options, history }: Situation,
  found: number,
  hasTornLog: boolean,
): Promise<string | undefined> {
  // The checker would report these unreferenced files as orphans.
  for (const name of ['MODE.json', 'README.txt']) {
    const path = `${WORKDIR}/${name}`;
    if (fs.stat(path) !== undefined) fs.remove(path);
  }
  const checker = new CrashChecker(history, options);
  checker.add(fs, { low: found, operations: found }, 'going on', hasTornLog);
  try {
    await checker.drain();
    return undefined;
  } catch (error) {
    return error instanceof Error ? error.message : String(error);
  }
}

function refusal(error: NokvError, expected: Expected, isAtRead: boolean): Verdict {
  const { file, path, offset } = error.details;
  const named = String(file ?? path ?? '').replace(`${WORKDIR}/`, '');
  const where = named === '' ? '' : `: ${named}${offset === undefined ? '' : ` at ${String(offset)}`}`;
  const text = `refused${isAtRead ? ' at the first read' : ''}: ${error.code}${where}`;
  return { text, deviation: deviationOfRefusal(error, expected, named, offset) };
}

function deviationOfRefusal(error: NokvError, expected: Expected, named: string, offset: unknown): string | undefined {
  if (!('refused' in expected)) return `expected to open; ${error.message}`;
  if (error.code !== expected.refused) return `expected ${expected.refused}; ${error.message}`;
  if (expected.file !== undefined && named !== expected.file) return `expected ${expected.file}`;
  if (expected.offsetMax === undefined) return undefined;
  const isNear = typeof offset === 'number' && offset <= expected.offsetMax;
  return isNear ? undefined : `expected an offset up to ${expected.offsetMax}`;
}
