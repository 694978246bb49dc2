/**
 * Versions that an application numbered itself stay readable when its database becomes a cluster, until an operator
 * agrees.
 */

import { describe, expect, it } from 'vitest';
import { Prng } from '../../../src/base/prng.js';
import { timestampOf } from '../../../src/base/time/timestamp.js';
import type { OpenedStore } from '../../../src/cluster/raftstore/open-store.js';
import type { Call, RpcResponse } from '../../../src/cluster/rpc/messages/calls.js';
import type { Pd, SafePoints, StoresReport } from '../../../src/cluster/rpc/messages/pd.js';
import { type Db, openDb } from '../../../src/engine/db.js';
import type { SimEnv } from '../../../src/tools/sim/env/sim-env.js';
import {
  again,
  during,
  ENGINE,
  envOn,
  FAMILIES,
  fill,
  KEYS,
  migrate,
  put,
  rollBack,
  serve,
  WORKDIR,
} from './standalone-db.js';

const WRITES = 400;
const MINUTE_MS = 60_000;
/** The store is idle for hours, and each of its ticks costs CPU time. */
const TICK_MS = 200;

/** Returns what an application reads at its own versions. */
function historyOf(db: Db): string[] {
  const found: string[] = [];
  for (const columnFamily of FAMILIES) {
    for (const key of KEYS) {
      for (let version = 1000; version < 1000 + WRITES; version += 7) {
        const value = db.get(`m${key}`, { columnFamily, version });
        found.push(`${columnFamily} ${key} ${version} ${value && Buffer.from(value).toString()}`);
      }
    }
  }
  return found;
}

async function historyIn(env: SimEnv): Promise<string[]> {
  const db = await openDb(env, WORKDIR, { ...ENGINE, readOnly: true });
  const found = historyOf(db);
  await db.close();
  return found;
}

/** Serves the workdir for half an hour, while every row is overwritten repeatedly and the files are compacted. */
async function serveLong(env: SimEnv, work?: (opened: OpenedStore) => Promise<void>, pd?: Pd): Promise<void> {
  const opened = await serve(env, pd, TICK_MS);
  for (let round = 0; round < 3; round++) {
    for (const key of KEYS) await put(env, opened, `m${key}`, `overwritten ${round}`);
    await env.clock.run(10 * MINUTE_MS);
    await work?.(opened);
    await during(env, opened.db.db.compact());
  }
  await during(env, opened.close());
}

/** Returns a PD that has just started, and does not know yet that a region keeps all history. */
function forgetfulPd(env: SimEnv): Pd {
  let last = 0;
  const give = async (count: number, above = 0): Promise<number> => {
    await env.clock.nextTurn();
    const first = Math.max(last + 1, above + 1, timestampOf(env.clock.nowMs()));
    last = first + count - 1;
    return first;
  };
  const report = async (): Promise<SafePoints> => {
    const safePoint = await give(1);
    return { safePoint, released: safePoint };
  };
  const stores = (): Promise<StoresReport> => Promise.resolve({ stores: [], operators: [] });
  return { timestamps: give, ids: give, report, stores, view: () => Promise.resolve('{}') };
}

/** Splits the region. From then on, PD decides which versions may be dropped. */
async function splitOnce(env: SimEnv, { store }: OpenedStore): Promise<void> {
  if ([...store.peers].length > 1) return;
  const ask = async (regionId: number, call: Call): Promise<RpcResponse> => {
    const request = { leftMs: 1000, regionId, rangeVersion: 0, term: 0, requestId: undefined };
    const answer = await during(
      env,
      store.handle({ ...request, call }, () => false),
    );
    expect(answer.failure?.message).toBeUndefined();
    return answer;
  };
  const { result } = await ask(2, { kind: 'join', clusterId: 'test' });
  const regions = result?.kind === 'status' ? result.status.regions : [];
  const peerId = regions.find((one) => one.regionId === 2)?.peerId ?? 0;
  const key = new TextEncoder().encode('z');
  await ask(1, { kind: 'split', key, regionId: 2, peers: [{ storeId: 3, peerId }] });
}

async function dropHistory(env: SimEnv, { store }: OpenedStore): Promise<void> {
  const request = { leftMs: 1000, regionId: 1, rangeVersion: 0, term: 0, requestId: undefined };
  const asked = store.handle({ ...request, call: { kind: 'drop-history' } }, () => false);
  expect((await during(env, asked)).outcome).toBe('done');
}

describe('the history of an application', () => {
  it('survives two migrations and rollbacks, and is dropped once that is allowed', async () => {
    const env = envOn(1);
    const db = await openDb(env, WORKDIR, ENGINE);
    await fill(db, new Prng(1), WRITES);
    const history = historyOf(db);
    expect(new Set(history.map((line) => line.split(' ')[3])).size).toBeGreaterThan(20);
    await db.compact();
    expect(historyOf(db)).toEqual(history);
    await db.close();
    for (let time = 0; time < 2; time++) {
      await migrate(env);
      await serveLong(again(env));
      expect(await historyIn(again(env))).toEqual(history);
      await rollBack(env);
      const back = await openDb(again(env), WORKDIR, ENGINE);
      await back.compact();
      expect(historyOf(back)).toEqual(history);
      await back.close();
    }
    await migrate(env);
    const node = again(env);
    await serveLong(node, (opened) => dropHistory(node, opened));
    const left = await historyIn(again(env));
    // Clients write to the default family here, so its overwritten versions are gone.
    const gone = left.filter((line) => line.startsWith('default') && !line.endsWith('undefined'));
    expect(gone).toEqual([]);
    const newest = (lines: readonly string[]): readonly string[] =>
      lines.filter((line) => /^(lock|write) k.. 1399 /.test(line));
    expect(newest(left)).toEqual(newest(history));
    // A standalone database would keep the versions that the cluster has overwritten.
    await serveLong(again(env));
    await rollBack(env);
    const back = await openDb(again(env), WORKDIR, ENGINE);
    expect(KEYS.map((key) => [...back.versions(`m${key}`)].length)).toEqual(KEYS.map(() => 1));
    await back.close();
  });

  it('survives a split while PD does not know yet that it must be kept', async () => {
    const env = envOn(1);
    const db = await openDb(env, WORKDIR, ENGINE);
    await fill(db, new Prng(1), WRITES);
    const history = historyOf(db);
    await db.close();
    await migrate(env);
    const node = again(env);
    await serveLong(node, (opened) => splitOnce(node, opened), forgetfulPd(node));
    expect(await historyIn(again(env))).toEqual(history);
  });
});
