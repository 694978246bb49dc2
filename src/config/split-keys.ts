/**
 * Chooses the initial split keys of a cluster whose data is not known yet. Each region gets an equal share of the text keys that
 * begin with 0 to 9 or a to z. All other keys fall into whichever region covers their position in the key order.
 */

/** Split keys are base-36 numbers, whose digits (0 to 9, a to z) sort in the same order as their bytes. */
const LETTERS = 36;
/** The keys get enough digits for at least this many values per region, so that rounding leaves the shares nearly equal. */
const PLACES_MIN = 4;

/** Returns the start keys of all regions except the first, in ascending order. */
export function evenSplitKeys(regions: number): readonly Uint8Array[] {
  let [length, places] = [1, LETTERS];
  while (places < PLACES_MIN * regions) {
    length++;
    places *= LETTERS;
  }
  return Array.from({ length: regions - 1 }, (_, i) => {
    const place = Math.floor(((i + 1) * places) / regions);
    // Trailing zeros are dropped to keep the keys short.
    const text = place.toString(LETTERS).padStart(length, '0').replace(/0+$/, '');
    return new TextEncoder().encode(text);
  });
}
