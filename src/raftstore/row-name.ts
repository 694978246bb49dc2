/** Names of rows for maps: family and key in one string, a character a byte. */
export function rowName(family: number, key: Uint8Array): string {
  let name = String.fromCharCode(family);
  for (let i = 0; i < key.length; i++) name += String.fromCharCode(key[i] as number);
  return name;
}
