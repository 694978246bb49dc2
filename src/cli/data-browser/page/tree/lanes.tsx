/** The rows of the drawing: the tables of one level, the regions, and the keys below them. */

import type { JSX } from 'preact';
import { bytesText } from '../../../../cluster/pd/ui/format.js';
import {
  type Block,
  blocksOf,
  countBefore,
  isPresent,
  LANES_MAX,
  lanesOf,
  pixelOf,
  type Scale,
  totalsOf,
} from '../../shared/tree-layout.js';
import type { Tree, TreeTable } from '../../shared/tree-messages.js';
import { amountText, counted, percentText } from './tree-text.js';

/**
 * The heights in pixels of the largest table and of an empty one. The lanes of a deep L0 shrink until they fit
 * L0_PIXELS_MAX.
 */
const [TABLE_PIXELS_MAX, TABLE_PIXELS_MIN, L0_PIXELS_MAX] = [56, 8, 190];
/** A block has a label if it is at least this high, and has this width for each character. */
const [LABEL_PIXELS, CHARACTER_PIXELS] = [15, 7.5];
/** The bounds of narrower regions get no line across the levels. */
const REGION_PIXELS_MIN = 12;
const KEY_PIXELS = 170;

export interface LevelProps {
  readonly tree: Tree;
  readonly scale: Scale;
  readonly edit: number;
  /** The size of the largest table after the edit. */
  readonly largest: number;
  readonly selected: number | undefined;
  readonly onPick: (block: Block<TreeTable>) => void;
  readonly onOpen: (table: TreeTable) => void;
}

/** `history` has every table that the level has ever had, in key order. */
export function Level(
  props: LevelProps & { readonly level: number; readonly history: readonly TreeTable[] },
): JSX.Element {
  const { level, history, edit, scale, largest } = props;
  const tables = history.filter((table) => isPresent(table, edit));
  const removed = history.filter((table) => table.removed === edit);
  const lanes = level === 0 ? lanesOf(tables) : [tables];
  const { bytes, valueBytes, entries, deletes } = totalsOf(tables);
  const heightOf = (size: number): number =>
    TABLE_PIXELS_MIN + (TABLE_PIXELS_MAX - TABLE_PIXELS_MIN) * Math.sqrt(size / largest);
  const depth = lanes.reduce((sum, lane) => sum + heightOf(largestOf(lane)), 0);
  const shrink = Math.min(1, L0_PIXELS_MAX / depth);
  // The top lane of a deep L0 joins tables, so it stays high enough for their count.
  const heightIn = (lane: number, size: number): number =>
    Math.max(lane === 0 && lanes.length === LANES_MAX ? LABEL_PIXELS : 0, shrink * heightOf(size));
  const first = tables.find((table) => pixelOf(scale, table.upper) > 0) ?? tables[0];
  return (
    <div class="level" role="group" aria-label={`L${level}`}>
      <button
        type="button"
        class="level-head"
        title={first && `Open the first table of L${level}`}
        disabled={first === undefined}
        onClick={() => first && props.onOpen(first)}
      >
        <strong>L{level}</strong>
        <span>{first ? counted(tables.length, 'table') : 'empty'}</span>
        {first && <span>{bytesText(bytes)}</span>}
        {valueBytes > 0 && <span>{percentText(valueBytes / bytes)} in value log</span>}
        {deletes > 0 && <span>{percentText(deletes / entries)} deletes</span>}
      </button>
      <div class="lanes">
        {lanes.map((lane, index) => (
          <div class="lane" style={{ height: `${heightIn(index, largestOf(lane))}px` }}>
            {blocksOf(lane, scale).map((block) =>
              tableBlock(props, block, heightIn(index, totalsOf(block.items).bytes / block.items.length)),
            )}
          </div>
        ))}
        <div class="lane of-removed">
          {blocksOf(removed, scale).map((block) => tableBlock(props, block, undefined))}
        </div>
      </div>
    </div>
  );
}

export const largestOf = (tables: readonly TreeTable[]): number =>
  tables.reduce((size, { bytes }) => Math.max(size, bytes), 1);

