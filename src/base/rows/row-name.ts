/** The string by which clients and stores find a row in a Map. Names sort like their rows. */

/**
 * Most keys fit this buffer, from which one call makes the string. Appending characters would allocate a string for
 * each.
 */
const scratch = Buffer.allocUnsafeSlow(256);

/** Encodes a column family and a key as a string with one character per byte, for use as the key of a Map. */
export function rowName(family: number, key: Uint8Array): string {
  const bytes = key.length < scratch.length ? scratch : Buffer.allocUnsafe(1 + key.length);
  bytes[0] = family;
  bytes.set(key, 1);
  return bytes.toString('latin1', 0, 1 + key.length);
}
