/** Talks to the forked processes of a benchmark, each of which responds to every command with one message. */

import { once } from 'node:events';

/** Sends a process a command, if one is given, and resolves to its next message. */
export async function ask(child, command) {
  const ending = new AbortController();
  const died = once(child, 'exit', ending).then(() =>
    Promise.reject(new Error('A process of the benchmark has ended')),
  );
  died.catch(() => undefined);
  if (command !== undefined) child.send(command);
  const [result] = await Promise.race([once(child, 'message'), died]).finally(() => ending.abort());
  return result;
}

/**
 * Lets the named processes take turns at the rounds of a workload, in an order that alternates. Returns the times of
 * each, without those of the first `warmRounds`. @throws Error if their sums over the rows differ
 */
export async function takeTurns(processes, workload, warmRounds, rounds) {
  const times = new Map(Array.from(processes, ([name]) => [name, []]));
  for (let round = 0; round < warmRounds + rounds; round++) {
    const sums = new Set();
    for (const [name, child] of round % 2 === 0 ? processes : [...processes].reverse()) {
      const { sum, us } = await ask(child, { workload, round });
      if (round >= warmRounds) times.get(name).push(us);
      sums.add(sum);
    }
    if (sums.size > 1) throw new Error(`The engines have read different rows in "${workload}"`);
  }
  return times;
}

/**
 * Measures a round for `takeTurns`. Returns the CPU time per row, or with `isElapsed` the time on the clock, and a sum
 * over the rows on which all engines must agree.
 */
export async function measure({ run, rows, readBack, isElapsed }) {
  const startMs = performance.now();
  const before = process.cpuUsage();
  const sum = await run();
  const { user, system } = process.cpuUsage(before);
  const us = isElapsed ? 1000 * (performance.now() - startMs) : user + system;
  return { sum: readBack?.() ?? sum, us: us / rows };
}

/** Kills the processes that still run, and waits for their end. */
export async function killAll(children) {
  const living = children.filter((child) => child.exitCode === null && child.signalCode === null);
  await Promise.all(living.map((child) => child.kill('SIGKILL') && once(child, 'exit')));
}