/** A block without a height stands for tables that the edit has removed. */
function tableBlock(
  { tree, edit, selected, onPick }: LevelProps,
  block: Block<TreeTable>,
  height: number | undefined,
): JSX.Element {
  const { items, left, right } = block;
  const { bytes, valueBytes, entries, deletes, rangeDeletes } = totalsOf(items);
  const { number, fault } = items[0] as TreeTable;
  const isOne = items.length === 1;
  const classes = {
    'is-removed': height === undefined,
    'is-added': edit > 0 && items.some(({ added }) => added === edit),
    'is-faulty': items.some((table) => table.fault !== undefined),
    'is-selected': items.some((table) => table.number === selected),
    'has-range-deletes': rangeDeletes > 0,
    'is-many': !isOne,
  };
  const name = isOne ? `Table ${number}, ${bytesText(bytes)}` : amountText(items);
  const notes = [
    `${counted(entries, 'entry', 'entries')}, ${counted(deletes, 'delete')}`,
    valueBytes > 0 && `${bytesText(valueBytes)} in the value log`,
    rangeDeletes > 0 && counted(rangeDeletes, 'range delete'),
    `${tree.keys[block.lower]} .. ${tree.keys[block.upper]}`,
    isOne && fault,
  ];
  const labels = isOne ? [`${number} · ${bytesText(bytes)}`, String(number)] : [name, counted(items.length, 'table')];
  const label = labels.find(({ length }) => (length + 1) * CHARACTER_PIXELS <= right - left);
  return (
    <button
      type="button"
      tabIndex={-1}
      class={['block', ...Object.entries(classes).flatMap(([one, isSet]) => (isSet ? one : []))].join(' ')}
      aria-label={height === undefined ? `${name}, removed` : name}
      title={[name, ...notes].filter(Boolean).join('\n')}
      style={{
        left: `${left}px`,
        width: `${right - left}px`,
        height: height === undefined ? '100%' : `${height}px`,
        '--deletes': `${(100 * deletes) / Math.max(1, entries)}%`,
      }}
      onClick={() => onPick(block)}
    >
      {(height ?? 0) >= LABEL_PIXELS && label}
    </button>
  );
}

export function Regions({ tree, scale }: Pick<LevelProps, 'tree' | 'scale'>): JSX.Element {
  return (
    <div class="level of-regions" role="group" aria-label="Regions">
      <div class="level-head" title="The regions that the store has now, whichever edit is selected">
        <span>Regions now</span>
      </div>
      <div class="lanes">
        {blocksOf(tree.regions, scale).map(({ items, lower, upper, left, right }) => {
          const name = items.length === 1 ? `Region ${items[0]?.id}` : counted(items.length, 'region');
          const labels = items.length === 1 ? [name, String(items[0]?.id)] : [];
          return (
            <div
              class={`region ${right - left < REGION_PIXELS_MIN ? '' : 'has-lines'}`}
              title={`${name}\n${tree.keys[lower]} .. ${tree.keys[upper]}`}
              style={{ left: `${left}px`, width: `${right - left}px` }}
            >
              <span>{labels.find(({ length }) => length * CHARACTER_PIXELS <= right - left)}</span>
            </div>
          );
        })}
      </div>
    </div>
  );
}

/** Labels the first bound in each part of the drawing, and the last visible bound. */
export function Keys({ tree, scale }: Pick<LevelProps, 'tree' | 'scale'>): JSX.Element {
  const { positions, zoom, width } = scale;
  const boundAt = (pixel: number): number => {
    const position = zoom.start + (pixel / width) * (zoom.end - zoom.start);
    return countBefore(positions, (one) => one < position);
  };
  const last = countBefore(positions, (one) => one <= zoom.end) - 1;
  const bounds: number[] = [];
  for (let bound = boundAt(0); bound < last; bound = boundAt(pixelOf(scale, bound) + KEY_PIXELS)) {
    if (pixelOf(scale, last) - pixelOf(scale, bound) >= Math.min(2 * KEY_PIXELS - 20, 0.9 * width)) bounds.push(bound);
  }
  const label = (bound: number, side: 'left' | 'right'): JSX.Element => {
    const pixel = pixelOf(scale, bound);
    return (
      <span
        class={`at-${side}`}
        title={tree.keys[bound]}
        style={{ [side]: `${side === 'left' ? pixel : width - pixel}px` }}
      >
        <bdi>{tree.keys[bound]}</bdi>
      </span>
    );
  };
  return (
    <div class="key-axis" role="group" aria-label="Keys">
      {bounds.map((bound) => label(bound, 'left'))}
      {last >= boundAt(0) && label(last, pixelOf(scale, last) < KEY_PIXELS ? 'left' : 'right')}
    </div>
  );
}
