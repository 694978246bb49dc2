/** The checksum of RDB: CRC-64 with the Jones polynomial, reflected, starting from 0. Computed in two halves. */

export const CRC64_BYTES = 8;
const POLYNOMIAL_HIGH = 0x95ac9329;
const POLYNOMIAL_LOW = 0xac4bc9b5;

/** For each byte: the low half, then the high half. */
const TABLE = new Int32Array(512);
for (let byte = 0; byte < 256; byte++) {
  let low = byte;
  let high = 0;
  for (let bit = 0; bit < 8; bit++) {
    const mask = -(low & 1);
    low = ((low >>> 1) | (high << 31)) ^ (POLYNOMIAL_LOW & mask);
    high = (high >>> 1) ^ (POLYNOMIAL_HIGH & mask);
  }
  TABLE[2 * byte] = low;
  TABLE[2 * byte + 1] = high;
}

export class Crc64 {
  #low = 0;
  #high = 0;

  /** Adds bytes[0, length). */
  update(bytes: Uint8Array, length = bytes.length): this {
    let low = this.#low;
    let high = this.#high;
    for (let i = 0; i < length; i++) {
      const at = 2 * ((low ^ (bytes[i] as number)) & 0xff);
      low = ((low >>> 8) | (high << 24)) ^ (TABLE[at] as number);
      high = (high >>> 8) ^ (TABLE[at + 1] as number);
    }
    this.#low = low;
    this.#high = high;
    return this;
  }

  /** Little-endian, as it is stored. */
  digest(): Buffer {
    const bytes = Buffer.alloc(CRC64_BYTES);
    bytes.writeInt32LE(this.#low, 0);
    bytes.writeInt32LE(this.#high, 4);
    return bytes;
  }
}
