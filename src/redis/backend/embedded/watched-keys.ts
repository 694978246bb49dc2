/**
 * Version stamps for WATCH. Each watched key has a number that changes with every write, delete and expiry.
 *
 * The backend is not told when a client stops watching, so the table is bounded and evicts the keys that were watched
 * longest ago. A stamp of an evicted key never matches again, so its client is told that the key has changed.
 */

import { NO_EXPIRY } from '../../backend.js';

const KEYS_MAX = 64 * 1024;
const NAME_CHARACTERS_MAX = 16 * 1024 * 1024;
/**
 * A full table is cut to this share at once, because each new iterator of a Map passes over all entries that were
 * deleted before.
 */
const SHARE_KEPT = 0.99;

interface Watched {
  number: number;
  /** The expiry time of the stamped value in wall milliseconds, or NO_EXPIRY. */
  expiresAt: number;
}

export class WatchedKeys {
  /** The watched keys by name, least recently watched first. */
  readonly #keys = new Map<string, Watched>();
  #characters = 0;
  #lastNumber = 0;

  get isEmpty(): boolean {
    return this.#keys.size === 0;
  }

  /**
   * Watches a key and returns its stamp. `expiresAt` is the expiry of its live value, or NO_EXPIRY if it has none or
   * does not exist.
   */
  stamp(name: string, expiresAt: number, nowMs: number): number {
    let watched = this.#keys.get(name);
    if (watched === undefined) {
      this.#makeRoom(name.length);
      watched = { number: ++this.#lastNumber, expiresAt };
    } else {
      // Deleting and inserting the key again makes it the most recently watched one.
      this.#keys.delete(name);
      this.#characters -= name.length;
      if (hasExpired(watched, nowMs)) {
        watched.number = ++this.#lastNumber;
        watched.expiresAt = expiresAt;
      }
    }
    this.#keys.set(name, watched);
    this.#characters += name.length;
    return watched.number;
  }

  /** Invalidates the stamps of a key that is written or deleted. For a delete, `expiresAt` is NO_EXPIRY. */
  touch(name: string, expiresAt: number): void {
    const watched = this.#keys.get(name);
    if (watched === undefined) return;
    watched.number = ++this.#lastNumber;
    watched.expiresAt = expiresAt;
  }

  /** True if all stamps are still valid. */
  isUnchanged(stamps: ReadonlyMap<string, unknown>, nowMs: number): boolean {
    for (const [name, stamp] of stamps) {
      const watched = this.#keys.get(name);
      if (watched === undefined || watched.number !== stamp || hasExpired(watched, nowMs)) return false;
    }
    return true;
  }

  names(): Iterable<string> {
    return this.#keys.keys();
  }

  /** Invalidates all stamps. */
  forget(): void {
    this.#keys.clear();
    this.#characters = 0;
  }

  #makeRoom(characters: number): void {
    const fits = (share: number): boolean =>
      this.#keys.size < share * KEYS_MAX && this.#characters + characters <= share * NAME_CHARACTERS_MAX;
    if (fits(1)) return;
    for (const name of this.#keys.keys()) {
      this.#keys.delete(name);
      this.#characters -= name.length;
      if (fits(SHARE_KEPT)) return;
    }
  }
}

function hasExpired(watched: Watched, nowMs: number): boolean {
  return watched.expiresAt !== NO_EXPIRY && watched.expiresAt <= nowMs;
}
