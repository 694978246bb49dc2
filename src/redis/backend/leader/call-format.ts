/**
 * The input and the output of an `execute` call with Redis commands (docs/internals/formats/rpc.md).
 *
 * A call has one lane for each client. The programs of a lane run in their order, until one of them cannot run; lanes
 * do not depend on each other. The input is one InputValue. The output has, for each lane, one item per program that
 * has run and then a stop, and ends with a TotalsValue. An item or a stop is a status byte, followed by a value if its
 * comment says so.
 */

import type { Hint } from '../../backend.js';
import type { Reply } from '../../protocol/reply.js';

export type ScriptValue = readonly [sha: string, source: Uint8Array, flags: readonly string[] | null];

/** A key of WATCH, with the two numbers of its stamp. */
export type WatchValue = readonly [key: Uint8Array, since: number, expiresAt: number];

/** After the cluster time `deadlineMs`, the leader abandons the program. */
export type LaneItem =
  | readonly [program: Reply]
  | readonly [program: Reply, watches: readonly WatchValue[]]
  | readonly [program: Reply, watches: readonly WatchValue[], deadlineMs: number];

export type InputValue = readonly [
  context: Reply,
  scripts: readonly ScriptValue[],
  lanes: readonly (readonly LaneItem[])[],
];

export type TotalsValue = readonly [hits: number, misses: number, statistics: Reply, hints: readonly Hint[]];

/** The program has run. Its outcome follows, or null if a watched key had changed. */
export const ITEM_DONE = 0;
/** The program has run in an earlier attempt, and its outcome was too large to store. */
export const ITEM_LOST = 1;

/** The remaining programs of the lane, if there are any, have had no effect and can be sent again. */
export const STOP_PLAIN = 2;
/** The next program has to run in the gateway. */
export const STOP_ABANDONED = 3;
/** The next program has met a lock. The details of the NOKV_KEY_LOCKED error follow, as JSON text. */
export const STOP_LOCKED = 4;
/** The next program writes a reserved row. */
export const STOP_RESERVED = 5;
/** The next program names a script that the leader lacks. */
export const STOP_NO_SCRIPT = 6;
