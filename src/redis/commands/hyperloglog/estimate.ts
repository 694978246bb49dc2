/** The number of different elements, from the registers. It is Otmar Ertl's improved estimator, as in Redis. */
import { INT64_MAX, narrow } from '../data-arguments.js';
import { RANK_MAX, REGISTER_MASK, REGISTERS } from './format.js';

export function estimate(registers: Uint8Array): number | bigint {
  const counts = new Uint16Array(REGISTER_MASK + 1);
  for (let i = 0; i < REGISTERS; i++) (counts[registers[i] as number] as number)++;
  const share = (rank: number): number => (counts[rank] as number) / REGISTERS;
  if (share(0) === 1) return 0;
  let mean = tau(1 - share(RANK_MAX));
  for (let rank = RANK_MAX - 1; rank > 0; rank--) mean = (mean + share(rank)) / 2;
  const count = Math.round(REGISTERS / (2 * Math.LN2) / (mean + sigma(share(0))));
  return count < INT64_MAX ? narrow(BigInt(count)) : INT64_MAX;
}

/** Corrects for registers that are still zero. */
function sigma(x: number): number {
  return sumSeries(x, (k) => x ** (2 ** k) * 2 ** (k - 1));
}

/** Corrects for registers that are full. */
function tau(x: number): number {
  return sumSeries(1 - x, (k) => -((1 - x ** (2 ** -k)) ** 2) * 2 ** -k) / 3;
}

/** Adds the terms from 1 on, until they change nothing. */
function sumSeries(first: number, term: (k: number) => number): number {
  for (let sum = first, k = 1; ; k++) {
    const next = sum + term(k);
    if (next === sum) return sum;
    sum = next;
  }
}
