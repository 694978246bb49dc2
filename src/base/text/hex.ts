/** The hexadecimal form of checksums and identities in file names and small files. */

/** Returns an unsigned 32-bit number as eight lower-case digits. */
export function hex32(word: number): string {
  return word.toString(16).padStart(8, '0');
}
