/** Reads varints of base/bytes/codec.ts in place, without a reader object. For bytes that this gateway has written. */

export function varintAt(bytes: Uint8Array, at: number): number {
  let byte = bytes[at] as number;
  let value = byte & 0x7f;
  for (let weight = 0x80; byte >= 0x80; weight *= 0x80) {
    byte = bytes[++at] as number;
    value += (byte & 0x7f) * weight;
  }
  return value;
}

/** The offset after the varint at `at`. */
export function varintEnd(bytes: Uint8Array, at: number): number {
  while ((bytes[at] as number) >= 0x80) at++;
  return at + 1;
}
