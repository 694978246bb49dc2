/**
 * The model of a database that takes one write at a time. It records every state, and the wall times at which a read
 * may have shown it. Each write stores its own number in a row, so no two states are equal.
 */

import type { Prng } from '../../../../../base/prng.js';
import type { Value } from '../../../check/register.js';
import { pick } from '../../../pick.js';
import { Violation } from '../../../violation.js';
import type { FoundRows } from '../../../workloads/values.js';

/** The changes of an atomic write, in the order of their keys. An undefined value deletes the row. */
export type Write = readonly (readonly [key: string, value: Value])[];

interface State {
  readonly rows: FoundRows;
  /** All changes that have led to these rows, as a watch must deliver them. */
  readonly changes: readonly string[];
  readonly parent: State | undefined;
}

/** A state may have been visible from the call of its write until the acknowledgment of the next one. */
interface Period {
  readonly state: State;
  readonly fromMs: number;
  toMs: number;
}

const KEYS = 30;
const DIFFERENCES_SHOWN = 4;

export const changeText = (key: string, value: Value): string => `${key}=${value ?? 'deleted'}`;

function differencesOf(found: FoundRows, wanted: FoundRows): string[] {
  return [...new Set([...wanted.keys(), ...found.keys()])]
    .filter((key) => found.get(key) !== wanted.get(key))
    .map((key) => `${key} is ${found.get(key) ?? 'absent'}, not ${wanted.get(key) ?? 'absent'}`);
}

export class Timeline {
  /** The number of power losses that have taken back a write which may have been visible. */
  losses = 0;
  /** True once the power has failed under the durability 'os', after which the target may have two histories. */
  mayHaveForked = false;
  readonly #random: Prng;
  readonly #nowMs: () => number;
  readonly #periods: Period[] = [];
  #current: Period;
  /** The write whose outcome is not known yet. */
  #pending: Period | undefined;
  /** True if the power has failed since the database was last read. */
  #hasLostPower = false;
  /** True if `expectNoLoss` was called since the database was last read. */
  #mustCheck = false;
  #writes = 0;

  constructor(random: Prng, nowMs: () => number) {
    this.#random = random;
    this.#nowMs = nowMs;
    this.#current = this.#add({ rows: new Map(), changes: [], parent: undefined }, 0);
  }

  get changes(): readonly string[] {
    return this.#current.state.changes;
  }

  /** True if `resolve` must be called before the next write. */
  get isInDoubt(): boolean {
    return this.#pending !== undefined || this.#hasLostPower || this.#mustCheck;
  }

  /** Draws the next write, whose keys begin with `prefix`. */
  begin(prefix: string): Write {
    const [random, parent] = [this.#random, this.#current.state];
    const number = ++this.#writes;
    const drawn = new Map<string, Value>([[`${prefix}last`, `${number}`]]);
    for (let i = random.below(pick(random, 3, KEYS)); i > 0; i--) {
      drawn.set(`${prefix}${random.below(KEYS)}`, random.chance(1, 5) ? undefined : `${number}.${i}`);
    }
    const write = [...drawn].sort(([a], [b]) => (a < b ? -1 : 1));
    const rows = new Map(parent.rows);
    for (const [key, value] of write) {
      if (value === undefined) rows.delete(key);
      else rows.set(key, value);
    }
    const changes = [...parent.changes, ...write.map(([key, value]) => changeText(key, value))];
    this.#pending = this.#add({ rows, changes, parent }, this.#nowMs());
    return write;
  }

  acknowledge(): void {
    this.#continueWith(this.#pending as Period);
  }

  /** Forgets the pending write, which has never been visible. */
  reject(): void {
    this.#periods.pop();
    this.#pending = undefined;
  }

  /** Makes the next read check that no acknowledged write is lost, as after a restore. */
  expectNoLoss(): void {
    this.#mustCheck = true;
  }

  notePowerLoss(): void {
    this.#hasLostPower = true;
  }

  /** Learns from the rows of the database which writes have survived a fault. @throws Violation */
  resolve(rows: FoundRows): void {
    const has = (state: State): boolean => differencesOf(rows, state.rows).length === 0;
    const [newest, hasLostPower] = [this.#pending ?? this.#current, this.#hasLostPower];
    this.#hasLostPower = this.#mustCheck = false;
    if (has(newest.state)) return this.#continueWith(newest);
    if (!hasLostPower && has(this.#current.state)) return this.reject();
    let state = newest.state.parent;
    while (state !== undefined && !has(state)) state = state.parent;
    if (state === undefined || !hasLostPower) {
      throw new Violation('outcomes', `after a fault, ${this.differenceAt(this.#nowMs(), rows)}`);
    }
    this.losses++;
    // A log that had not read the lost writes continues as if they had never happened.
    const { fromMs } = this.#periods.find((period) => period.state === state) as Period;
    this.#continueWith(this.#add(state, fromMs));
  }

  /**
   * Returns '' if the database may have had these rows within `slackMs` of a time. Otherwise it describes the
   * difference.
   */
  differenceAt(timeMs: number, rows: FoundRows, slackMs = 0): string {
    const [nearest] = this.#periods
      .filter(({ fromMs, toMs }) => fromMs <= timeMs + slackMs && timeMs - slackMs <= toMs)
      .map(({ state }) => differencesOf(rows, state.rows))
      .sort((a, b) => a.length - b.length) as [string[]];
    if (nearest.length === 0) return '';
    return `${nearest.length} rows differ: ${nearest.slice(0, DIFFERENCES_SHOWN).join('; ')}`;
  }

  #add(state: State, fromMs: number): Period {
    const period = { state, fromMs, toMs: Infinity };
    this.#periods.push(period);
    return period;
  }

  #continueWith(next: Period): void {
    for (const period of [this.#current, this.#pending]) {
      if (period !== undefined && period !== next) period.toMs = this.#nowMs();
    }
    this.#current = next;
    this.#pending = undefined;
  }
}
