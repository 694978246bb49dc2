/** The bytes that identify column families, in encoded keys and in the requests of a cluster. */

/** Column families; the byte is on disk, frozen. Byte 0xF0 and above are the engine's own. */
export const FAMILY_DEFAULT = 0x10;
export const FAMILY_LOCK = 0x20;
export const FAMILY_WRITE = 0x30;
/** The cluster's counterpart of FAMILY_SYSTEM. Its keys fall into the ranges of regions, so they are replicated. */
export const FAMILY_REPLICATED_SYSTEM = 0x40;
/** The element rows and the parent rows of Redis collections that lie beside their keys (docs/internals/redis.md). */
export const FAMILY_ELEMENTS = 0x60;
export const FAMILY_OWNERS = 0x70;
/** The families that only Redis collections use. */
export const COLLECTION_FAMILIES: readonly number[] = [FAMILY_ELEMENTS, FAMILY_OWNERS];
/** The families whose rows are all user data. Backups, followers and repairs copy them whole. */
export const DATA_FAMILIES: readonly number[] = [FAMILY_DEFAULT, FAMILY_LOCK, FAMILY_WRITE, ...COLLECTION_FAMILIES];
/** The families that hold the rows that clients of a cluster write. */
export const ROW_FAMILIES: readonly number[] = [
  FAMILY_DEFAULT,
  FAMILY_LOCK,
  FAMILY_WRITE,
  FAMILY_REPLICATED_SYSTEM,
  ...COLLECTION_FAMILIES,
];
/** Returns the family in which a cluster stores the transaction locks of a row family, keyed by the locked key. */
export const locksOf = (family: number): number => family + 1;
/** Returns the family in which a cluster stores the commit records of transactions, keyed by their primary key. */
export const commitRecordsOf = (family: number): number => family + 2;
/**
 * The pieces in which a value that is too large for a Raft entry reaches the replicas, as versions of the value's key.
 */
export const FAMILY_PIECES = 0x50;
/** All families of a region's data, in ascending order. Raft snapshots and replica comparisons cover them together. */
export const REGION_FAMILIES: readonly number[] = [
  ...ROW_FAMILIES.flatMap((family) => [family, locksOf(family), commitRecordsOf(family)]),
  FAMILY_PIECES,
].sort((a, b) => a - b);
/** Hidden bookkeeping (import positions and the like); no scan of a user family shows it. */
export const FAMILY_SYSTEM = 0xf0;
