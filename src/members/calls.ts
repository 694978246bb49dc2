/** The requests other than writes and reservations, each with the codecs of its argument and its result. */
import {
  bool,
  bytes,
  type Codec,
  int,
  list,
  optional,
  optionalBytes,
  struct,
  text,
  union,
  variant,
} from '../base/bytes/schema.js';
import type { EncodedRange } from '../base/key-range.js';
import type { Change, DeleteChange, DeleteRangeChange, PutChange } from '../base/rows/change.js';
import type { CollectOptions, SegmentReport } from '../engine/vlog/gc-picker.js';
import { readRange } from './operations.js';
import { json } from './protocol.js';

export interface CallType<Argument, Result> {
  readonly argument: Codec<Argument>;
  readonly result: Codec<Result>;
  /** If true, the call starts after the member's earlier writes have their sequence numbers. Otherwise it starts at once. */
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
  /** The token after which the watch starts, and the number of changes after it that the member has already received. */
  readonly after: string;
  readonly skipped: number;
}

export interface Pulled {
  readonly changes: readonly Change[];
  /** The token of the position after these changes. */
  readonly token: string;
}

const RANGE: Codec<EncodedRange> = {
  write(writer, { lower, upper }) {
    writer.sized(lower);
    writer.sized(upper);
  },
  read: readRange,
};

/** 0 stands for an absent version or expiry time. */
const ABSENT_AS_ZERO: Codec<number> = {
  write: (writer, value = 0) => writer.varint(value),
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
};

export type CallName = keyof typeof CALLS;
export type ArgumentOf<Name extends CallName> = ReturnType<
  (typeof CALLS)[Name]['argument']['read']
>;
export type ResultOf<Name extends CallName> = ReturnType<(typeof CALLS)[Name]['result']['read']>;
