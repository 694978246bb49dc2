/** Enumerates the states in which a power loss can leave a simulated disk. */

import type { ChosenCrash } from '../../src/tools/sim/env/mem-crash.js';

/**
 * Calls `crash` with one policy for each combination of choices, up to `limit` times. Returns the number of calls and
 * whether they covered all combinations.
 *
 * A later choice may depend on an earlier one (the sectors depend on the size), so the enumeration is depth first: each
 * round repeats the choices up to the last one that can still be incremented.
 */
export function forEachCrash(
  crash: (policy: ChosenCrash, round: number) => void,
  limit: number,
  fill: 'zeros' | 'garbage' = 'zeros',
): { rounds: number; complete: boolean } {
  let answers: number[] = [];
  for (let round = 0; round < limit; round++) {
    const counts: number[] = [];
    crash(
      {
        fill,
        choose: (piece) => {
          counts.push(piece.count);
          return answers[counts.length - 1] ?? 0;
        },
      },
      round,
    );
    let last = counts.length - 1;
    while (last >= 0 && (answers[last] ?? 0) + 1 === counts[last]) last--;
    if (last < 0) return { rounds: round + 1, complete: true };
    answers = Array.from({ length: last + 1 }, (_, i) => answers[i] ?? 0);
    answers[last] = (answers[last] as number) + 1;
  }
  return { rounds: limit, complete: false };
}
