/**
 * Where to cut the key space of a new cluster, when nobody knows its keys: each region gets an even share of the text keys that begin with
 * 0 to 9 and a to z. What lies beside and between these belongs to the neighbours.
 */

/** Digits of numbers with this base stand in the order of their bytes. */
const LETTERS = 36;
/** So many places of the order fall on each region, or more: no share is much larger than another. */
const PLACES_MIN = 4;

/** The first keys of all regions but the first one, ascending. */
export function evenSplitKeys(regions: number): readonly Uint8Array[] {
  let [length, places] = [1, LETTERS];
  while (places < PLACES_MIN * regions) {
    length++;
    places *= LETTERS;
  }
  return Array.from({ length: regions - 1 }, (_, i) => {
    const place = Math.floor(((i + 1) * places) / regions);
    // Zeros at the end say nothing.
    const text = place.toString(LETTERS).padStart(length, '0').replace(/0+$/, '');
    return new TextEncoder().encode(text);
  });
}
