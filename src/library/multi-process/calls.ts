/** The requests other than writes and reservations, each with the codecs of its argument and its result. */

import {
  bool,
  bytes,
  checked,
  type Codec,
  int,
  list,
  optional,
  optionalBytes,
  struct,
  text,
  union,
  variant,
} from '../../base/bytes/schema.js';
import type { EncodedRange } from '../../base/key-range.js';
import type { Change, DeleteChange, DeleteRangeChange, PutChange } from '../../base/rows/change.js';
import type { CollectOptions, SegmentReport } from '../../engine/compaction/gc-picker.js';
import type { Stats } from '../../engine/stats.js';
import { LOG_READ, LOG_REPLY, LOG_START } from './log-calls.js';
import { readRange } from './operations.js';
import { json, WATCHES_MAX } from './protocol.js';

export interface CallType<Argument, Result> {
  readonly argument: Codec<Argument>;
  readonly result: Codec<Result>;
  /**
   * If true, the call starts after the member's earlier writes have their sequence numbers. Otherwise it starts at
   * once.
   */
  readonly isOrdered: boolean;
}

const NONE: Codec<undefined> = { write: () => undefined, read: () => undefined };
const MAINTENANCE: CallType<undefined, undefined> = {
  argument: NONE,
  result: NONE,
  isOrdered: true,
};

/** Asks for the next changes of a watch. The owner starts the watch if it does not know it, as after a takeover. */
export interface Pull {
  readonly watch: number;
  readonly range: EncodedRange;
  readonly isTransient: boolean;
  /**
   * The token after which the watch starts, and the number of changes after it that the member has already received.
   */
  readonly after: string;
  readonly skipped: number;
}

export interface Pulled {
  readonly changes: readonly Change[];
  /** The token of the position after these changes. */
  readonly token: string;
}

/** Tells a member that these watches have no changes up to `token`. Their pulls stay open. */
export interface Progress {
  readonly token: string;
  readonly watches: readonly number[];
}

export const PROGRESS = struct<Progress>({ token: text, watches: list(int, WATCHES_MAX) });

/** The limit on the files of one ingest. */
export const STAGED_FILES_MAX = 100_000;

/** Asks the owner to ingest the tables that the member has staged in the workdir. */
export interface Ingest {
  /** The arguments of `stagedPrefix`. After that prefix, each file has its index and `.sst`. */
  readonly stagedMs: number;
  readonly number: number;
  readonly files: number;
  /** If true, the owner verifies the copy that it makes of a file that it cannot link. */
  readonly verify: boolean;
  /** The wall time of the call. */
  readonly sentMs: number;
}

export interface Ingested {
  /** The tables have consecutive file numbers from this one on. */
  readonly firstNumber: number;
  /** The number that was added to the sequence numbers in the files. */
  readonly seqBase: number;
  readonly levels: readonly number[];
}

const INGEST = struct<Ingest>({
  stagedMs: int,
  number: int,
  files: checked(int, (files) => files > 0 && files <= STAGED_FILES_MAX),
  verify: bool,
  sentMs: int,
});
const INGESTED = struct<Ingested>({
  firstNumber: int,
  seqBase: int,
  levels: list(int, STAGED_FILES_MAX),
});

const RANGE: Codec<EncodedRange> = {
  write(writer, { lower, upper }) {
    writer.sized(lower);
    writer.sized(upper);
  },
  read: readRange,
};

/** 0 stands for an absent version or expiry time. */
const ABSENT_AS_ZERO: Codec<number> = {
  write: (writer, value: number | undefined) => writer.varint(value ?? 0),
  read: int.read,
};
const ORIGIN = { token: text, isWhole: bool, version: ABSENT_AS_ZERO };

const CHANGE = union<PutChange | DeleteChange | DeleteRangeChange, 'type'>('type', {
  put: variant(1, { key: bytes, value: bytes, expiresAt: ABSENT_AS_ZERO, ...ORIGIN }),
  del: variant(2, { key: bytes, ...ORIGIN }),
  deleteRange: variant(3, { start: bytes, end: optionalBytes, ...ORIGIN }),
});

const call = <Argument, Result>(
  argument: Codec<Argument>,
  result: Codec<Result>,
  isOrdered: boolean,
): CallType<Argument, Result> => ({ argument, result, isOrdered });

export const CALLS = {
  sync: MAINTENANCE,
  untilSynced: call(NONE, NONE, false),
  flush: MAINTENANCE,
  compact: MAINTENANCE,
  settle: MAINTENANCE,
  untilUnthrottled: MAINTENANCE,
  collectValueLog: call(json<CollectOptions>(), json<SegmentReport[]>(), true),
  pull: call(
    struct<Pull>({ watch: int, range: RANGE, isTransient: bool, after: text, skipped: int }),
    optional(struct<Pulled>({ changes: list(CHANGE), token: text })),
    false,
  ),
  unwatch: call(int, NONE, false),
  ingest: call(INGEST, optional(INGESTED), true),
  stats: call(NONE, json<Stats>(), false),
  oldestVersion: call(NONE, int, false),
  claimLog: call(int, int, false),
  keepLog: call(int, NONE, false),
  startLog: call(LOG_START, LOG_REPLY, false),
  readLog: call(LOG_READ, LOG_REPLY, false),
  releaseLog: call(int, NONE, false),
};

export type CallName = keyof typeof CALLS;
export type ArgumentOf<Name extends CallName> = ReturnType<(typeof CALLS)[Name]['argument']['read']>;
export type ResultOf<Name extends CallName> = ReturnType<(typeof CALLS)[Name]['result']['read']>;
