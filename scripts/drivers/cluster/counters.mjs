/**
 * The counters of the simulator's scenario `atomic` on real nodes, whose leaders are killed with SIGKILL. The clients increment them with
 * `add`, in batches and transactions across two regions, in transactions that read them, and with `ifVersion`.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { Prng } from '../../../src/base/prng.ts';
import { connect } from '../../../src/client/index.ts';
import { burst, Counters } from '../../../src/sim/scenarios/atomic/counters.ts';
import { withCluster } from '../../lib/cluster.ts';

const CLIENTS = 8;
const WORKERS_PER_CLIENT = 2;
const BURST_PER_CLIENT = 12;
/** No failover takes this long, so every call learns its outcome, and each counter has exactly one correct value. */
const TIMEOUT_MS = 120_000;
/** The run continues until the leader of each region has been killed. */
const KILLS_MIN = 2;

export async function runCounters(seconds, seed, killEverySeconds) {
  // `failed` counts the calls without an effect, such as a put whose `ifVersion` was outdated.
  const counts = { operations: 0, increments: 0, failed: 0, unknown: 0 };
  const state = { kills: 0, isOver: false };
  const report = () => {
    const { increments, failed, unknown } = counts;
    return { seed, seconds, kills: state.kills, increments, failed, unknown };
  };
  try {
    await withCluster({ splitKeys: ['m'], pdMembers: 1 }, async (cluster) => {
      const clients = await Promise.all(
        Array.from({ length: CLIENTS }, () =>
          connect(cluster.addresses, { timeoutMs: TIMEOUT_MS }),
        ),
      );
      const counters = new Counters(new Prng(seed), counts);
      const endMs = performance.now() + seconds * 1000;
      const isDone = () =>
        state.isOver ||
        cluster.problem !== undefined ||
        (performance.now() > endMs && state.kills >= KILLS_MIN);
      const work = async (db) => {
        for (let i = 1; !isDone(); i++) await (i % 20 ? counters.step(db) : counters.check(db));
      };
      const workers = clients.flatMap((db) => Array.from({ length: WORKERS_PER_CLIENT }, () => db));
      const killing = killLeaders(cluster, killEverySeconds, state, isDone);
      try {
        await Promise.all([killing, burst(clients, BURST_PER_CLIENT), ...workers.map(work)]);
        await counters.check(clients[0]);
      } finally {
        state.isOver = true;
        await Promise.allSettled([killing, ...clients.map((db) => db.close())]);
      }
    });
  } catch (error) {
    return { ...report(), problem: error.message };
  }
  if (counts.unknown > 0) return { ...report(), problem: 'the outcome of a call stayed unknown' };
  return counts.increments < 20 * state.kills
    ? { ...report(), problem: 'too little happened' }
    : report();
}

/** Kills the leaders of the regions in turn, and restarts each store at once. */
async function killLeaders(cluster, everySeconds, state, isDone) {
  for (await pause(everySeconds * 1000); !isDone(); await pause(everySeconds * 1000)) {
    const statuses = await cluster.statuses(cluster.stores);
    const regionId = 1 + (state.kills % 2);
    const leads = (region) => region.regionId === regionId && region.role === 'leader';
    const leader = cluster.stores.find(({ name }) => statuses.get(name)?.regions.some(leads));
    if (leader === undefined) continue;
    await cluster.end(leader, 'SIGKILL');
    cluster.run(leader);
    await cluster.untilReady();
    state.kills++;
  }
}
