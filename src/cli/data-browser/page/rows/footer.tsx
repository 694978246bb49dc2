/** The line below the table: the progress of a search, the shortcuts, and the buttons for other pages. */

import type { JSX } from 'preact';
import { countText } from '../../../../cluster/pd/ui/format.js';
import type { Anchor, RowCount } from '../../shared/messages.js';
import { Button } from '../controls.js';
import { useShortcuts } from '../hooks.js';
import { FIRST, type Navigate, type View } from '../view.js';
import { isListed } from './changes.js';
import { isRepeatable, isSearch, type PageState } from './page-loader.js';

interface FooterProps {
  readonly view: View;
  readonly page: PageState;
  readonly count: RowCount | null | undefined;
  readonly navigate: Navigate;
  readonly onStop: () => void;
  readonly onContinue: () => void;
}

export function Footer(props: FooterProps): JSX.Element {
  const { view, page } = props;
  const live = page.rows.filter((row) => isListed(row, page.marks));
  const go = (isPossible: boolean, anchor: Anchor): (() => void) | undefined =>
    isPossible && page.phase === 'done' ? () => props.navigate({ ...view, anchor }) : undefined;
  // A page without rows has no position, so its neighbours are the two ends.
  const [top, bottom] = [live[0]?.position, live.at(-1)?.position];
  const last: Anchor = { kind: 'last', at: '' };
  const previous = go(page.hasPrevious, top === undefined ? last : { kind: 'before', at: top });
  const next = go(page.hasNext, bottom === undefined ? FIRST : { kind: 'after', at: bottom });
  useShortcuts({ '[': previous, ']': next });
  const buttons = [
    ['First page', 'first', page.hasPrevious, go(page.hasPrevious, FIRST)],
    ['Previous page', 'left', page.hasPrevious, previous],
    ['Next page', 'right', page.hasNext, next],
    ['Last page', 'last', page.hasNext, go(page.hasNext, last)],
  ] as const;
  return (
    <footer class="footer">
      <Progress {...props} shown={live.length} />
      <p class="shortcuts" aria-hidden="true">
        <kbd>/</kbd> search <kbd>f</kbd> filter <kbd>↑</kbd>
        <kbd class="joined">↓</kbd> rows <kbd>[</kbd>
        <kbd class="joined">]</kbd> pages
      </p>
      <div class="pager">
        {buttons.map(([label, icon, isPossible, action]) => (
          // A button stays enabled during a load, because disabling it would take the focus from it.
          <Button
            {...{ label, icon }}
            look="icon"
            isDisabled={!isPossible && !page.isStale}
            onClick={() => action?.()}
          />
        ))}
      </div>
    </footer>
  );
}

function Progress({
  view,
  page,
  count,
  shown,
  onStop,
  onContinue,
}: FooterProps & { readonly shown: number }): JSX.Element {
  const { phase, read } = page;
  if (!isSearch(view.query)) {
    const text = phase === 'loading' ? 'Loading…' : `${shown} on this page`;
    return (
      <p class="progress" role="status">
        {phase === 'failed' ? '' : text}
      </p>
    );
  }
  const found = `${shown} ${shown === 1 ? 'match' : 'matches'} in ${countText(read)} ${read === 1 ? 'row' : 'rows'}`;
  if (phase === 'loading') {
    const isFromEnd = view.anchor.kind === 'first' || view.anchor.kind === 'last';
    return (
      <p class="progress">
        {count && isFromEnd ? (
          <progress max={count.rows} value={read} aria-label="Progress of the search" />
        ) : (
          <span class="spinner" />
        )}
        <span>{page.isStale ? 'Searching…' : `${found} so far`}</span>
        <Button label="Cancel" onClick={onStop} />
      </p>
    );
  }
  const isPartial = phase !== 'done';
  const isFrozen = view.isFollowing && !isRepeatable(page);
  return (
    <p class="progress" role="status">
      {(phase !== 'failed' || read > 0) && (
        <span>
          {isPartial ? `Stopped after ${found}` : found}
          {isFrozen && '. Following these rows; reload to find new matches'}
        </span>
      )}
      {isPartial && (phase === 'stopped' || read > 0) && <Button label="Continue" onClick={onContinue} />}
    </p>
  );
}
