/** Workdirs that older releases wrote become replicas and then databases again, without losing data. */

import { describe, expect, it } from 'vitest';
import { REPLICATED_SYSTEM_FAMILY, SYSTEM_FAMILY } from '../../../src/base/arguments/families.js';
import { runWhole } from '../../../src/base/time/sliced-work.js';
import type { OpenedStore } from '../../../src/cluster/raftstore/open-store.js';
import { type Db, openDb } from '../../../src/engine/db.js';
import { FAMILY_DEFAULT, FAMILY_LOCK, FAMILY_WRITE } from '../../../src/engine/key.js';
import { initWorkdir, rollBackWorkdir } from '../../../src/tools/migrate/migrate-workdir.js';
import { planMigration } from '../../../src/tools/migrate/plan.js';
import type { SimEnv } from '../../../src/tools/sim/env/sim-env.js';
import { diskOf } from '../../engine/golden/golden-disk.js';
import { contentOf, during, envOn, FAMILIES, lineOf, MEMBER, put, serve, WORKDIR } from './standalone-db.js';

const VERSIONS = [10, 15, 20, 999, 1000, 1999, 2000, 2499, 2500, 2999, 3000, 4000, 5000];
const NO_FACTS = { holder: undefined, obstacle: undefined, owner: undefined, findings: undefined };

/** Returns all live rows, and the results of reads at the application's versions. */
function everythingOf(db: Db): string[] {
  const history = FAMILIES.flatMap((columnFamily) =>
    VERSIONS.map((version) => {
      const value = db.get('managed', { columnFamily, version });
      return `${columnFamily} managed at ${version}: ${value && Buffer.from(value).toString()}`;
    }),
  );
  return [...contentOf(db), ...history];
}

/** Returns the internal rows of a hidden column family. */
const hiddenIn = (db: Db, columnFamily: typeof REPLICATED_SYSTEM_FAMILY): string[] =>
  [...db.scan({ columnFamily })]
    .map(({ key }) => Buffer.from(key).toString())
    .filter((key) => key.startsWith('import/') || key === 'redis/empty');

/** Returns the rows that the store serves to clients. */
async function servedBy(env: SimEnv, { store }: OpenedStore): Promise<string[]> {
  const lines: string[] = [];
  const range = { start: undefined, end: undefined, isReverse: false, isKeysOnly: false };
  const limits = { rowsMax: 1e6, bytesMax: 1e9, at: undefined };
  for (const [i, family] of [FAMILY_DEFAULT, FAMILY_LOCK, FAMILY_WRITE].entries()) {
    const call = { kind: 'scan', family, ...range, ...limits } as const;
    const request = { leftMs: 1000, regionId: 1, rangeVersion: 0, term: 0, requestId: undefined };
    const asked = store.handle({ ...request, call }, () => false);
    const { result } = await during(env, asked);
    if (result?.kind !== 'scan') throw new Error('no rows');
    for (const row of result.rows) lines.push(lineOf(FAMILIES[i] as string, row));
  }
  return lines;
}

describe.each([
  ['version-1', 0],
  ['version-2', 0],
  ['version-3', 5],
])('a workdir of %s', (name, hidden) => {
  it('becomes a replica and a database again, and nothing is missing', async () => {
    const disk = diskOf(name);
    // Start later than the machine that wrote the workdir. Its rows expire in 2100.
    await disk.clock.run(1);
    disk.clock.jumpWall(Date.UTC(2030, 0, 1) - disk.clock.nowMs());
    const again = (): SimEnv => envOn(2, disk.fs, disk.clock);
    const look = async (): Promise<{ all: string[]; system: string[]; notes: string[] }> => {
      const db = await openDb(again(), WORKDIR, { readOnly: true });
      const [system, notes] = [hiddenIn(db, SYSTEM_FAMILY), hiddenIn(db, REPLICATED_SYSTEM_FAMILY)];
      const found = { all: everythingOf(db), system, notes };
      await db.close();
      return found;
    };
    const before = await look();
    expect(before.all.length).toBeGreaterThan(50);
    expect(before).toMatchObject({ system: { length: hidden }, notes: [] });
    expect(runWhole(planMigration(again(), WORKDIR, NO_FACTS))).toMatchObject({ blockers: [] });

    await during(disk, initWorkdir(again, WORKDIR, MEMBER));
    expect(await look()).toEqual({ all: before.all, system: [], notes: before.system });

    const node = again();
    const opened = await serve(node);
    await put(node, opened, 'new', 'row');
    const live = before.all.filter((line) => line.includes('@'));
    const served = await servedBy(node, opened);
    expect(served.filter((line) => line !== 'default new=row@0')).toEqual(live);
    await during(node, opened.db.db.compact());
    await during(node, opened.close());

    await during(disk, rollBackWorkdir(again, WORKDIR));
    const db = await openDb(again(), WORKDIR);
    await db.del('new');
    await db.compact();
    await db.close();
    expect(await look()).toEqual(before);
  });
});
