/** The progress of an import counts the rows that are written, and not those that were only read. */

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { expect, it, onTestFinished, vi } from 'vitest';
import { Progress } from '../../../src/cli/io/progress.js';
import Import from '../../../src/commands/import.js';
import SstBuild from '../../../src/commands/sst/build.js';
import { importLines } from '../../../src/tools/import/import.js';
import { runInProcess } from '../../commands/support/in-process.js';
import { temporaryDirectory } from '../../env/temp-directory.js';

const jsonLines = (count: number): string =>
  Array.from({ length: count }, (_, i) => `{"key":"k${i}","value":"v"}\n`).join('');

function fileWith(name: string, text: string): string {
  const file = join(temporaryDirectory(), name);
  writeFileSync(file, text);
  return file;
}

it('reports only rows whose batches, and all earlier batches, are written', async () => {
  const finishers: (() => void)[] = [];
  const submitted = Promise.withResolvers<void>();
  const batch = (): Promise<void> =>
    new Promise((resolve) => {
      if (finishers.push(resolve) === 3) submitted.resolve();
    });
  let rows = 0;
  const importing = importLines({ batch }, Readable.from([Buffer.from(jsonLines(3))]), {
    source: 'rows',
    columnFamily: 'default',
    isRestart: true,
    isSkippingBad: false,
    batchBytes: 1,
    nowMs: () => 0,
    onProgress: (position) => (rows = position.rows),
  });
  await submitted.promise;
  const seen: number[] = [];
  for (const index of [1, 0, 2]) {
    finishers[index]?.();
    await new Promise(setImmediate);
    seen.push(rows);
  }
  await importing;
  expect(seen).toEqual([0, 2, 3]);
});

it.each(['\n', '\r'])('shows the written share of a CSV file that is read at once, with the ending %j', async (end) => {
  const lines = ['id,city', ...Array.from({ length: 40_000 }, (_, i) => `${100_000 + i},x`)];
  const file = fileWith('rows.csv', lines.join(end) + end);
  const { stderr } = await runInProcess(Import, [file, '--key-column', 'id', '--workdir', temporaryDirectory()]);
  const reports = [...stderr.matchAll(/(\d+)%, ([\d,]+) rows/g)];
  expect(reports.length, stderr).toBeGreaterThan(1);
  for (const [, percent, rows = ''] of reports) {
    expect(Math.abs(Number(percent) - Number(rows.replace(',', '')) / 400)).toBeLessThan(2);
  }
});

it('sst build --sort shows the writing of the tables after the sorting', async () => {
  const shown = new Set<string | undefined>();
  const update = vi.spyOn(Progress.prototype, 'update');
  onTestFinished(() => update.mockRestore());
  const argv = [fileWith('rows.jsonl', jsonLines(20_000)), '--sort', '--out', join(temporaryDirectory(), 'tables')];
  const { contexts } = update.mock;
  await runInProcess(SstBuild, argv);
  for (const progress of contexts as Progress[]) shown.add(progress.reached);
  expect([...shown]).toEqual([expect.stringMatching(/^Sorting/), expect.stringMatching(/^Writing tables: .* rows/)]);
});
