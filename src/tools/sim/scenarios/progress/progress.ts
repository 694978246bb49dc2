/**
 * The scenario `progress`. On a cluster without faults, many clients repeat one kind of call, the load, while another
 * client makes calls of other kinds, the probes. Every call must succeed with its default timeout and retries, and so
 * must every call of the load.
 */

import type { Prng } from '../../../../base/prng.js';
import { pick } from '../../pick.js';
import { drawPlan, type Plan } from '../../plan.js';
import type { Scenario, SimRun } from '../../run.js';
import { Violation, violationOf } from '../../violation.js';
import { startCluster } from '../backup/restores.js';
import { type Caller, type CallKind, CALLS } from './calls.js';
import { DRILLS } from './drills.js';
import { type Layout, pairsOf } from './pairs.js';
import { CUTS, DRILL_ROUND_TRIP_MS, ROWS, Side } from './side.js';

const SCRIPT_MS = 600_000;
/**
 * This limit catches the calls that have no timeout, or that repeat their requests after one, such as `lock` and an
 * ingest.
 */
const CALL_MS_MAX = 30_000;
/**
 * A probe must not wait for a load on separate rows. It may take this multiple of its time without the load, plus the
 * slack.
 */
const SEPARATE_FACTOR = 2;
const SEPARATE_SLACK_MS = 200;
/**
 * Clients that use the same rows take turns. With many more, their queue alone would outlast the timeout at the longest
 * round trip.
 */
const HOT_CLIENTS = 6;
/**
 * These loads have fewer clients than rows. The first two take turns in every layout, and an ingest costs the stores
 * much CPU time.
 */
const CLIENTS: Partial<Record<CallKind, number>> = { 'queue consumer': 12, FLUSHDB: 12, ingest: 3 };
/** The clients start within about the time of one commit, so that their locks leave no common gap. */
const START_ROUND_TRIPS = 5;
/** The load goes on until it has made this many calls. */
const LOAD_CALLS_MIN = 120;

interface Trial {
  readonly kind: CallKind;
  readonly caller: Caller;
  /** Describes the call in a violation. */
  readonly what: string;
  limitMs: number;
}

export const PROGRESS: Scenario = {
  mustCount: ['operations'],
  drawPlan: drawProgressPlan,
  async run(run) {
    const machine = run.newMachine('script');
    await startCluster(run, machine);
    await run.call(machine, SCRIPT_MS, () => script(run));
  },
};

function drawProgressPlan(random: Prng): Plan {
  return {
    ...drawPlan(random, [], 0),
    // Calls wait at the leader, so most seeds save the CPU time of the followers.
    ...{ stores: pick(random, 1, 1, 1, 3), pdMembers: 1, cuts: CUTS },
    ...{ wallOffsetMsMax: 0, driftPpmMax: 0, syncUs: pick(random, 200, 1000) },
    link: { delayUs: 200, jitterUs: 100, bytesPerUs: 100, lossPerMille: 0, isSteady: true },
  };
}

async function script(run: SimRun): Promise<void> {
  const { world } = run;
  const random = world.random('progress');
  const { load, layout, probes, roundTripMs: loadMs } = pairsOf(world.seed);
  const isSeparate = layout === 'separate rows';
  const probeMs = pick(random, loadMs, Math.min(50, 2 * loadMs), Math.ceil(loadMs / 5));
  const beside = `beside a load of ${load} (${layout}; round trips of ${probeMs} and ${loadMs} ms)`;
  const probing = new Side(run, 'probe', 'a', probeMs);
  const loading = new Side(run, 'load', isSeparate ? 'b' : 'a', loadMs);
  const client = await probing.connect();
  const flushed = isSeparate ? 1 : 0;
  await CALLS.batch({ ...client, ...probing.rows(2, flushed) });
  const trials = probes.flatMap((kind) =>
    ([1, 2] as const).map((regions): Trial => ({
      kind,
      caller: { ...client, ...probing.rows(regions, flushed) },
      what: `${kind} in ${regions === 1 ? 'one region' : 'two regions'}`,
      limitMs: CALL_MS_MAX,
    })),
  );
  for (const trial of trials) {
    // SCAN lists every key of the database, so no rows are separate from it.
    if (!isSeparate || [load, trial.kind].includes('script with SCAN')) continue;
    const aloneMs = await mustSucceed(run, { ...trial, what: `${trial.what} without a load` });
    trial.limitMs = SEPARATE_FACTOR * aloneMs + SEPARATE_SLACK_MS;
  }
  const callers = await loadCallers(loading, load, layout, random);
  const stop = await startLoad(run, callers, load, loadMs, `one call ${beside}`);
  for (const trial of trials) await mustSucceed(run, { ...trial, what: `${trial.what} ${beside}` });
  await stop();
  await DRILLS[world.seed % DRILLS.length]?.(new Side(run, 'drill', 'a', DRILL_ROUND_TRIP_MS), random);
}

function loadCallers(side: Side, load: CallKind, layout: Layout, random: Prng): Promise<Caller[]> {
  const isSeparate = layout === 'separate rows';
  const isHot = layout === 'hot rows' || (isSeparate && random.chance(1, 2));
  const regions = layout === 'one region' ? 1 : layout === 'two regions' ? 2 : pick(random, 1, 2, 2);
  const length = Math.min(CLIENTS[load] ?? ROWS, isHot ? HOT_CLIENTS : ROWS);
  return Promise.all(
    Array.from({ length }, async (_, i) => ({
      ...(await side.connect()),
      ...side.rows(regions, isSeparate ? 2 : 0, isHot ? undefined : i),
    })),
  );
}

/**
 * Resolves once the load is steady, to a function that ends it. The pauses between calls keep the clients out of step.
 */
async function startLoad(
  run: SimRun,
  callers: readonly Caller[],
  load: CallKind,
  roundTripMs: number,
  what: string,
): Promise<() => Promise<unknown>> {
  const random = run.world.random('load');
  const state = { calls: 0, isOver: false };
  const call = async (caller: Caller, roundTrips = 1): Promise<void> => {
    await caller.env.clock.sleep(random.below(roundTrips * roundTripMs));
    await mustSucceed(run, { kind: load, caller, what, limitMs: CALL_MS_MAX });
    state.calls++;
  };
  const firstCalls = callers.map((caller) => call(caller, START_ROUND_TRIPS));
  const loops = callers.map(async (caller, i) => {
    await firstCalls[i];
    while (!state.isOver || state.calls < LOAD_CALLS_MIN) await call(caller);
  });
  const done = Promise.all(loops).catch((error: unknown) => run.cluster.fail(violationOf(error, 'progress', what)));
  await Promise.all(firstCalls);
  return () => {
    state.isOver = true;
    return done;
  };
}

/** Makes one call, and returns its duration in milliseconds. @throws Violation */
async function mustSucceed(
  { cluster, counts, world }: SimRun,
  { kind, caller, what, limitMs }: Trial,
): Promise<number> {
  const startUs = world.nowUs;
  const tookMs = (): number => Math.round((world.nowUs - startUs) / 1000);
  const timer = caller.env.clock.setTimer(limitMs, () =>
    cluster.fail(new Violation('progress', `${what} takes more than ${limitMs} ms`)),
  );
  try {
    await CALLS[kind](caller);
    counts.operations++;
    return tookMs();
  } catch (error) {
    throw new Violation('progress', `${what} fails after ${tookMs()} ms: ${String(error)}`);
  } finally {
    timer.cancel();
  }
}
