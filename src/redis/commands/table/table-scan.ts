/**
 * HSCAN and SSCAN. A cursor is the number of slots that are left, and a scan walks them downward. Members move to lower
 * slots only, so one that stays is never missed, and the server remembers nothing.
 */
import { matchesGlob } from '../../protocol/glob-pattern.js';
import type { Reply } from '../../protocol/reply.js';
import type { MemberTable } from '../../types/table/member-table.js';
import { arg } from '../data-arguments.js';
import { cursorNumber, scanOptionsOf } from '../scan-arguments.js';

/** COUNT is a hint. */
const STEP_MAX = 1_000_000;

/** The slots of one step. `start` is the next cursor. */
export function scanStep(
  size: number,
  cursor: number,
  count: number,
): [start: number, end: number] {
  const end = cursor === 0 ? size : Math.min(cursor, size);
  return [Math.max(0, end - Math.min(count, STEP_MAX)), end];
}

/** `open` is called after the cursor is parsed, because Redis reports a bad cursor before a wrong type. */
export function scanTable(args: readonly Buffer[], open: () => MemberTable): Reply {
  const cursor = cursorNumber(arg(args, 2));
  const table = open();
  if (table.size === 0) return ['0', []];
  const { pattern, count, hasValues } = scanOptionsOf(args, table.type);
  // As in Redis, the first step returns all of a small set.
  const step = cursor === 0 && table.isSmallSet ? table.size : count;
  const [start, end] = scanStep(table.size + table.expiredCount, cursor, step);
  // As in Redis, a compact table comes in one step.
  const seen = table.isCompact ? table.names() : table.namesInSlots(start, end);
  const names: Uint8Array[] = [];
  for (const name of seen)
    if (pattern === undefined || matchesGlob(pattern, name)) names.push(name);
  const found = hasValues ? Array.from(table.entriesOf(() => names)).flat() : names;
  return [table.isCompact ? '0' : String(start), found];
}
