/**
 * The fault loop of all tests. It injects one fault at a time, and requires the cluster and the load to recover after
 * each.
 */

import type { Load } from './load.js';
import { check } from './run.js';
import type { Testbed } from './testbed.js';

/** A run is void when a kind of fault has not struck in this many attempts. */
const ATTEMPTS_MAX = 10;

/** A fault ends by itself, and returns true if it really struck. */
export type Fault = () => Promise<boolean>;

export interface Schedule {
  /** The least duration. Default 0. */
  readonly seconds?: number;
  /** The least time from the start of one fault to the start of the next. Default 0. */
  readonly everyMs?: number;
  /** The faults continue after `seconds` until this function returns true. */
  readonly isDone?: (() => boolean) | undefined;
}

/** Injects the faults in shuffled rounds. When the time is over, it continues with those that have not struck yet. */
export async function injectFaults(
  bed: Testbed,
  load: Load,
  faults: Readonly<Record<string, Fault>>,
  { seconds = 0, everyMs = 0, isDone = () => true }: Schedule,
): Promise<void> {
  const { run } = bed;
  const names = Object.keys(faults);
  const table = run.table<{ attempts: number; struck: number }>('faults');
  for (const name of names) table[name] = { attempts: 0, struck: 0 };
  await load.untilProgress();
  const endMs = performance.now() + seconds * 1000;
  const isDue = (name: string): boolean => performance.now() < endMs || !isDone() || table[name]!.struck === 0;
  while (names.some(isDue)) {
    for (const name of run.random.shuffled(names)) {
      if (!isDue(name)) continue;
      const counts = table[name]!;
      const mayStrike = counts.struck > 0 || counts.attempts < ATTEMPTS_MAX;
      check(mayStrike, () => `void: the fault "${name}" never struck`);
      run.note(name);
      const nextMs = Math.min(performance.now() + everyMs, endMs);
      counts.attempts++;
      if (await faults[name]!()) counts.struck++;
      await bed.untilReady();
      await load.untilProgress();
      await run.pause(nextMs - performance.now());
    }
  }
  // A run without faults spends its time here.
  await run.pause(endMs - performance.now());
  await run.until('enough has happened', isDone);
}

export interface KillSettings {
  readonly seconds: number;
  /** The seconds between two kills. */
  readonly killEvery: number;
}

/**
 * Repeatedly kills the store that leads most regions, and restarts it at once. With a `killEvery` of 0 it only waits.
 */
export function killLeaders(
  bed: Testbed,
  load: Load,
  { seconds, killEvery }: KillSettings,
  isDone?: () => boolean,
): Promise<void> {
  const faults = { 'leader killed': () => bed.killLeader(bed.cluster.stores, 0) };
  const schedule = { seconds, everyMs: 1000 * killEvery, isDone };
  return injectFaults(bed, load, killEvery === 0 ? {} : faults, schedule);
}
