/** Divides a write into one part per region, according to the cached routes. It sends no requests. */

import { compareArrays } from '../../../base/bytes/bytes.js';
import type { RowRange, UserRange } from '../../../base/key-range.js';
import type { Condition, RowOperation, Unchanged, WriteCall } from '../../../cluster/rpc/messages/kv.js';
import type { Route, Routes } from '../routing/routes.js';

export type Write = Omit<WriteCall, 'kind'>;

export interface WritePart {
  readonly route: Route;
  readonly conditions: Condition[];
  readonly unchanged: Unchanged[];
  readonly clears: RowRange[];
  readonly operations: RowOperation[];
  /** For each of this part's conditions and then each of its reads, the corresponding index in the whole write. */
  readonly indexes: number[];
}

/**
 * A shortcut for the most frequent write, which is one operation without a check. Returns undefined for any other, or
 * without a route.
 */
export function routeOfOneKey(routes: Routes, write: Write): Route | undefined {
  const { operations, conditions, unchanged, clears } = write;
  const others = conditions.length + (unchanged?.length ?? 0) + (clears?.length ?? 0);
  return operations.length === 1 && others === 0 ? routes.find(operations[0]?.key) : undefined;
}

/** Returns the parts of a write, or undefined if the route of one of its keys is not known. */
export function splitWrite(routes: Routes, write: Write): readonly WritePart[] | undefined {
  const parts = new Map<number, WritePart>();
  let isWhole = true;
  const partOf = (route: Route | undefined): WritePart | undefined => {
    if (route === undefined) {
      isWhole = false;
      return undefined;
    }
    const known = parts.get(route.regionId);
    if (known !== undefined) return known;
    const lists = { conditions: [], unchanged: [], clears: [], operations: [], indexes: [] };
    const part: WritePart = { route, ...lists };
    parts.set(route.regionId, part);
    return part;
  };
  const addRead = (route: Route | undefined, read: Unchanged, index: number): void => {
    const part = partOf(route);
    part?.unchanged.push(read);
    part?.indexes.push(index);
  };
  write.conditions.forEach((condition, i) => {
    const part = partOf(routes.find(condition.key));
    part?.conditions.push(condition);
    part?.indexes.push(i);
  });
  (write.unchanged ?? []).forEach((read, i) => {
    const index = write.conditions.length + i;
    if ('key' in read.rows) addRead(routes.find(read.rows.key), read, index);
    else for (const [route, rows] of piecesOf(routes, read.rows)) addRead(route, { ...read, rows }, index);
  });
  for (const range of write.clears ?? []) {
    for (const [route, rows] of piecesOf(routes, range)) partOf(route)?.clears.push({ family: range.family, ...rows });
  }
  for (const operation of write.operations) {
    partOf(routes.find(operation.key))?.operations.push(operation);
  }
  return isWhole ? [...parts.values()] : undefined;
}

/** Cuts a key range at the region boundaries, and returns each piece with its route. */
function piecesOf(routes: Routes, rows: UserRange): readonly [Route | undefined, UserRange][] {
  const { end } = rows;
  const pieces: [Route | undefined, UserRange][] = [];
  for (let start = rows.start; ;) {
    if (start !== undefined && end !== undefined && compareArrays(start, end) >= 0) break;
    const route = routes.find(start);
    const isLast = route?.end === undefined || (end !== undefined && compareArrays(end, route.end) <= 0);
    pieces.push([route, { start, end: isLast ? end : route.end }]);
    if (isLast) break;
    start = route.end;
  }
  return pieces;
}
