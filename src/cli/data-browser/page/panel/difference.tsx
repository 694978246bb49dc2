/** Shows the difference between two texts, line by line. Long runs of unchanged lines are folded. */

import { diffArrays } from 'diff';
import type { JSX } from 'preact';
import { useMemo } from 'preact/hooks';
import { countText } from '../../../../cluster/pd/ui/format.js';
import { useMore } from './value-view.js';

const LINES_STEP = 500;
/**
 * The cost of a comparison grows with the square of the changed lines. Beyond this many, the rest counts as replaced.
 */
const EDITS_MAX = 1000;

interface Hunk {
  readonly kind: 'same' | 'added' | 'removed';
  readonly lines: readonly string[];
}

function hunksOf(before: string | undefined, after: string | undefined): Hunk[] {
  const [old, now] = [before?.split('\n') ?? [], after?.split('\n') ?? []];
  const changes = diffArrays(old, now, { maxEditLength: EDITS_MAX });
  if (changes === undefined) {
    return [
      { kind: 'removed', lines: old },
      { kind: 'added', lines: now },
    ];
  }
  return changes.map(({ added, removed, value }) => ({
    kind: added ? 'added' : removed ? 'removed' : 'same',
    lines: value,
  }));
}

/** An undefined text stands for an absent row. */
export function Difference({
  before,
  after,
  context = 4,
}: {
  /** The number of unchanged lines that are shown on each side of a change. */
  readonly context?: number;
  readonly before: string | undefined;
  readonly after: string | undefined;
}): JSX.Element {
  const hunks = useMemo(() => hunksOf(before, after), [before, after]);
  return (
    <div class="difference" role="group" aria-label="Difference">
      {hunks.map(({ kind, lines }, at) => {
        const [head, tail] = [at === 0 ? 0 : context, at === hunks.length - 1 ? 0 : context];
        const folded = lines.length - head - tail;
        if (kind !== 'same' || folded <= context) return <Lines kind={kind} lines={lines} />;
        return (
          <>
            <Lines kind={kind} lines={lines.slice(0, head)} />
            <div class="fold">{countText(folded)} unchanged lines</div>
            <Lines kind={kind} lines={lines.slice(head + folded)} />
          </>
        );
      })}
    </div>
  );
}

const TAGS = { same: 'div', added: 'ins', removed: 'del' } as const;

function Lines({ kind, lines }: Hunk): JSX.Element {
  const [shown, more] = useMore(lines.length, LINES_STEP, 'lines');
  const Tag = TAGS[kind];
  return (
    <>
      {lines.slice(0, shown).map((line) => (
        <Tag class="line">{line.replaceAll('\r', '␍')}</Tag>
      ))}
      {more && <div class="fold">{more}</div>}
    </>
  );
}
