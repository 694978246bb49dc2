/**
 * Every upper bound of the product, with its unit. Relations between bounds are asserted at load.
 */

import { assert } from './assert.js';

export const KIB = 1024;
export const MIB = 1024 * KIB;
export const GIB = 1024 * MIB;

/** The maximum length of a user key in bytes. The empty key is valid. */
export const KEY_BYTES_MAX = 65_535;
/** The bytes or characters of a key that an error shows. */
export const SHOWN_KEY_LENGTH_MAX = 1024;

/** Encoded key (key.ts): family byte, every key byte escaped to two, terminator. */
export const ENCODED_KEY_BYTES_MIN = 2;
export const ENCODED_KEY_BYTES_MAX = 1 + 2 * KEY_BYTES_MAX + 1;

/** The maximum nesting depth of tuples in an ordered key. */
export const KEY_TUPLES_DEPTH_MAX = 100;

/** Name of a collection, bytes of its UTF-8. */
export const COLLECTION_NAME_BYTES_MAX = 1024;

/** The maximum `limit` of `page`, and the maximum size of a live list without a `limit`, in rows. */
export const PAGE_ROWS_MAX = 10_000;

/** The maximum number of a schema's issues that an error lists. */
export const SCHEMA_ISSUES_MAX = 100;
/** The maximum nesting of a row that `modify` passes through a schema. */
export const MODIFY_DEPTH_MAX = 256;
/** How often `modify` may run a schema to find out whether it knows the fields that a row loses. */
export const MODIFY_PROBES_MAX = 256;
/**
 * How long `settle` and `close` wait for the loop of a watch to handle one change, and for all watches to deliver their
 * changes.
 */
export const WATCH_BODY_MS = 1000;
export const WATCH_DELIVERY_MS = 5000;
/** The maximum number of indexes of one defined collection. */
export const INDEXES_MAX = 32;
/** The maximum number of fields of one index. */
export const INDEX_FIELDS_MAX = 16;
/** The maximum length of the name of an index, in bytes of UTF-8. */
export const INDEX_NAME_BYTES_MAX = 255;
/** The maximum size of the encoded key of an index entry, without the prefix of its index. */
export const INDEX_ENTRY_BYTES_MAX = 4 * KIB;
/** The maximum number of entries of one row in an index with the option `each`. */
export const INDEX_ELEMENTS_MAX = 1000;
/** The maximum size of those entries together, each with the key of the row as its value. */
export const INDEX_ELEMENTS_BYTES_MAX = MIB;

/** One value, bytes. */
export const VALUE_BYTES_MAX = 512 * MIB;

/** All encoded entries of one atomic batch, bytes; independent of the memtable size. */
export const BATCH_BYTES_MAX = GIB;
/** Entries of one atomic batch. */
export const BATCH_ENTRIES_MAX = 16 * 1024 * 1024;
/** The defined collections that one batch may name. */
export const BATCH_COLLECTIONS_MAX = 4096;

/** The upper limit for the size at which a value-log segment is rotated, in bytes. */
export const VALUE_LOG_FILE_BYTES_MAX = 2 * GIB;

/** The maximum length of an import or export line in bytes. V8 limits strings to 512 Mi characters. */
export const LINE_BYTES_MAX = 256 * MIB;
/** The maximum number of JSON names and values in such a line. A small heap lowers both limits. */
export const JSON_VALUES_MAX = 32_000_000;

/** Every buffer is smaller than this, because offsets are u32. */
export const BUFFER_BYTES_LIMIT = 4 * GIB;

/** Sequence numbers, versions, timestamps: safe integers. */
export const SEQ_MAX = Number.MAX_SAFE_INTEGER;

/** The smallest allowed split size of a region, in bytes. A smaller region is not worth the cost of its Raft group. */
export const REGION_BYTES_MIN = MIB;
/** A Raft snapshot whose sender reports no progress gets one second per MiB, so a lower rate would make it time out. */
export const SNAPSHOT_RATE_MIN = MIB;

/** Levels of the tree: L0 ... L6. */
export const LEVEL_COUNT = 7;

/** File numbers are u32 on disk (value pointers). */
export const FILE_NUMBER_MAX = 0xffff_ffff;

assert(ENCODED_KEY_BYTES_MAX < 1 << 18, 'limits: encoded key length fits the 24-bit length field');
assert(BATCH_BYTES_MAX + 64 * MIB < BUFFER_BYTES_LIMIT, 'limits: a batch and its record fit one buffer');
assert(VALUE_BYTES_MAX < BATCH_BYTES_MAX, 'limits: a value fits a batch');

/**
 * The rows that the range deletes of one call may remove from a defined collection, and their size. The call reads all
 * of them.
 */
export const DEFINED_RANGE_ROWS_MAX = 100_000;
export const DEFINED_RANGE_BYTES_MAX = 256 * MIB;
