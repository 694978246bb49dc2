/**
 * HSCAN and SSCAN. A cursor is the number of slots that are left, and a scan walks them downward. Members move to lower
 * slots only, so one that stays is never missed, and the server remembers nothing.
 */

import { arg } from '../../arguments/data-arguments.js';
import type { Keyspace } from '../../keyspace/keyspace.js';
import { matchesGlob } from '../../protocol/glob-pattern.js';
import type { Reply } from '../../protocol/reply.js';
import type { MemberTable } from '../../types/table/member-table.js';
import { cursorNumber, scanOptionsOf } from '../scan-arguments.js';

/** COUNT is a hint. */
const STEP_MAX = 1_000_000;

/** The slots of one step. `start` is the next cursor. */
export function scanStep(size: number, cursor: number, count: number): [start: number, end: number] {
  const end = cursor === 0 ? size : Math.min(cursor, size);
  return [Math.max(0, end - Math.min(count, STEP_MAX)), end];
}

/**
 * Returns the slot from which a step should read ahead, or undefined if it should not. On a cluster, a script runs
 * again for each fetch, so a loop that fetched only the rows of its next step would take quadratic time. Whenever the
 * number of visited slots has doubled, the step therefore fetches enough rows to reach the next doubling.
 */
export function readAheadStart(keyspace: Keyspace, start: number, end: number): number | undefined {
  if (!keyspace.isInScript || keyspace.view.prefetch === undefined) return undefined;
  const before = keyspace.scannedSlots;
  const visited = (keyspace.scannedSlots += end - start);
  if (before === 0 || Math.clz32(before) === Math.clz32(visited)) return undefined;
  return Math.max(0, start - 2 * visited);
}

/** `open` is called after the cursor is parsed, because Redis reports a bad cursor before a wrong type. */
export function scanTable(keyspace: Keyspace, args: readonly Buffer[], open: () => MemberTable): Reply {
  const cursor = cursorNumber(arg(args, 2));
  const table = open();
  if (table.size === 0) return ['0', []];
  const { pattern, count, hasValues } = scanOptionsOf(args, table.type);
  // As in Redis, the first step returns all of a small set.
  const step = cursor === 0 && table.isSmallSet ? table.size : count;
  const [start, end] = scanStep(table.size + table.expiredCount, cursor, step);
  const isWanted = (name: Uint8Array): boolean => pattern === undefined || matchesGlob(pattern, name);
  const ahead = table.isCompact ? undefined : readAheadStart(keyspace, start, end);
  if (ahead !== undefined) {
    const coming = table.namesInSlots(ahead, end);
    // A delete moves the last member, whether or not that member matches.
    table.prefetchChanges(() => coming);
    if (hasValues) table.rows?.prefetchValues(() => coming.filter(isWanted));
  }
  // As in Redis, a compact table comes in one step.
  const seen = table.isCompact ? table.names() : table.namesInSlots(start, end);
  const names = Array.from(seen).filter(isWanted);
  const found = hasValues ? Array.from(table.entriesOf(() => names)).flat() : names;
  return [table.isCompact ? '0' : String(start), found];
}
