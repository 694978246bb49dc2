/** The constants of RDB, the format of Redis snapshots and DUMP payloads. See docs/guides/redis-import.md. */

/** The RDB version of Redis 7.0. */
export const VERSION_WRITTEN = 10;
/** The RDB version of Redis 7.4, which only a hash with expiring fields needs. */
export const FIELD_EXPIRY_VERSION = 12;
/** The RDB version of Redis 8.8. */
const REDIS_VERSION_MAX = 14;
/** The RDB version of Valkey 9.0. From type 22 on, Valkey and Redis give the same numbers different meanings. */
export const VALKEY_VERSION = 80;
/** Files have a checksum from this version on. */
export const CHECKSUM_VERSION = 5;

export function isKnownVersion(version: number): boolean {
  return version <= REDIS_VERSION_MAX || version === VALKEY_VERSION;
}

/** The first byte of a value. */
export const TYPE = {
  string: 0,
  list: 1,
  set: 2,
  zsetText: 3,
  hash: 4,
  zset: 5,
  module: 7,
  hashZipmap: 9,
  listZiplist: 10,
  setIntset: 11,
  zsetZiplist: 12,
  hashZiplist: 13,
  listOfZiplists: 14,
  stream1: 15,
  hashListpack: 16,
  zsetListpack: 17,
  listOfListpacks: 18,
  stream2: 19,
  setListpack: 20,
  stream3: 21,
  valkeyHashWithExpiry: 22,
  hashWithExpiry: 24,
  hashListpackWithExpiry: 25,
  stream4: 26,
  stream5: 27,
} as const;

/** The opcodes, which can appear in a file where a value type would. */
export const OPCODE = {
  slotInfo: 244,
  functions: 245,
  moduleData: 247,
  idleTime: 248,
  frequency: 249,
  property: 250,
  sizes: 251,
  expiryMs: 252,
  expirySeconds: 253,
  select: 254,
  end: 255,
} as const;

/** The first byte of a length or a string. Below `length14`, it is the length. */
export const PREFIX = {
  length14: 0x40,
  length32: 0x80,
  length64: 0x81,
  int8: 0xc0,
  int16: 0xc1,
  int32: 0xc2,
  lzf: 0xc3,
} as const;

/** Flags of an entry in a node of a stream. */
export const ENTRY_DELETED = 1;
export const ENTRY_SAME_FIELDS = 2;
export const STREAM_ID_BYTES = 16;

/** The bytes cannot be read. The message says why, as the end of a sentence. */
export class RdbError extends Error {
  /** `isUnknown` means that the data may be valid, but uses a format that this reader does not know. */
  constructor(
    message: string,
    readonly isUnknown = false,
  ) {
    super(message);
  }
}

/** @throws RdbError */
export function check(isSound: boolean, problem: string): asserts isSound {
  if (!isSound) throw new RdbError(problem);
}
