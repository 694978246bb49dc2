/** Deterministic sampling for the estimates of garbage. */

const GOLDEN_RATIO = (Math.sqrt(5) - 1) / 2;

/** Chooses at most `length` evenly spread items. A fixed stride could coincide with a periodic write pattern. */
export function thinned<T>(items: readonly T[], length: number): readonly T[] {
  if (items.length <= length) return items;
  return Array.from({ length }, (_, i) => items[Math.floor(((i * GOLDEN_RATIO) % 1) * items.length)] as T);
}
