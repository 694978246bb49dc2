/**
 * Predicts when the entries of a table become garbage. The forecast is computed while the table is written, in a cluster store,
 * where the safe point advances by itself. A version becomes garbage when the safe point reaches the next newer version of its
 * key, a tombstone in the bottom level when the safe point reaches the tombstone, and a value when it expires. With the forecast,
 * the compaction picker knows what a rewrite would free without reading the table.
 */

/**
 * Each list gives the points from which some, a quarter and half of the table's bytes are garbage. A list is shorter if a share
 * is never reached.
 */
export interface GarbageForecast {
  /** The points as safe-point versions, for shadowed versions and tombstones. */
  readonly versions: readonly number[];
  /** The points as wall-clock milliseconds, for expiring entries. */
  readonly times: readonly number[];
}

/** The results of `dueOf`: how many points of a list have been reached. */
export const SOME = 1;
export const QUARTER = 2;
export const HALF = 3;
const SHARES = [0, 0.25, 0.5];
/** The point of an entry that never becomes garbage. */
export const NEVER = Number.POSITIVE_INFINITY;

/** Returns how much of the table is garbage at `now`: 0, SOME, QUARTER or HALF. */
export function dueOf(points: readonly number[], now: number): number {
  let due = 0;
  while (due < points.length && (points[due] as number) <= now) due++;
  return due;
}

/** Validates a forecast that was read from a file. Returns undefined if it is malformed. */
export function forecastOf(json: unknown): GarbageForecast | undefined {
  const { versions, times } = (json ?? {}) as Partial<Record<keyof GarbageForecast, unknown>>;
  return isPointList(versions) && isPointList(times) ? { versions, times } : undefined;
}

function isPointList(json: unknown): json is number[] {
  if (!Array.isArray(json) || json.length > SHARES.length) return false;
  return json.every(
    (point, i) => Number.isSafeInteger(point) && point >= 0 && (i === 0 || point >= json[i - 1]),
  );
}

/** Makes the forecast of a table that is being written. */
export class ForecastBuilder {
  readonly #versions = new BytesByPoint();
  readonly #times = new BytesByPoint();

  /**
   * Records that an entry of `bytes`, including its separated value, becomes garbage at safe point `version` or at time `atMs`.
   * Either may be NEVER.
   */
  note(bytes: number, version: number, atMs: number): void {
    if (version !== NEVER) this.#versions.add(version, bytes);
    if (atMs !== NEVER) this.#times.add(atMs, bytes);
  }

  /** `bytes` is the total size of all entries. Returns undefined if no entry ever becomes garbage. */
  finish(bytes: number): GarbageForecast | undefined {
    const versions = this.#versions.reached(bytes);
    const times = this.#times.reached(bytes);
    return versions.length + times.length === 0 ? undefined : { versions, times };
  }
}

const SLOTS_MAX = 64;

/**
 * A histogram of bytes by version or time, whose slots widen as needed. A point is rounded up to the end of its slot, so the
 * forecast is never too early.
 */
class BytesByPoint {
  #slots = new Map<number, number>();
  /** A power of two. */
  #width = 1;
  #first = NEVER;
  #last = 0;

  add(point: number, bytes: number): void {
    if (point < this.#first) this.#first = point;
    if (point > this.#last) this.#last = point;
    const slot = Math.ceil(point / this.#width);
    this.#slots.set(slot, (this.#slots.get(slot) ?? 0) + bytes);
    while (this.#slots.size > SLOTS_MAX) this.#widen();
  }

  /** Returns the point at which each of SHARES is reached, omitting those that never are. */
  reached(total: number): number[] {
    if (this.#slots.size === 0) return [];
    const points = [this.#first];
    let sum = 0;
    for (const [slot, bytes] of [...this.#slots].sort(([a], [b]) => a - b)) {
      sum += bytes;
      while (sum >= (SHARES[points.length] ?? NEVER) * total)
        points.push(Math.min(slot * this.#width, this.#last));
    }
    return points;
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
