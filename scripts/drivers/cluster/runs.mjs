/** Clients of a three-store cluster under faults, whose history must be linearizable, and the time that a failover takes. */
import { setTimeout as pause } from 'node:timers/promises';
import { Prng } from '../../../src/base/prng.ts';
import { connect } from '../../../src/client/index.ts';
import { History } from '../../../src/sim/check/history.ts';
import { withCluster } from '../../lib/cluster.ts';

const HOT_KEYS = 5;
const COLD_KEYS = 2000;
const CLIENTS = 12;

/** Runs for `seconds`, and then until each kind of fault has struck. */
export async function runChaos(seconds, seed) {
  const history = new History();
  const counts = { done: 0, unknown: 0, dropped: 0, kills: 0, freezes: 0, cuts: 0 };
  try {
    await withCluster({ pdMembers: 0, proxied: 'stores' }, async (cluster) => {
      const clients = await Promise.all(
        Array.from({ length: CLIENTS }, () => connect(cluster.addresses, { timeoutMs: 5000 })),
      );
      const endMs = performance.now() + seconds * 1000;
      const hasStruck = () => Math.min(counts.kills, counts.freezes, counts.cuts) > 0;
      const isDone = () =>
        (performance.now() > endMs && hasStruck()) || cluster.problem !== undefined;
      let isOver = false;
      const faults = runFaults(cluster, new Prng(seed), counts, isDone);
      const work = clients.map((db, i) =>
        runClient(db, `c${i}`, new Prng(seed * 100 + i), history, counts, () => isOver),
      );
      await Promise.all([...work, faults.finally(() => (isOver = true))]);
    });
    const undecided = history.check();
    const isQuiet = counts.done < 20 * Math.max(1, seconds);
    return {
      seed,
      seconds,
      ...counts,
      undecided,
      ...(isQuiet && { problem: 'too little happened' }),
    };
  } catch (error) {
    return { seed, seconds, ...counts, problem: error.message };
  }
}

async function runClient(db, name, random, history, counts, isOver) {
  const decoder = new TextDecoder();
  const textOf = (bytes) => (bytes === undefined ? undefined : decoder.decode(bytes));
  for (let n = 0; !isOver(); n++) {
    const isHot = random.chance(1, 2);
    const key = isHot ? `hot${random.below(HOT_KEYS)}` : `cold${random.below(COLD_KEYS)}`;
    const value = `${name}.${n}`;
    const choice = random.below(10);
    if (choice < 4) {
      const open = history.begin(name, key, { kind: 'get', found: undefined });
      await settle(open, counts, async () => ({ kind: 'get', found: textOf(await db.get(key)) }));
    } else if (choice < 7) {
      const open = history.begin(name, key, { kind: 'set', value });
      await settle(open, counts, async () => (await db.put(key, value), { kind: 'set', value }));
    } else if (choice === 7) {
      const open = history.begin(name, key, { kind: 'set', value: undefined });
      await settle(
        open,
        counts,
        async () => (await db.del(key), { kind: 'set', value: undefined }),
      );
    } else {
      const swap = { kind: 'swap', expected: undefined, value, isDone: undefined };
      const open = history.begin(name, key, swap);
      await settle(open, counts, async () => {
        try {
          await db.put(key, value, { ifAbsent: true });
          return { ...swap, isDone: true };
        } catch (error) {
          if (error.code === 'NOKV_CONFLICT') return { ...swap, isDone: false };
          throw error;
        }
      });
    }
  }
  await db.close();
}

async function settle(open, counts, call) {
  try {
    open.done(await call());
    counts.done++;
  } catch (error) {
    if (error.outcome === 'none') {
      open.dropped();
      counts.dropped++;
    } else counts.unknown++;
  }
}

/** A fault strikes one store, so that a majority remains. Now and then all stores are killed at once. */
async function runFaults(cluster, random, counts, isDone) {
  await pause(1000);
  while (!isDone()) {
    const store = cluster.stores[random.below(3)];
    const kind = random.below(7);
    if (kind < 3) {
      counts.kills++;
      await cluster.end(store, 'SIGKILL');
      await pause(random.below(2000));
      cluster.run(store);
    } else if (kind < 5) {
      counts.freezes++;
      store.process?.kill('SIGSTOP');
      await pause(500 + random.below(3000));
      store.process?.kill('SIGCONT');
    } else if (kind === 5) {
      counts.cuts++;
      cluster.partition(store);
      await pause(500 + random.below(4000));
      cluster.heal();
    } else {
      counts.kills += 3;
      await cluster.stop('SIGKILL');
      for (const one of cluster.stores) cluster.run(one);
    }
    await pause(500 + random.below(2500));
  }
}

/** Kills the leader `count` times, and measures the time from each kill to the next acknowledged write. */
export async function runFailovers(count, seed) {
  const times = [];
  try {
    await withCluster({ pdMembers: 0 }, async (cluster) => {
      const db = await connect(cluster.addresses, { timeoutMs: 30_000 });
      try {
        await db.put('n', '0');
        for (let n = 1; n <= count && cluster.problem === undefined; n++) {
          times.push(await failOver(cluster, db, String(n)));
        }
      } finally {
        await db.close();
      }
    });
    times.sort((a, b) => a - b);
    const at = (share) => Math.round(times[Math.min(count - 1, Math.floor(share * count))]);
    return { seed, failovers: count, p50_ms: at(0.5), p90_ms: at(0.9), p99_ms: at(0.99) };
  } catch (error) {
    return { seed, failovers: times.length, problem: error.message };
  }
}

async function failOver(cluster, db, value) {
  const leader = await cluster.busiest(cluster.stores);
  const killedMs = performance.now();
  await cluster.end(leader, 'SIGKILL');
  await db.put('n', value);
  const elapsedMs = performance.now() - killedMs;
  cluster.run(leader);
  const found = new TextDecoder().decode(await db.get('n'));
  if (found !== value) throw new Error(`wrote ${value}, found ${found}`);
  await untilCaughtUp(cluster);
  return elapsedMs;
}

async function untilCaughtUp(cluster) {
  await cluster.untilReady();
  while (cluster.problem === undefined) {
    const statuses = [...(await cluster.statuses()).values()];
    const applied = statuses.map((status) => status?.regions[0]?.applied ?? -1);
    if (Math.min(...applied) > 0 && Math.max(...applied) - Math.min(...applied) <= 1) return;
    await pause(50);
  }
}
