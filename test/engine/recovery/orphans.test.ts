/**
 * An open deletes only the files that a crash has provably left over, and sets aside the other tables and value-log
 * segments.
 */

import { expect, it } from 'vitest';
import { openDb } from '../../../src/engine/db.js';
import { TableWriter } from '../../../src/engine/external/table-writer.js';
import { checkWorkdir } from '../../../src/engine/inspect/check-workdir.js';
import type { MemFs } from '../../../src/tools/sim/env/mem-fs.js';
import { replaceFile } from '../../support/files.js';
import { createDbEnv, openSim, TINY, WORKDIR } from '../db-fixture.js';

const MANIFEST = `${WORKDIR}/MANIFEST-000001`;
const OPTIONS = { ...TINY, valueThreshold: 400, autoCompaction: false };

const named = (fs: MemFs, end: string): string[] =>
  fs.paths().filter((path) => path.startsWith(WORKDIR) && path.endsWith(end));

/** Opens and closes the database, and returns the files that it reports as set aside. */
async function recover(fs: MemFs): Promise<unknown[]> {
  const env = createDbEnv(2, fs);
  await (await openDb(env, WORKDIR, OPTIONS)).close();
  const reported = env.log.lines
    .filter(({ event }) => event.startsWith('set aside'))
    .map(({ fields }) => fields['file']);
  expect(named(fs, '.set-aside')).toEqual(expect.arrayContaining(reported));
  return reported;
}

it('sets aside an ingested table whose edit the manifest has lost', async () => {
  const { db, env } = await openSim(OPTIONS);
  const before = env.fs.readFile(MANIFEST);
  const writer = new TableWriter(env, '/in', {});
  writer.put('only', 'copy');
  await db.ingest(
    (await writer.finish()).map(({ file }) => file),
    { move: true },
  );
  const fs = env.fs.killClone();
  await db.close();
  const [table = ''] = named(fs, '.sst');
  const content = fs.readFile(table);
  replaceFile(fs, MANIFEST, before);
  expect(await recover(fs)).toEqual([`${table}.set-aside`]);
  expect(await recover(fs)).toEqual([]);
  expect(fs.readFile(`${table}.set-aside`)).toEqual(content);
  const { findings } = await checkWorkdir(createDbEnv(3, fs), WORKDIR);
  expect(findings.map(({ what }) => what)).toEqual([expect.stringContaining('set aside')]);
});

it('sets aside the files that appear after a clean close, and overwrites none of them', async () => {
  const { db, env } = await openSim(OPTIONS);
  await db.put('key', 'v'.repeat(600));
  await db.close();
  const paths = [`${WORKDIR}/00900.sst`, `${WORKDIR}/vlog/bucket-000/00901.vlog`];
  for (const suffix of ['.set-aside', '.2.set-aside']) {
    for (const path of paths) replaceFile(env.fs, path, Uint8Array.of(1, 2, 3));
    expect((await recover(env.fs)).sort()).toEqual(paths.map((path) => path + suffix));
  }
});

it('deletes the outputs of an interrupted compaction, and the inputs of a finished one', async () => {
  const { db, env } = await openSim(OPTIONS);
  for (const value of ['old', 'new']) {
    await db.put('key', value);
    await db.flush();
  }
  const before = env.fs.killClone();
  await db.compact();
  const after = env.fs.killClone();
  await db.close();
  const [inputs, outputs] = [
    named(before, '.sst'),
    named(after, '.sst').filter((path) => before.stat(path) === undefined),
  ];
  expect(outputs).toHaveLength(1);
  for (const path of inputs) replaceFile(after, path, before.readFile(path));
  for (const path of outputs) replaceFile(before, path, after.readFile(path));
  replaceFile(before, `${WORKDIR}/00900.sst`, before.readFile(inputs[0] ?? '').subarray(0, 20));
  expect([await recover(before), await recover(after)]).toEqual([[], []]);
  expect([named(before, '.sst'), named(after, '.sst')]).toEqual([inputs, outputs]);
});
