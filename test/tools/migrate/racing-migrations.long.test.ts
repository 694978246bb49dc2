/** Two migrations onto one empty PD, with real nodes in this process. */

import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { SILENT_LOG } from '../../../src/base/env.js';
import { createNodeEnv } from '../../../src/env/node-env.js';
import { open } from '../../../src/index.js';
import { startPdMember } from '../../../src/server/pd/member.js';
import { rollBackMigration } from '../../../src/tools/migrate/begin.js';
import { dryRun, runOnto, type RunOptions } from '../../../src/tools/migrate/run.js';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { LoopbackStores } from '../../server/loopback-stores.js';
import { freePorts } from '../../support/ports.js';

const at = (port: number): string => `127.0.0.1:${port}`;

it('only one migration gets PD, also if it ends before it serves, and the other can be rolled back', async () => {
  const base = temporaryDirectory();
  const [pdPort, spare, ...own] = (await freePorts(4)) as [number, number, number, number];
  const pdNodes = [at(pdPort)];
  const pd = await startPdMember(createNodeEnv({ log: SILENT_LOG }), {
    workdir: join(base, 'pd'),
    clusterId: 'c',
    member: 1,
    listen: { host: '127.0.0.1', port: pdPort },
    addresses: new Map([[1, at(pdPort)]]),
    isFirstStart: true,
  });
  onTestFinished(() => pd.close());
  const stores = new LoopbackStores(base);
  onTestFinished(() => stores.close());
  await stores.add(2, spare, { clusterId: '', isFirstStart: false, isJoining: true, pd: pdNodes });
  const workdirOf = (i: number): string => join(base, `db-${i}`);
  for (const i of [0, 1, 2]) {
    await using db = await open(workdirOf(i));
    await db.put('name', `db-${i}`);
  }
  const optionsOf = (i: number, endsAt = ''): RunOptions => ({
    workdir: workdirOf(i),
    recovers: false,
    allowEverybody: true,
    secret: undefined,
    'secret-file': undefined,
    'tls-ca': undefined,
    'tls-cert': undefined,
    'tls-key': undefined,
    waitMs: 60_000,
    pdNodes,
    signal: new AbortController().signal,
    onStep: (step) => {
      if (step === endsAt) throw new Error('interrupted');
    },
  });
  const migrate = (i: number, endsAt?: string): ReturnType<typeof runOnto> =>
    runOnto(optionsOf(i, endsAt), at(own[i % 2]!), [at(spare)]);

  // A migration that is interrupted while it converts its workdir leaves PD to the others.
  const interrupt = new AbortController();
  const onStep = (): void => interrupt.abort(new Error('Ctrl-C'));
  const early = { ...optionsOf(2), signal: interrupt.signal, onStep };
  await expect(runOnto(early, at(own[0]), [at(spare)])).rejects.toThrow('Ctrl-C');
  await rollBackMigration(workdirOf(2), () => undefined);

  const ends = await Promise.all([0, 1].map((i) => migrate(i, 'serve it').catch(String)));
  expect(ends.filter((end) => end === 'Error: interrupted')).toHaveLength(1);
  const winner = ends.indexOf('Error: interrupted');
  const loser = 1 - winner;
  const refusal = 'already serves a cluster with data';
  expect(ends[loser]).toContain(refusal);
  for (const i of [loser, 2]) {
    await expect(migrate(i)).rejects.toThrow(refusal);
    await expect(dryRun(optionsOf(i), at(own[0]), [at(spare)], 0, '')).rejects.toThrow(refusal);
  }

  // The first run continues the interrupted migration, and the second repeats a finished one.
  for (let run = 0; run < 2; run++) {
    const { node, migrated } = await migrate(winner);
    await node.stop();
    expect(migrated.missing).toEqual([]);
  }
  await rollBackMigration(workdirOf(loser), () => undefined);
  for (const i of [loser, 2]) {
    await using db = await open(workdirOf(i));
    expect(new TextDecoder().decode(db.get('name'))).toBe(`db-${i}`);
  }
});
