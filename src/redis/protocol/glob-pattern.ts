/**
 * Redis glob patterns over bytes: * ? [abc] [^a] [a-z], and a backslash to escape a byte. Matching takes at most
 * pattern length x text length steps, because it backtracks only to the last star. A pattern that needs more than
 * STARS_MAX stars matches nothing, as in Redis.
 *
 * That product can still mean hours. The steps are therefore charged to the time slice. Where a slow match cannot move
 * to a worker thread, a MatchBudget ends it instead.
 */

import type { Clock } from '../../base/env.js';
import { SLICE_MS, sliceLeftMs, spend, withinSlice } from '../time-slice.js';
import { RedisError } from './reply.js';

export const SLOW_PATTERN = new RedisError('ERR the pattern takes too long to match');

/** The maximum number of runs of stars in a pattern, not counting a trailing one. */
const STARS_MAX = 1000;

const STAR = 0x2a;
const QUESTION = 0x3f;
const OPEN = 0x5b;
const CLOSE = 0x5d;
const BACKSLASH = 0x5c;
const CARET = 0x5e;
const DASH = 0x2d;

/** Steps are charged in portions of this size, so a shorter match never exceeds a budget. */
const PORTION_STEPS = 4096;
/**
 * Each match adds this many steps to its budget for each byte of its text, which is more than an ordinary pattern
 * needs.
 */
const STEPS_PER_BYTE = 32;
/** The default size of a budget. These steps take a few tenths of a second. */
const BUDGET_STEPS = 2 ** 25;
/** The matches of one `divideAmong` together add at most this many steps to their budget. */
const SERIES_STEPS = 2 ** 22;

// eslint-disable-next-line no-restricted-syntax -- it is set only during one synchronous call of withMatchBudget
let budget: MatchBudget | undefined;
/** The steps of the current match that have not been charged yet. */
// eslint-disable-next-line no-restricted-syntax -- each match resets it
let steps = 0;

/** A token bucket for the steps by which a series of matches exceeds linear time. */
export class MatchBudget {
  readonly #stepsMax: number;
  #stepsLeft: number;
  /** The most that one match adds. */
  #refillMax = Infinity;

  constructor(stepsMax = BUDGET_STEPS) {
    this.#stepsMax = stepsMax;
    this.#stepsLeft = stepsMax;
  }

  /**
   * Announces `count` matches that cannot be interrupted. Even linear time would be too long if they are many and their
   * texts long.
   */
  divideAmong(count: number): void {
    this.#refillMax = SERIES_STEPS / count;
  }

  /** @throws SLOW_PATTERN if the budget runs out */
  matches(pattern: Uint8Array, text: Uint8Array): boolean {
    return withMatchBudget(this, () => matchesGlob(pattern, text));
  }

  /** Like `matches`, but returns undefined if the budget runs out. */
  tryMatch(pattern: Uint8Array, text: Uint8Array): boolean | undefined {
    try {
      return this.matches(pattern, text);
    } catch (error) {
      if (error === SLOW_PATTERN) return undefined;
      throw error;
    }
  }

  refill(textBytes: number): void {
    const saved = Math.min(Math.max(this.#stepsLeft, 0), this.#stepsMax);
    this.#stepsLeft = saved + Math.min(STEPS_PER_BYTE * textBytes, this.#refillMax);
  }

  take(count: number): void {
    this.#stepsLeft -= count;
    if (this.#stepsLeft < 0) throw SLOW_PATTERN;
  }
}

/** Runs `work`, whose matches draw on `given`. Without a budget, they are limited only by the time slice. */
export function withMatchBudget<T>(given: MatchBudget | undefined, work: () => T): T {
  const outer = budget;
  budget = given;
  try {
    return work();
  } finally {
    budget = outer;
  }
}

/**
 * Runs matches with the time limit of scripts, unless a time slice covers them already. Inside a store, a whole budget
 * can take longer than the election timeout. @throws SLOW_PATTERN
 */
export function withinMatchTime<T>(
  host: { readonly clock: Clock; readonly config: { readonly scriptMsMax: number } },
  work: () => T,
): T {
  if (sliceLeftMs() < Infinity) return work();
  return withinSlice(host.clock, Math.max(host.config.scriptMsMax, SLICE_MS), SLOW_PATTERN, work);
}

/** @throws as `spend`; SLOW_PATTERN within `withMatchBudget` */
export function matchesGlob(pattern: Uint8Array, text: Uint8Array): boolean {
  budget?.refill(text.length);
  steps = 0;
  const isMatch = match(pattern, text);
  spend(steps);
  return isMatch;
}

function step(): void {
  if (++steps < PORTION_STEPS) return;
  steps = 0;
  spend(PORTION_STEPS);
  budget?.take(PORTION_STEPS);
}

function match(pattern: Uint8Array, text: Uint8Array): boolean {
  let p = 0;
  let t = 0;
  let starP = -1;
  let starT = 0;
  let stars = 0;
  for (;;) {
    step();
    if (p < pattern.length && pattern[p] === STAR) {
      for (; pattern[p] === STAR; p++) step();
      if (p === pattern.length) return true;
      if (++stars > STARS_MAX) return false;
      starP = p;
      starT = t;
      continue;
    }
    if (t === text.length) return p === pattern.length;
    const next = p < pattern.length ? matchOne(pattern, p, text[t] as number) : -1;
    if (next >= 0) {
      p = next;
      t++;
    } else if (starP >= 0) {
      p = starP;
      t = ++starT;
    } else {
      return false;
    }
  }
}

/** Matches one byte against the pattern at `at`. Returns the next position in the pattern, or -1 on a mismatch. */
function matchOne(pattern: Uint8Array, at: number, byte: number): number {
  const first = pattern[at] as number;
  if (first === QUESTION) return at + 1;
  if (first === OPEN) return matchClass(pattern, at + 1, byte);
  if (first === BACKSLASH && at + 1 < pattern.length) {
    return pattern[at + 1] === byte ? at + 2 : -1;
  }
  return first === byte ? at + 1 : -1;
}

/**
 * Like `matchOne`, for a class that starts at `from`, after the `[`. An unclosed class takes the rest of the pattern,
 * as in Redis.
 */
function matchClass(pattern: Uint8Array, from: number, byte: number): number {
  const isNegated = pattern[from] === CARET;
  let at = isNegated ? from + 1 : from;
  let isIn = false;
  while (at < pattern.length && pattern[at] !== CLOSE) {
    step();
    if (pattern[at] === BACKSLASH && at + 1 < pattern.length) {
      isIn ||= pattern[at + 1] === byte;
      at += 2;
    } else if (at + 2 < pattern.length && pattern[at + 1] === DASH) {
      const a = pattern[at] as number;
      const b = pattern[at + 2] as number;
      isIn ||= byte >= Math.min(a, b) && byte <= Math.max(a, b);
      at += 3;
    } else {
      isIn ||= pattern[at] === byte;
      at++;
    }
  }
  if (isIn === isNegated) return -1;
  return Math.min(at + 1, pattern.length);
}
