/**
 * Checks whether a history is linearizable: whether one order of the calls, in which each takes effect between its
 * start and its end, explains all results. This is the backtracking search of Wing and Gong with Lowe's memoization:
 * calls are linearized ("taken") one by one, and a pair of call set and state that was seen before is not explored
 * again.
 *
 * A call of unknown outcome may take effect at any time after its start, or never. Such calls are tried last, and only
 * where the next call needs their effect. If several share one call object, the first stands for all. The search is
 * bounded in steps and not in time, so that the verdict does not depend on the machine.
 */

import { Prng } from '../../../base/prng.js';

export interface Operation<Call> {
  /** Positions in the history; no two events share one. `end` is undefined if the outcome of the call is unknown. */
  readonly begin: number;
  readonly end: number | undefined;
  readonly call: Call;
}

export interface Model<Call> {
  readonly initial: string;
  /** Returns the state after the call, or undefined if the call's result is impossible in `state`. */
  step(state: string, call: Call): string | undefined;
}

export type Verdict<Call> =
  | { readonly kind: 'linearizable' }
  /** The search reached its step limit. */
  | { readonly kind: 'undecided' }
  /** No valid order includes `stuck`, the earliest-ending call that the longest valid order leaves out. */
  | { readonly kind: 'not linearizable'; readonly stuck: Operation<Call>; readonly state: string };

const SEARCH_STEPS_MAX = 500_000;

/** A frame of the search stack. It records where the search resumes after backtracking. */
interface Taken {
  readonly index: number;
  readonly isOptional: boolean;
  readonly state: string;
  /** The value of `#unneeded` before this call was taken. */
  readonly unneeded: string | undefined;
}

export function checkLinearizable<Call>(
  operations: readonly Operation<Call>[],
  model: Model<Call>,
  stepsMax = SEARCH_STEPS_MAX,
): Verdict<Call> {
  return new Search(operations, model).run(stepsMax);
}

class Search<Call> {
  readonly #model: Model<Call>;
  /** The calls with a known outcome, ordered by start. */
  readonly #known: readonly Operation<Call>[];
  readonly #optional: readonly Operation<Call>[];
  readonly #isOptionalTaken: Uint8Array;
  /** A linked list of the known calls that are not yet taken. The last element is the list head. */
  readonly #next: Int32Array;
  readonly #previous: Int32Array;
  readonly #head: number;
  /** The known calls, ordered by end. `#firstEnd` leads to the first one that is not yet taken. */
  readonly #byEnd: readonly number[];
  readonly #isTaken: Uint8Array;
  /** Two random numbers per call. A set of calls is identified by the XOR of its members' numbers (Zobrist hashing). */
  readonly #marks: Uint32Array;
  #low = 0;
  #high = 0;
  readonly #seen = new Set<string>();
  /**
   * The state before the last call, if that call had an unknown outcome. A next call that behaves the same in both
   * states did not need it.
   */
  #unneeded: string | undefined = undefined;

  constructor(operations: readonly Operation<Call>[], model: Model<Call>) {
    this.#model = model;
    const sorted = [...operations].sort((a, b) => a.begin - b.begin);
    this.#known = sorted.filter(({ end }) => end !== undefined);
    this.#optional = sorted.filter(({ end }) => end === undefined);
    const count = this.#known.length;
    this.#isOptionalTaken = new Uint8Array(this.#optional.length);
    this.#isTaken = new Uint8Array(count);
    this.#head = count;
    this.#next = Int32Array.from({ length: count + 1 }, (_, i) => (i === count ? 0 : i + 1));
    this.#previous = Int32Array.from({ length: count + 1 }, (_, i) => (i === 0 ? count : i - 1));
    const ends = this.#known.map(({ end }) => end as number);
    this.#byEnd = ends.map((_, i) => i).sort((a, b) => (ends[a] as number) - (ends[b] as number));
    const random = new Prng(1);
    this.#marks = Uint32Array.from({ length: 2 * operations.length }, () => random.u32());
  }

