/**
 * Delays an adapter's writes until its earlier reads have reached the cluster. The interfaces of abstract-level and
 * keyv assume that a snapshot or a lookup takes effect at its call, but on a cluster that takes round trips, during
 * which a later write could overtake it.
 */
export class WriteGate {
  #passed: Promise<unknown> = Promise.resolve();

  /** Makes later writes wait until `reading` has settled, and returns `reading`. */
  hold<T>(reading: Promise<T>): Promise<T> {
    // The results are dropped, because each would otherwise keep all earlier ones alive.
    this.#passed = Promise.allSettled([this.#passed, reading]).then(() => undefined);
    return reading;
  }

  /** Starts `write` once all earlier holds have ended. Writes start in the order of these calls. */
  pass<T>(write: () => Promise<T>): Promise<T> {
    return this.#passed.then(write);
  }
}
