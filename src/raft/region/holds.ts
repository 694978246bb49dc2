/** Whether keys and ranges lie within the range of a region. Pure; clients and stores share it. */
import { compareArrays } from '../../base/bytes.js';
import type { GetCall, RowRange, ScanCall } from '../../rpc/calls.js';

export type Range = Pick<RowRange, 'start' | 'end'>;

export function holdsKey({ start, end }: Range, key: Uint8Array): boolean {
  if (start !== undefined && isLess(key, start)) return false;
  return end === undefined || isLess(key, end);
}

export function holds(row: Range, { start, end }: Range): boolean {
  const isBefore = row.start !== undefined && (start === undefined || isLess(start, row.start));
  const isBehind = row.end !== undefined && (end === undefined || isLess(row.end, end));
  return !isBefore && !isBehind;
}

export function holdsRead(row: Range, call: GetCall | ScanCall): boolean {
  return call.kind === 'scan' ? holds(row, call) : call.keys.every((key) => holdsKey(row, key));
}

const isLess = (a: Uint8Array, b: Uint8Array): boolean => compareArrays(a, b) < 0;