  run(stepsMax: number): Verdict<Call> {
    const { length } = this.#known;
    const stack: Taken[] = [];
    let state = this.#model.initial;
    let firstEnd = 0;
    let best = { firstEnd: -1, state };
    let resume: Taken | undefined;
    for (let steps = 0; ; steps++) {
      while (firstEnd < length && this.#isTaken[this.#byEnd[firstEnd] as number] === 1) firstEnd++;
      if (firstEnd === length) return { kind: 'linearizable' };
      if (steps === stepsMax) return { kind: 'undecided' };
      if (firstEnd > best.firstEnd) best = { firstEnd, state };
      const limit = this.#known[this.#byEnd[firstEnd] as number]?.end as number;
      const found = this.#choose(state, limit, resume);
      if (found !== undefined) {
        stack.push(found.taken);
        state = found.state;
        resume = undefined;
        continue;
      }
      resume = stack.pop();
      if (resume === undefined) {
        const stuck = this.#known[this.#byEnd[best.firstEnd] as number] as Operation<Call>;
        return { kind: 'not linearizable', stuck, state: best.state };
      }
      this.#untake(resume);
      state = resume.state;
      firstEnd = 0;
    }
  }

  /** Takes the next eligible call: one that began before `limit`, the earliest end among the remaining calls. */
  #choose(state: string, limit: number, after: Taken | undefined): { taken: Taken; state: string } | undefined {
    if (after?.isOptional !== true) {
      let index = this.#next[after?.index ?? this.#head] as number;
      for (; index !== this.#head; index = this.#next[index] as number) {
        const operation = this.#known[index] as Operation<Call>;
        if (operation.begin > limit) break;
        const next = this.#try(operation, state, index);
        if (next === undefined) continue;
        const taken = { index, isOptional: false, state, unneeded: this.#unneeded };
        this.#take(taken);
        return { taken, state: next };
      }
    }
    const from = after?.isOptional === true ? after.index + 1 : 0;
    const tried = new Set(after?.isOptional === true ? [this.#optional[after.index]?.call] : []);
    for (let index = from; index < this.#optional.length; index++) {
      const operation = this.#optional[index] as Operation<Call>;
      if (operation.begin > limit) break;
      if (this.#isOptionalTaken[index] === 1 || tried.has(operation.call)) continue;
      tried.add(operation.call);
      // If the call changes nothing, the search can assume that it never happened.
      if (this.#model.step(state, operation.call) === state) continue;
      const next = this.#try(operation, state, this.#known.length + index, state);
      if (next === undefined) continue;
      const taken = { index, isOptional: true, state, unneeded: this.#unneeded };
      this.#take(taken);
      return { taken, state: next };
    }
    return undefined;
  }

  /**
   * Returns the state after the call, unless the call is impossible now or the same set of calls has reached that state
   * before.
   */
  #try({ call }: Operation<Call>, state: string, mark: number, unneeded?: string): string | undefined {
    const next = this.#model.step(state, call);
    if (next === undefined) return undefined;
    if (this.#unneeded !== undefined && this.#model.step(this.#unneeded, call) === next) {
      return undefined;
    }
    const low = (this.#low ^ (this.#marks[2 * mark] as number)) >>> 0;
    const high = (this.#high ^ (this.#marks[2 * mark + 1] as number)) >>> 0;
    const name = `${low} ${high} ${next} ${unneeded ?? '-'}`;
    if (this.#seen.has(name)) return undefined;
    this.#seen.add(name);
    return next;
  }

  #take(taken: Taken): void {
    this.#toggle(taken);
    this.#unneeded = taken.isOptional ? taken.state : undefined;
    if (taken.isOptional) {
      this.#isOptionalTaken[taken.index] = 1;
      return;
    }
    this.#isTaken[taken.index] = 1;
    const next = this.#next[taken.index] as number;
    const previous = this.#previous[taken.index] as number;
    this.#next[previous] = next;
    this.#previous[next] = previous;
  }

  /**
   * Undoes a step. Steps must be undone in reverse order, so that the call's neighbours in the list are the same as
   * when it was taken.
   */
  #untake(taken: Taken): void {
    this.#toggle(taken);
    this.#unneeded = taken.unneeded;
    if (taken.isOptional) {
      this.#isOptionalTaken[taken.index] = 0;
      return;
    }
    this.#isTaken[taken.index] = 0;
    this.#next[this.#previous[taken.index] as number] = taken.index;
    this.#previous[this.#next[taken.index] as number] = taken.index;
  }

  #toggle({ index, isOptional }: Taken): void {
    const mark = isOptional ? this.#known.length + index : index;
    this.#low = (this.#low ^ (this.#marks[2 * mark] as number)) >>> 0;
    this.#high = (this.#high ^ (this.#marks[2 * mark + 1] as number)) >>> 0;
  }
}
