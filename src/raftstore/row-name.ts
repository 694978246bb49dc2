/** Encodes a column family and a key as a string with one character per byte, for use as the key of a Map. */
export function rowName(family: number, key: Uint8Array): string {
  let name = String.fromCharCode(family);
  for (let i = 0; i < key.length; i++) name += String.fromCharCode(key[i] as number);
  return name;
}
