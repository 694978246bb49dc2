/** Builds an application's workdir with every kind of row on a simulated disk, and the node that serves it later. */

import type { Prng } from '../../../src/base/prng.js';
import { openStore, type OpenedStore } from '../../../src/cluster/raftstore/open-store.js';
import type { Pd } from '../../../src/cluster/rpc/messages/pd.js';
import { silentTransport } from '../../../src/cluster/rpc/net/silent-transport.js';
import { type Db, openDb } from '../../../src/engine/db.js';
import type { FamilyName } from '../../../src/engine/options.js';
import type { StoredRow } from '../../../src/engine/read/row.js';
import type { ReplicaIds } from '../../../src/tools/migrate/init.js';
import { initWorkdir, rollBackWorkdir } from '../../../src/tools/migrate/migrate-workdir.js';
import type { MemFs } from '../../../src/tools/sim/env/mem-fs.js';
import { SimClock } from '../../../src/tools/sim/env/sim-clock.js';
import type { SimEnv } from '../../../src/tools/sim/env/sim-env.js';
import { putCall } from '../../cluster/raftstore/store-group.js';
import { requestFor } from '../../cluster/rpc/request-for.js';
import { createDbEnv, TINY } from '../../engine/db-fixture.js';

export const WORKDIR = '/db';
export const MEMBER = { clusterId: 'test', storeId: 3, regionId: 1, peerId: 101 };
export const ENGINE = { ...TINY, valueThreshold: 200 };
export const FAMILIES: readonly FamilyName[] = ['default', 'lock', 'write'];
export const KEYS = Array.from({ length: 50 }, (_, i) => `k${String(i).padStart(2, '0')}`);

export function envOn(seed: number, fs?: MemFs, clock = new SimClock()): SimEnv {
  return createDbEnv(seed, fs, { clock });
}

export const valueOf = (random: Prng): string => String(random.u32()).repeat(random.chance(1, 4) ? 40 : 1);

/**
 * Writes, deletes, range deletes, expiry, values in the value log, in all families, and versions of the application's
 * own.
 */
export async function fill(db: Db, random: Prng, count: number): Promise<void> {
  for (let i = 0; i < count; i++) {
    const key = KEYS[random.below(KEYS.length)] as string;
    const columnFamily = FAMILIES[random.below(3)] as FamilyName;
    if (random.chance(1, 6)) {
      await db.del(key, { columnFamily });
    } else if (random.chance(1, 10)) {
      await db.put(`m${key}`, valueOf(random), { columnFamily, version: 1000 + i });
    } else {
      const expiry = random.chance(1, 8) ? { ttlMs: 1000 + random.below(100_000) } : {};
      await db.put(key, valueOf(random), { columnFamily, ...expiry });
    }
    if (random.chance(1, 60)) await db.deleteRange('k1', 'k3', { columnFamily });
    if (random.chance(1, 60)) await db.flush();
  }
}

export function lineOf(family: string, { key, value, expiresAt }: StoredRow): string {
  const [name, text] = [key, value].map((bytes) => Buffer.from(bytes).toString('latin1'));
  return `${family} ${name}=${text}@${expiresAt}`;
}

/** `family key=value@expiry` of every live row. */
export function contentOf(db: Db): string[] {
  const lines: string[] = [];
  for (const columnFamily of FAMILIES) {
    const iterator = db.iterator({ columnFamily });
    for (let isRow = iterator.first(); isRow; isRow = iterator.next()) {
      const { key, value, expiresAt } = iterator;
      lines.push(lineOf(columnFamily, { key, value, expiresAt }));
    }
    iterator.close();
  }
  return lines;
}

export async function contentIn(env: SimEnv): Promise<string[]> {
  const db = await openDb(env, WORKDIR, { ...ENGINE, readOnly: true });
  try {
    return contentOf(db);
  } finally {
    await db.close();
  }
}

/** Lets time pass until it is done. */
export async function during<T>({ clock }: { clock: SimClock }, work: Promise<T>): Promise<T> {
  let isDone = false;
  const watched = work.finally(() => {
    isDone = true;
  });
  watched.catch(() => undefined);
  while (!isDone) {
    await clock.run(5);
    await clock.nextTurn();
  }
  return watched;
}

export function serve(env: SimEnv, pd?: Pd, tickMs = 10): Promise<OpenedStore> {
  return openStore(
    env,
    WORKDIR,
    {
      clusterId: 'test',
      storeId: 3,
      addresses: new Map([[3, 'here']]),
      members: [3],
      isFirstStart: false,
      times: { tickMs, electionTicks: 3, heartbeatTicks: 1 },
      engine: ENGINE,
      pd,
    },
    silentTransport(),
  );
}

/** A write has a name that no other one has. */
let lastNumber = 0;

export async function put(env: SimEnv, { store }: OpenedStore, key: string, value: string, ttlMs = 0): Promise<void> {
  const call = putCall(key, value, ttlMs);
  for (;;) {
    const command = {
      client: 5,
      number: ++lastNumber,
      sentMs: Number.MAX_SAFE_INTEGER,
      isRepeated: false,
    };
    const request = requestFor(call, { requestId: command });
    const answer = await during(
      env,
      store.handle(request, () => false),
    );
    if (answer.outcome === 'done') return;
    await env.clock.run(10);
  }
}

/** Returns the Env of the next process on the same machine. */
export const again = (env: SimEnv, fs: MemFs = env.fs): SimEnv => envOn(7, fs, env.clock);

/** Migrates as the command line does, with a new environment for each open. */
export function migrate(env: SimEnv, member: ReplicaIds = MEMBER): Promise<boolean> {
  const migrating = initWorkdir(() => again(env), WORKDIR, member, ENGINE);
  return during(env, migrating);
}

export function rollBack(env: SimEnv): Promise<boolean> {
  const rollingBack = rollBackWorkdir(() => again(env), WORKDIR);
  return during(env, rollingBack);
}
