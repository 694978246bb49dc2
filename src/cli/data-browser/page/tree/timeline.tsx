/** The slider over the edits of the manifest, and the description of the selected edit. */

import type { JSX } from 'preact';
import { useMemo, useState } from 'preact/hooks';
import { countText } from '../../../../cluster/pd/ui/format.js';
import type { Tree, TreeEdit } from '../../shared/tree-messages.js';
import { Button } from '../controls.js';
import { useInterval, useShortcuts } from '../hooks.js';
import { localTime } from '../panel/value-view.js';
import { amountsByLevel } from './tree-text.js';

const PLAY_STEP_MS = 400;
/** A longer history is played in larger steps. */
const PLAY_STEPS_MAX = 150;
/** The chart above the slider has this many columns and rows. */
const [COLUMNS, ROWS] = [600, 20];
const KINDS = ['other', 'compaction', 'flush'] as const;

function kindOf({ reason }: TreeEdit): (typeof KINDS)[number] {
  if (reason === 'flush') return 'flush';
  return /^(?:compaction|move)\b/.test(reason) ? 'compaction' : 'other';
}

interface TimelineProps {
  readonly tree: Tree;
  readonly edit: number;
  readonly onEdit: (edit: number) => void;
}

export function Timeline({ tree, edit, onEdit }: TimelineProps): JSX.Element {
  const last = tree.edits.length - 1;
  const selected = tree.edits[edit] as TreeEdit;
  const place = `Edit ${countText(edit + 1)} of ${countText(last + 1)}`;
  const chart = useMemo(() => <EditChart tree={tree} />, [tree]);
  return (
    <section class="card timeline" aria-label="History">
      <header>
        <h2>History</h2>
        <p class="soft">{beginningOf(tree)}</p>
      </header>
      <div class="scrubber">
        <Steps {...{ last, edit, onEdit }} />
        <div class="track">
          {chart}
          <input
            type="range"
            aria-label="Edit of the manifest"
            aria-valuetext={`${place}: ${selected.reason}`}
            max={last}
            value={edit}
            onInput={({ currentTarget }) => onEdit(currentTarget.valueAsNumber)}
          />
        </div>
      </div>
      <div class="edit" role="status" aria-label="Selected edit">
        <p>
          <strong>{place}</strong>
          <span class={`badge is-${kindOf(selected)}`}>{selected.reason}</span>
          <time class="soft">{localTime(selected.timeMs)}</time>
        </p>
        <p class="soft">{effectOf(tree, edit)}</p>
      </div>
    </section>
  );
}

function Steps({ last, edit, onEdit }: Omit<TimelineProps, 'tree'> & { last: number }): JSX.Element {
  const [isPlaying, setPlaying] = useState(false);
  const go = (to: number) => (): void => {
    setPlaying(false);
    onEdit(Math.max(0, Math.min(last, to)));
  };
  useInterval(isPlaying ? PLAY_STEP_MS : undefined, () => {
    const next = Math.min(last, edit + Math.ceil(last / PLAY_STEPS_MAX));
    setPlaying(next < last);
    onEdit(next);
  });
  useShortcuts({ '[': go(edit - 1), ']': go(edit + 1) });
  const play = (): void => {
    if (!isPlaying && edit === last) onEdit(0);
    setPlaying(!isPlaying);
  };
  return (
    <div class="pager">
      <Button label="First edit" icon="first" look="icon" onClick={go(0)} />
      <Button label="Previous edit" icon="left" look="icon" onClick={go(edit - 1)} />
      <Button
        label={isPlaying ? 'Pause' : 'Play'}
        icon={isPlaying ? 'pause' : 'play'}
        look="icon"
        isDisabled={last === 0}
        onClick={play}
      />
      <Button label="Next edit" icon="right" look="icon" onClick={go(edit + 1)} />
      <Button label="Last edit" icon="last" look="icon" onClick={go(last)} />
    </div>
  );
}

/**
 * Draws a stroke for each edit, in the colour of its kind. Its height shows the size of the tables that the edit added.
 */
function EditChart({ tree: { edits, tables } }: { readonly tree: Tree }): JSX.Element {
  const sizes = edits.map(() => 0);
  for (const { added, bytes } of tables) if (added > 0) sizes[added] = (sizes[added] ?? 0) + bytes;
  const largest = sizes.reduce((a, b) => Math.max(a, b), 1);
  const pathOf = (kind: string): string => {
    const heights = new Map<number, number>();
    for (const [index, edit] of edits.entries()) {
      if (kindOf(edit) !== kind) continue;
      const column = Math.round((COLUMNS * index) / Math.max(1, edits.length - 1));
      const height = 3 + (ROWS - 3) * Math.sqrt((sizes[index] ?? 0) / largest);
      heights.set(column, Math.max(height, heights.get(column) ?? 0));
    }
    return [...heights].map(([column, height]) => `M${column} ${ROWS}v-${height}`).join('');
  };
  return (
    <svg viewBox={`0 0 ${COLUMNS} ${ROWS}`} preserveAspectRatio="none" aria-hidden="true">
      {KINDS.map((kind) => (
        <path class={`is-${kind}`} d={pathOf(kind)} />
      ))}
    </svg>
  );
}

function beginningOf({ manifest, edits }: Tree): string {
  const { reason, timeMs } = edits[0] as TreeEdit;
  const time = localTime(timeMs);
  return reason === 'rewrite'
    ? `It begins with the last rewrite of the manifest (${manifest}), on ${time}. Earlier edits are not kept.`
    : `It begins with the creation of the manifest (${manifest}), on ${time}.`;
}

function effectOf({ tables, edits }: Tree, edit: number): string {
  const [added, removed] = (['added', 'removed'] as const).map((field) =>
    amountsByLevel(tables.filter((table) => table[field] === edit)).join(' and '),
  );
  if (edit === 0) return `The manifest begins with ${added || 'no tables'}.`;
  const sentences = [removed && `Removed ${removed}.`, added && `Added ${added}.`];
  return [...sentences, edits[edit]?.logs].filter(Boolean).join(' ') || 'No table was added or removed.';
}
