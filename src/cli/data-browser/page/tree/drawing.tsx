/** Draws the levels over the key space as they were after one edit, and lets the user zoom. */

import type { ComponentChildren, JSX } from 'preact';
import { useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks';
import { type Block, isPresent, pixelOf, type Scale, WHOLE, type Zoom, zoomAround } from '../../shared/tree-layout.js';
import type { Span, Tree, TreeTable } from '../../shared/tree-messages.js';
import { Button } from '../controls.js';
import { useShortcuts } from '../hooks.js';
import { Keys, largestOf, Level, Regions } from './lanes.js';

/** A shorter drag is a click. */
const DRAG_PIXELS_MIN = 8;
/** A click on a block of several tables zooms until the block fills this share of the width. */
const PICKED_SHARE = 0.25;

interface DrawingProps {
  readonly tree: Tree;
  readonly edit: number;
  readonly selected: TreeTable | undefined;
  readonly onOpen: (table: TreeTable) => void;
}

export function Drawing({ tree, edit, selected, onOpen }: DrawingProps): JSX.Element {
  const { positions, tables } = tree;
  const [zoom, setZoom] = useState(WHOLE);
  const [width, setWidth] = useState(0);
  const levels = useMemo(() => levelsOf(tables), [tables]);
  const largest = useMemo(() => largestOf(tables.filter((one) => isPresent(one, edit))), [tables, edit]);
  const scale = { positions, zoom, width };
  const endsOf = ({ lower, upper }: Span): [number, number] => [positions[lower], positions[upper]] as [number, number];
  // The panel can step to a table outside the view.
  useLayoutEffect(() => {
    const [start, end] = selected ? endsOf(selected) : [0, 1];
    if (end <= zoom.start || start >= zoom.end) setZoom(zoomAround((start + end) / 2, zoom.end - zoom.start));
  }, [selected?.number]);
  const onPick = (block: Block<TreeTable>): void => {
    const [start, end] = endsOf(block);
    const next = zoomAround((start + end) / 2, (end - start) / PICKED_SHARE);
    const isCloser = next.end - next.start < (zoom.end - zoom.start) / 2;
    if (block.items.length > 1 && isCloser) setZoom(next);
    else onOpen(block.items[0] as TreeTable);
  };
  const shared = { tree, scale, edit, largest, selected: selected?.number, onPick, onOpen };
  return (
    <section class="card" aria-label="Levels">
      <header class="has-actions">
        <h2>Levels</h2>
        <p class="soft">Keys ascend from left to right. Drag to zoom, and select a table to inspect it.</p>
        <ZoomButtons zoom={zoom} onZoom={setZoom} />
      </header>
      <Plot scale={scale} onWidth={setWidth} onZoom={setZoom}>
        {width > 0 && (
          <>
            {selected && <Band left={pixelOf(scale, selected.lower)} right={pixelOf(scale, selected.upper)} />}
            {tree.regions.length > 0 && <Regions {...{ tree, scale }} />}
            {levels.map(([level, history]) => (
              <Level key={level} {...{ level, history }} {...shared} />
            ))}
          </>
        )}
      </Plot>
      {width > 0 && <Keys {...{ tree, scale }} />}
      <Legend hasFaults={tables.some(({ fault }) => fault !== undefined)} />
    </section>
  );
}

/** Returns L0 and every level that has ever had a table, so that the rows stay the same during a replay. */
function levelsOf(tables: readonly TreeTable[]): [number, TreeTable[]][] {
  const levels: TreeTable[][] = [[]];
  for (const table of tables) (levels[table.level] ??= []).push(table);
  return levels.flatMap((own, level): [number, TreeTable[]][] => [[level, own]]);
}

/** Shades a range of keys across all levels. */
function Band({ left, right }: { readonly left: number; readonly right: number }): JSX.Element {
  return (
    <div class="plot-area">
      <div class="band" style={{ left: `${left}px`, width: `${right - left}px` }} />
    </div>
  );
}

/** Measures the width that the lanes have, and zooms to the range across which the user drags the mouse. */
function Plot(props: {
  readonly scale: Scale;
  readonly onWidth: (width: number) => void;
  readonly onZoom: (zoom: Zoom) => void;
  readonly children: ComponentChildren;
}): JSX.Element {
  const { zoom, width } = props.scale;
  const area = useRef<HTMLDivElement>(null);
  const origin = useRef<number | undefined>(undefined);
  const [drag, setDrag] = useState<{ left: number; right: number } | undefined>(undefined);
  useLayoutEffect(() => {
    const element = area.current as HTMLDivElement;
    const observer = new ResizeObserver(() => props.onWidth(element.clientWidth));
    props.onWidth(element.clientWidth);
    observer.observe(element);
    return () => observer.disconnect();
  }, []);
  const pixelAt = ({ clientX }: PointerEvent): number =>
    Math.max(0, Math.min(width, clientX - (area.current?.getBoundingClientRect().left ?? 0)));
  const rangeTo = (event: PointerEvent): typeof drag => {
    const [from, to] = [origin.current, pixelAt(event)];
    if (from === undefined || Math.abs(to - from) < DRAG_PIXELS_MIN) return undefined;
    return { left: Math.min(from, to), right: Math.max(from, to) };
  };
  const end = (): void => setDrag((origin.current = undefined));
  return (
    <div
      class="plot"
      onPointerDown={(event) => (origin.current = event.button === 0 ? pixelAt(event) : undefined)}
      onPointerMove={(event) => {
        if (event.buttons === 0) origin.current = undefined;
        const range = rangeTo(event);
        // The capture also keeps the click at the end of the drag from reaching a table.
        if (range) event.currentTarget.setPointerCapture(event.pointerId);
        setDrag(range);
      }}
      onPointerUp={(event) => {
        const range = rangeTo(event);
        const perPixel = (zoom.end - zoom.start) / width;
        end();
        if (range === undefined) return;
        const middle = zoom.start + (perPixel * (range.left + range.right)) / 2;
        props.onZoom(zoomAround(middle, perPixel * (range.right - range.left)));
      }}
      onPointerCancel={end}
    >
      <div class="plot-area" ref={area} />
      {props.children}
      {drag && <Band {...drag} />}
    </div>
  );
}

function ZoomButtons(props: { readonly zoom: Zoom; readonly onZoom: (zoom: Zoom) => void }): JSX.Element {
  const { start, end } = props.zoom;
  const length = end - start;
  const change = (shift: number, factor: number) => (): void =>
    props.onZoom(zoomAround(start + length * (0.5 + shift), length * factor));
  const [closer, wider, all] = [change(0, 0.5), change(0, 2), change(0, Infinity)];
  useShortcuts({ '+': closer, '-': wider, '0': all });
  return (
    <div class="pager">
      {length < 1 && (
        <>
          <Button label="All keys" onClick={all} />
          <Button label="Earlier keys" icon="left" look="icon" isDisabled={start <= 0} onClick={change(-0.5, 1)} />
          <Button label="Later keys" icon="right" look="icon" isDisabled={end >= 1} onClick={change(0.5, 1)} />
        </>
      )}
      <Button label="Zoom out" icon="minus" look="icon" isDisabled={length >= 1} onClick={wider} />
      <Button label="Zoom in" icon="plus" look="icon" onClick={closer} />
    </div>
  );
}

const LEGEND = [
  ['', 'Taller is larger'],
  ['of-deletes', 'Share of deletes'],
  ['has-range-deletes', 'Range deletes'],
  ['is-added', 'Added by this edit'],
  ['is-removed', 'Removed by it'],
  ['is-faulty', 'Missing or corrupt'],
] as const;

function Legend({ hasFaults }: { readonly hasFaults: boolean }): JSX.Element {
  return (
    <ul class="legend soft">
      {LEGEND.filter(([look]) => hasFaults || look !== 'is-faulty').map(([look, text]) => (
        <li>
          <span class={`block ${look}`} />
          {text}
        </li>
      ))}
    </ul>
  );
}
