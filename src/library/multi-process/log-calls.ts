/** The arguments and results of the calls with which a member's backup follower reads the owner's changes. */

import type {
  ChangeBatch,
  LoggedChange,
  LoggedTransaction,
  LogPoint,
  Stretch,
} from '../../backup/log/change-source.js';
import {
  bool,
  bytes,
  int,
  list,
  optional,
  optionalBytes,
  struct,
  text,
  u8,
  union,
  variant,
} from '../../base/bytes/schema.js';

/** Every call names the follower, because the first one that reaches a new owner claims the database. */
export interface LogStart {
  /** The number of the follower within its member. */
  readonly follower: number;
  /** The run for the workdir's run note. */
  readonly run: string;
  /**
   * The point after which to read. Undefined stands for the present in `startLog`, and for the middle of a transaction
   * in `readLog`.
   */
  readonly point: LogPoint | undefined;
}

export interface LogRead extends LogStart {
  /** The last point that the target has. */
  readonly stored: LogPoint | undefined;
}

/** The fields of a `ChangeBatch` that the source of a database uses. */
interface Batch extends Pick<ChangeBatch, 'transactions' | 'point' | 'hasMore'> {
  readonly unknown: Stretch | undefined;
}

export interface LogReply {
  readonly batch: Batch;
  /** The properties of the owner's `ChangeSource`. */
  readonly latestMs: number;
  readonly workdirFormat: number;
}

/** A batch is limited in bytes, which keeps its lists far below this length. */
const ITEMS_MAX = 2 ** 24;

const POINT = optional(struct<LogPoint>({ checkpointMs: int, sequence: int, position: text }));
const CHANGE = union<LoggedChange, 'type'>('type', {
  put: variant(1, { family: u8, key: bytes, value: bytes, expiresAt: int }),
  del: variant(2, { family: u8, key: bytes }),
  deleteRange: variant(3, { family: u8, start: bytes, end: optionalBytes }),
});
const TRANSACTION = struct<LoggedTransaction>({
  timeMs: int,
  sequence: int,
  changes: list(CHANGE, ITEMS_MAX),
});
const START = { follower: int, run: text, point: POINT };

export const LOG_START = struct<LogStart>(START);
export const LOG_READ = struct<LogRead>({ ...START, stored: POINT });
export const LOG_REPLY = struct<LogReply>({
  batch: struct<Batch>({
    transactions: list(TRANSACTION, ITEMS_MAX),
    point: POINT,
    hasMore: bool,
    unknown: optional(struct<Stretch>({ afterMs: int, beforeMs: int })),
  }),
  latestMs: int,
  workdirFormat: int,
});
