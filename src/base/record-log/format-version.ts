/**
 * The version of everything a workdir holds, and the ordered steps from one version to the next.
 * Each log file carries the version it was written in (record-log.ts); a newer one than
 * this build knows is refused with FormatError before anything else of the file is believed.
 *
 *   2  The manifest may name tables made outside: their entry has seqBase, their footer format version 2.
 *   3  Records of logs, blocks of tables and values may have XXH64 as their checksum.
 *   4  Keys may be empty, and range deletes may reach to the end of a column family.
 *   5  Value-log records may be compressed with LZ4, and their pointers then have 16 bytes. Redis values may
 *      have chunks or fields that expire, and the workdir may hold the users of its gateway.
 *   6  A WAL segment may end with filler (extension.ts). Only segments have this version, and their workdir keeps 5.
 *
 * A change of any format adds one step here, and a golden workdir written by the code before it.
 */

/**
 * The version that this build writes; u16 on disk. Opening an older workdir for writing raises it to this version
 * (engine/manifest/manifest-log.ts).
 */
export const FORMAT_VERSION = 5;

/** The version of a WAL segment that its writer may extend with filler. */
export const FORMAT_EXTENDED = 6; // on disk, frozen

/** The oldest version this build reads. */
export const FORMAT_VERSION_MIN = 1;

/**
 * The version in the label of an encrypted file (engine/encryption/label.ts). The real header follows inside the
 * ciphertext.
 */
export const FORMAT_ENCRYPTED = 1001; // on disk, frozen

/** The offset at which the content of an encrypted file begins. */
export const ENCRYPTED_CONTENT_AT = 4352; // on disk, frozen
