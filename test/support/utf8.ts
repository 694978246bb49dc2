/** Conversions between text and UTF-8 bytes. */

/** Returns a plain Uint8Array, because `toEqual` distinguishes it from a Buffer. */
export const utf8 = (value: string): Uint8Array => new TextEncoder().encode(value);

/** Decodes bytes. An absent value stays absent. */
export function text<T extends Uint8Array | undefined>(bytes: T) {
  return (bytes && Buffer.from(bytes).toString()) as T extends undefined ? undefined : string;
}
