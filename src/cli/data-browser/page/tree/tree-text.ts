/** The phrases that several parts of the tree's view share. */

import { bytesText, countText } from '../../../../cluster/pd/ui/format.js';
import { totalsOf } from '../../shared/tree-layout.js';
import type { TreeTable } from '../../shared/tree-messages.js';

/** "1 table", "1,200 tables". */
export const counted = (count: number, one: string, many = `${one}s`): string =>
  `${countText(count)} ${count === 1 ? one : many}`;

/** "3 tables, 12.0 MiB". */
export const amountText = (tables: readonly TreeTable[]): string =>
  `${counted(tables.length, 'table')}, ${bytesText(totalsOf(tables).bytes)}`;

/** Returns a phrase for each level of the tables, such as "3 tables in L0 (12.0 MiB)". */
export function amountsByLevel(tables: readonly TreeTable[]): string[] {
  const levels = [...new Set(tables.map(({ level }) => level))].sort((a, b) => a - b);
  return levels.map((level) => {
    const own = tables.filter((table) => table.level === level);
    return `${counted(own.length, 'table')} in L${level} (${bytesText(totalsOf(own).bytes)})`;
  });
}

/** Formats a share from 0 to 1 as the commands do. */
export const percentText = (share: number): string => `${Math.round(100 * share)}%`;
