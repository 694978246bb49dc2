/** Draws the levels for a terminal, as one bar each over the same key space. */

import type { LevelSpans } from '../../tools/diagnose/inspect/level-spans.js';
import { LINE_WIDTH } from '../format/fold.js';
import { shortened } from '../format/table.js';

const LABEL_WIDTH = 'LEVEL  '.length;
const CELLS = LINE_WIDTH - LABEL_WIDTH - 1;
const EMPTY = '·';
/** Neighboring tables alternate between these. */
const SHADES = '█▒';
const OVERLAPS_MAX = 9;

/** Returns a bar for each level that has tables, the keys at both ends, and a legend. */
export function levelBars({ levels, firstKey, lastKey }: LevelSpans): string[] {
  const line = (label: string, text: string): string => label.padEnd(LABEL_WIDTH) + text;
  const bars = levels.flatMap((tables, level) => (tables.length === 0 ? [] : { level, bar: barOf(tables) }));
  const overlaps = bars.some(({ bar }) => /[\d+]/.test(bar)) ? `   2-${OVERLAPS_MAX}, + overlapping tables` : '';
  return [
    line('LEVEL', 'KEY SPACE'),
    ...bars.map(({ level, bar }) => line(`L${level}`, bar)),
    line('', endsLine(firstKey, lastKey)),
    line('', `${SHADES} tables, alternating   ${EMPTY} no table${overlaps}`),
  ];
}

/**
 * A cell shows how many tables cover its middle. A table that covers the middle of no cell still fills the cell in
 * which it lies.
 */
function barOf(tables: LevelSpans['levels'][number]): string {
  const depths = new Array<number>(CELLS).fill(0);
  const cells = new Array<string>(CELLS).fill(EMPTY);
  let drawn = 0;
  for (const { start, end } of tables) {
    const [first, after] = [Math.round(start * CELLS), Math.round(end * CELLS)];
    const nearest = Math.min(CELLS - 1, Math.floor(((start + end) / 2) * CELLS));
    if (first === after && cells[nearest] !== EMPTY) continue;
    const shade = SHADES[drawn++ % SHADES.length] as string;
    if (first === after) cells[nearest] = shade;
    for (let cell = first; cell < after; cell++) {
      depths[cell] = (depths[cell] as number) + 1;
      cells[cell] = shade;
    }
  }
  return depths.map((depth, cell) => (depth < 2 ? cells[cell] : depth > OVERLAPS_MAX ? '+' : depth)).join('');
}

/** Aligns two keys with the ends of the bars. A character outside Latin scripts may take two columns. */
function endsLine(firstKey: string, lastKey: string): string {
  const widthOf = (text: string): number => text.replace(/[^ -\u024f›…]/g, '  ').length;
  const room = CELLS / 2 - 1;
  const [left, right] = [firstKey, lastKey].map((key) =>
    shortened(key, widthOf(key) > key.length ? Math.floor(room / 2) : room),
  ) as [string, string];
  return left + ' '.repeat(CELLS - widthOf(left) - widthOf(right)) + right;
}
