/** The tag bytes of calls and results on the wire (docs/internals/formats/rpc.md). A tag is never reused. */

export const CALL_WRITE = 1;
export const CALL_GET = 2;
export const CALL_SCAN = 3;
export const CALL_STATUS = 4;
export const CALL_LEAD = 5;
export const CALL_MEMBERS = 6;
export const CALL_JOIN = 7;
export const CALL_DIGEST = 8;
export const CALL_DROP_HISTORY = 9;
export const CALL_LOCK = 10;
export const CALL_SETTLE = 11;
export const CALL_VALIDATE = 12;
export const CALL_TIMESTAMP = 13;
export const CALL_IDS = 14;
export const CALL_REPORT = 15;
export const CALL_SPLIT = 16;
export const CALL_FORGET = 17;
export const CALL_MERGE = 18;
export const CALL_STORES = 19;
/** A JoinCall for a split, which also names the parent region. */
export const CALL_JOIN_FROM = 20;
export const CALL_VIEW = 21;
export const CALL_CHANGES = 22;
export const CALL_ESTIMATE = 23;
export const CALL_RECORD = 24;
export const CALL_REALIGN_TIME = 25;
/** A StatusCall for the regions near some keys. */
export const CALL_STATUS_NEAR = 30;
export const CALL_BACKUP = 32;
export const CALL_RESOLVE_TS = 38;
export const CALL_HISTORY = 39;
export const CALL_RECOVER = 42;
/** Precedes the tag of a call that a restore sends. */
export const CALL_OF_RESTORE = 48;
export const CALL_CONTENT_DIGEST = 49;
export const CALL_INGEST = 34;
export const CALL_PIECE = 35;
export const CALL_ASSEMBLE = 36;
export const CALL_EXECUTE = 52;
export const CALL_RESERVE = 53;
/** Precedes the tag of a write or prewrite whose client holds a reservation. */
export const CALL_OF_HOLDER = 54;
export const CALL_REGION_TIMESTAMP = 58;
export const CALL_ACCESS = 60;
/** A GetCall that asks for the versions of the rows. */
export const CALL_GET_VERSIONS = 66;
/** Precedes the tag of a write that names its predecessors. */
export const CALL_AFTER = 67;
export const CALL_COMPACT = 70;
export const CALL_TERM = 71;
export const CALL_CLIENTS = 74;
export const CALL_INSPECT = 84;

export const RESULT_FAILURE = 0;
export const RESULT_WRITE = 1;
export const RESULT_GET = 2;
export const RESULT_SCAN = 3;
export const RESULT_STATUS = 4;
export const RESULT_DIGEST = 5;
export const RESULT_LOCK = 6;
export const RESULT_SETTLE = 7;
export const RESULT_NUMBERS = 8;
export const RESULT_REPORT = 9;
export const RESULT_STORES = 10;
export const RESULT_VIEW = 11;
export const RESULT_CHANGES = 12;
export const RESULT_ESTIMATE = 13;
export const RESULT_RECORD = 14;
export const RESULT_BACKUP = 16;
export const RESULT_RESOLVE_TS = 20;
export const RESULT_HISTORY = 21;
export const RESULT_PIECE = 18;
export const RESULT_RECOVER = 23;
export const RESULT_EXECUTE = 26;
export const RESULT_ACCESS = 28;
/** A GetResult with the versions of the rows. */
export const RESULT_GET_VERSIONS = 34;
/** A WriteResult with a value. */
export const RESULT_WRITE_VALUE = 35;
export const RESULT_COMPACT = 38;
export const RESULT_TERM = 39;
export const RESULT_UNCONFIRMED = 40;
export const RESULT_CLIENTS = 43;
export const RESULT_INSPECT = 53;
