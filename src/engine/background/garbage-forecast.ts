/**
 * When the entries of a table become garbage: known as it is written, where a safe point moves on by itself (a cluster). An entry goes when
 * the safe point reaches the version of the next newer one of its key, a delete at the bottom at its own, a value when it has
 * expired. So the picker can tell, without reading a table, what a rewrite would free now.
 */

/** Lists of moments: from which on some, a quarter, half of the bytes can go. Shorter when so much never can. */
export interface GarbageForecast {
  /** Safe points, as versions. */
  readonly versions: readonly number[];
  /** Of what expires, wall milliseconds. */
  readonly times: readonly number[];
}

/** Lengths of such a list by now. */
export const SOME = 1;
export const QUARTER = 2;
export const HALF = 3;
const SHARES = [0, 0.25, 0.5];
/** Of an entry that stays. */
export const NEVER = Number.POSITIVE_INFINITY;

/** How much can go now: 0, SOME, QUARTER or HALF. */
export function dueOf(moments: readonly number[], now: number): number {
  let due = 0;
  while (due < moments.length && (moments[due] as number) <= now) due++;
  return due;
}

/** Plain data from a file; undefined when it is none. */
export function forecastOf(json: unknown): GarbageForecast | undefined {
  const { versions, times } = (json ?? {}) as Partial<Record<keyof GarbageForecast, unknown>>;
  return isMoments(versions) && isMoments(times) ? { versions, times } : undefined;
}

function isMoments(json: unknown): json is number[] {
  if (!Array.isArray(json) || json.length > SHARES.length) return false;
  return json.every(
    (moment, i) =>
      Number.isSafeInteger(moment) && moment >= 0 && (i === 0 || moment >= json[i - 1]),
  );
}

/** Makes the forecast of a table that is being written. */
export class ForecastBuilder {
  readonly #versions = new BytesByMoment();
  readonly #times = new BytesByMoment();

  /** An entry of `bytes`, its value in the value log included, goes at this safe point, or at this time. Either may be NEVER. */
  note(bytes: number, version: number, atMs: number): void {
    if (version !== NEVER) this.#versions.add(version, bytes);
    if (atMs !== NEVER) this.#times.add(atMs, bytes);
  }

  /** `bytes`: of all entries. undefined: nothing ever goes. */
  finish(bytes: number): GarbageForecast | undefined {
    const versions = this.#versions.reached(bytes);
    const times = this.#times.reached(bytes);
    return versions.length + times.length === 0 ? undefined : { versions, times };
  }
}

const SLOTS_MAX = 64;

/** Sums by moment, in slots that become wider: a moment counts as the end of its slot, so never too early. */
class BytesByMoment {
  #slots = new Map<number, number>();
  /** A power of two. */
  #width = 1;
  #first = NEVER;
  #last = 0;

  add(moment: number, bytes: number): void {
    if (moment < this.#first) this.#first = moment;
    if (moment > this.#last) this.#last = moment;
    const slot = Math.ceil(moment / this.#width);
    this.#slots.set(slot, (this.#slots.get(slot) ?? 0) + bytes);
    while (this.#slots.size > SLOTS_MAX) this.#widen();
  }

  /** For each of SHARES that is reached at some time: when. */
  reached(total: number): number[] {
    if (this.#slots.size === 0) return [];
    const moments = [this.#first];
    let sum = 0;
    for (const [slot, bytes] of [...this.#slots].sort(([a], [b]) => a - b)) {
      sum += bytes;
      while (sum >= (SHARES[moments.length] ?? NEVER) * total)
        moments.push(Math.min(slot * this.#width, this.#last));
    }
    return moments;
  }

  #widen(): void {
    const slots = new Map<number, number>();
    for (const [slot, bytes] of this.#slots) {
      const wider = Math.ceil(slot / 2);
      slots.set(wider, (slots.get(wider) ?? 0) + bytes);
    }
    this.#slots = slots;
    this.#width *= 2;
  }
}
