/**
 * Predicts when the entries of a table become garbage. The forecast is computed while the table is written. A value
 * becomes garbage when it expires. In a cluster store, where the safe point advances by itself, a version also becomes
 * garbage when the safe point reaches the next newer version of its key, and a tombstone in the bottom level when the
 * safe point reaches the tombstone. With the forecast, the compaction picker knows what a rewrite would free without
 * reading the table.
 */

/**
 * Each list gives the points from which some, a quarter and half of the table's bytes are garbage. A list is shorter if
 * a share is never reached.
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

/** Returns a lower bound for the share of the table, from 0 to 1, that is garbage at `now`. */
export function shareOf(points: readonly number[], now: number): number {
  return SHARES[dueOf(points, now) - 1] ?? 0;
}

/** Validates a forecast that was read from a file. Returns undefined if it is malformed. */
export function forecastOf(json: unknown): GarbageForecast | undefined {
  const { versions, times } = (json ?? {}) as Partial<Record<keyof GarbageForecast, unknown>>;
  return isPointList(versions) && isPointList(times) ? { versions, times } : undefined;
}

function isPointList(json: unknown): json is number[] {
  if (!Array.isArray(json) || json.length > SHARES.length) return false;
  return json.every((point, i) => Number.isSafeInteger(point) && point >= 0 && (i === 0 || point >= json[i - 1]));
}

/** Makes the forecast of a table that is being written. */
export class ForecastBuilder {
  readonly #versions = new BytesByPoint();
  readonly #times: BytesByPoint;

  /** The forecast of expiry is most precise near the wall time `createdMs`. */
  constructor(createdMs?: number) {
    this.#times = new BytesByPoint(createdMs);
  }

  /**
   * Records that an entry of `bytes`, including its separated value, becomes garbage at safe point `version` or at time
   * `atMs`. Either may be NEVER.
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

const FLOAT = new Float32Array(1);
const FLOAT_BITS = new Int32Array(FLOAT.buffer);

/**
 * Returns the sign, the exponent and four bits of the mantissa, so a slot spans at most a sixteenth of its distance
 * from the origin.
 */
export function slotOf(distance: number): number {
  FLOAT[0] = distance;
  return (FLOAT_BITS[0] as number) >> 19;
}

/**
 * A histogram of bytes by version or time. Its slots widen with their distance from an origin, so that one row that
 * lives for years does not blur the forecast of those that live for minutes. A slot counts at its highest point, so the
 * forecast is never too early.
 */
class BytesByPoint {
  readonly #slots = new Map<number, { last: number; bytes: number }>();
  #origin: number | undefined;
  #first = NEVER;

  /** The default origin is the point that is added first. */
  constructor(origin?: number) {
    this.#origin = origin;
  }

  add(point: number, bytes: number): void {
    if (point < this.#first) this.#first = point;
    const index = slotOf(point - (this.#origin ??= point));
    const slot = this.#slots.get(index);
    if (slot === undefined) {
      this.#slots.set(index, { last: point, bytes });
    } else {
      slot.bytes += bytes;
      if (point > slot.last) slot.last = point;
    }
  }

  /** Returns the point at which each of SHARES is reached, omitting those that never are. */
  reached(total: number): number[] {
    if (this.#slots.size === 0) return [];
    const points = [this.#first];
    let sum = 0;
    for (const { last, bytes } of [...this.#slots.values()].sort((a, b) => a.last - b.last)) {
      sum += bytes;
      while (sum >= (SHARES[points.length] ?? NEVER) * total) points.push(last);
    }
    return points;
  }
}
