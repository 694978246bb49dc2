/**
 * Checks the array lengths of MessagePack input before it is decoded. msgpackr allocates an array at its announced
 * length, so a few corrupt bytes could take all memory. Every element begins at a byte of its own, so valid input never
 * announces more elements than it has bytes. This holds for msgpackr's extensions too, whatever values follow them, so
 * the check needs no nesting.
 */

const ARRAY_16 = 0xdc;
const ARRAY_32 = 0xdd;
const FIXEXT_2 = 0xd5;
/**
 * msgpackr's extension type that defines a record. With FIXEXT_2, its last byte also follows each use of the record.
 */
const RECORD_TYPE = 0x72;
export const FIRST_SIZED = 0xc4;

/** For each type from FIRST_SIZED on: the size of its length field, and of the other bytes that follow its first. */
// prettier-ignore
export const LAYOUTS: readonly (readonly [number, number])[] = [
  [1, 0], [2, 0], [4, 0], // bin
  [1, 1], [2, 1], [4, 1], // ext
  [0, 4], [0, 8], // float
  [0, 1], [0, 2], [0, 4], [0, 8], // uint
  [0, 1], [0, 2], [0, 4], [0, 8], // int
  [0, 2], [0, 3], [0, 5], [0, 9], [0, 17], // fixext
  [1, 0], [2, 0], [4, 0], // str
  [2, 0], [4, 0], // array
  [0, 2], [0, 4], // map
];

/** @throws Error if the arrays announce more elements than the input can hold */
export function checkArrayLengths(bytes: Uint8Array): void {
  if (!bytes.includes(ARRAY_16) && !bytes.includes(ARRAY_32)) return;
  let elements = 0;
  for (let at = 0; at < bytes.length;) {
    const type = bytes[at++] as number;
    if (type >= 0xa0 && type < 0xc0) at += type - 0xa0;
    if (type < FIRST_SIZED || type >= FIRST_SIZED + LAYOUTS.length) continue;
    // A use of such a record would look like the start of a longer value, and could hide an array.
    if (type === FIXEXT_2 && bytes[at] === RECORD_TYPE && (bytes[at + 2] ?? 0) >= 0x80) {
      throw new Error('it defines too many records');
    }
    const [lengthBytes, otherBytes] = LAYOUTS[type - FIRST_SIZED] as readonly [number, number];
    let length = 0;
    for (let i = 0; i < lengthBytes; i++) length = 256 * length + (bytes[at++] ?? 0);
    if (type === ARRAY_16 || type === ARRAY_32) elements += length;
    else at += otherBytes + length;
  }
  if (elements > bytes.length) throw new Error('its arrays announce more elements than it has bytes');
}
