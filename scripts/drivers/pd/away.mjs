/** Kills PD and keeps it down, while clients keep using the cluster. */
import { Prng } from '../../../src/base/prng.ts';
import { connect } from '../../../src/client/index.ts';
import { withCluster } from '../../lib/cluster.ts';

const REGIONS = 8;
const WRITERS = 8;
const MOVERS = 4;
const ACCOUNTS = 100;
const EACH = 100;
/** The longest time that the clients run before the outage, and after it. */
const AROUND_SECONDS_MAX = 20;
const RECOVERY_MS_MAX = 60_000;
/** The pause between two calls of a client. This run tests availability, not speed. */
const PAUSE_MS = 10;
const pause = (ms) => new Promise((done) => setTimeout(done, ms));

/** The clients run before, during and after an outage of `seconds`. */
export function runAway(seconds, seed) {
  return withCluster({ regions: REGIONS, pdMembers: 3 }, (cluster) =>
    runPhases(cluster, seconds, seed),
  );
}

async function runPhases(cluster, seconds, seed) {
  const aroundMs = Math.min(seconds, AROUND_SECONDS_MAX) * 1000;
  const state = { phase: 'before', isOver: false, problem: '', phases: {} };
  const db = await connect(cluster.addresses);
  try {
    await db.transaction((txn) => {
      for (let i = 0; i < ACCOUNTS; i++) txn.put(accountOf(i), String(EACH));
    });
    const random = new Prng(seed);
    const clients = [
      ...Array.from({ length: WRITERS }, (_, i) => writeOn(db, state, i)),
      ...Array.from({ length: MOVERS }, () => moveOn(db, state, random)),
    ];
    await pause(aroundMs);
    state.phase = 'away';
    await Promise.all(cluster.pds.map((pd) => cluster.end(pd, 'SIGKILL')));
    await pause(seconds * 1000);
    for (const pd of cluster.pds) cluster.run(pd);
    await cluster.untilReady();
    state.phase = 'after';
    await pause(aroundMs);
    // The stores have to find the new PD leader first, which can take longer than a short phase.
    const endMs = performance.now() + RECOVERY_MS_MAX;
    while (state.phases.after?.moved === undefined && performance.now() < endMs) await pause(100);
    state.isOver = true;
    await Promise.all(clients);
    const sum = await moneyOf(db);
    if (sum !== ACCOUNTS * EACH) state.problem = `${sum} in place of ${ACCOUNTS * EACH}`;
    if (state.phases.after?.moved === undefined) state.problem = 'no money moved afterwards';
    return { seed, seconds_away: seconds, ...state.phases, problem: state.problem };
  } finally {
    state.isOver = true;
    await db.close();
  }
}

/** Account keys begin with every letter, so they spread over all regions. */
const accountOf = (i) => `${String.fromCharCode(97 + (i % 26))}/account/${i}`;

function count(state, what, startMs) {
  state.phases[state.phase] ??= {};
  const counts = state.phases[state.phase];
  counts[what] = (counts[what] ?? 0) + 1;
  if (startMs === undefined) return;
  const longest = `${what}_max_ms`;
  counts[longest] = Math.max(counts[longest] ?? 0, Math.round(performance.now() - startMs));
}

/** Increments its own row, and reads back what it wrote. No call may fail. */
async function writeOn(db, state, id) {
  const key = `${String.fromCharCode(97 + id * 3)}/count/${id}`;
  for (let n = 1; !state.isOver; n++) {
    const startMs = performance.now();
    try {
      await db.put(key, String(n));
      const found = Number(new TextDecoder().decode(await db.get(key)));
      if (found !== n) state.problem = `${key} is ${found}, not ${n}`;
      count(state, 'written', startMs);
    } catch (error) {
      state.problem = `a row of one region: ${error.message}`;
    }
    await pause(PAUSE_MS);
  }
}

/** Transfers money between regions, and periodically checks the total. Calls may fail while PD is down. */
async function moveOn(db, state, random) {
  while (!state.isOver) {
    const startMs = performance.now();
    const [from, to] = [accountOf(random.below(ACCOUNTS)), accountOf(random.below(ACCOUNTS))];
    try {
      if (random.below(10) === 0) {
        const sum = await moneyOf(db);
        if (sum !== ACCOUNTS * EACH) state.problem = `seen ${sum}`;
        count(state, 'sums');
      } else {
        await db.transaction(async (txn) => {
          const has = Number(new TextDecoder().decode(await txn.get(from)));
          const other = Number(new TextDecoder().decode(await txn.get(to)));
          if (has === 0 || from === to) return;
          txn.put(from, String(has - 1));
          txn.put(to, String(other + 1));
        });
        count(state, 'moved', startMs);
      }
    } catch (error) {
      count(state, error.code ?? error.message);
    }
    await pause(PAUSE_MS);
  }
}

async function moneyOf(db) {
  let sum = 0;
  await db.view(async (txn) => {
    for (let i = 0; i < 26; i++) {
      const rows = txn.scan({ prefix: `${String.fromCharCode(97 + i)}/account/` });
      for await (const { value } of rows) sum += Number(new TextDecoder().decode(value));
    }
  });
  return sum;
}
