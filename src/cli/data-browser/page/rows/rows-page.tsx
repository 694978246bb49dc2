/** The page of one place: its controls, the table, and the panel of the selected row. */

import type { JSX } from 'preact';
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks';
import { countText } from '../../../../cluster/pd/ui/format.js';
import type { RowCount, Status } from '../../shared/messages.js';
import { UNREACHABLE } from '../api.js';
import { Button, Notice, ProblemNotice } from '../controls.js';
import { useCall, useCounter, useInterval } from '../hooks.js';
import { LastEditBar, lastEditIn } from '../panel/last-edit.js';
import { RowPanel } from '../panel/row-panel.js';
import { type Navigate, NEW_ROW, panelId, placeName, type View } from '../view.js';
import { DownloadNotice, useDownload } from './download.js';
import { EmptyPage } from './empty-page.js';
import { Footer } from './footer.js';
import { NO_PAGE, PageLoader, type PageState } from './page-loader.js';
import { columnsOf, RowTable } from './row-table.js';
import { Toolbar } from './toolbar.js';

const FOLLOW_MS = 1000;
/** While the page follows, it counts the rows at every fifth refresh. */
const REFRESHES_PER_COUNT = 5;

interface RowsPageProps {
  readonly view: View;
  readonly status: Status | undefined;
  /** The number of edits and reverts so far. */
  readonly changes: number;
  readonly menu: JSX.Element;
  readonly navigate: Navigate;
  readonly onChanged: () => void;
  /** Loads the sidebar again. */
  readonly onReload: () => void;
}

/** Returns the state of the view's page. A new `reloads` loads it again, and a new `changes` only refreshes it. */
function usePage(view: View, reloads: number, changes: number): [PageState, PageLoader | undefined] {
  const [state, setState] = useState(NO_PAGE);
  const loader = useRef<PageLoader | undefined>(undefined);
  const seenChanges = useRef(changes);
  useLayoutEffect(() => {
    const own = (loader.current = new PageLoader(view.query, view.anchor, state, setState));
    void own.load();
    return () => own.close();
  }, [JSON.stringify([view.query, view.anchor]), reloads]);
  useEffect(() => {
    if (seenChanges.current !== changes) void loader.current?.refresh();
    seenChanges.current = changes;
  }, [changes]);
  useInterval(view.isFollowing ? FOLLOW_MS : undefined, () => void loader.current?.follow());
  return [state, loader.current];
}

/** Changes when the open row may have changed. The revision of a large Redis value covers only its first page. */
function rowVersion({ row: id = '' }: View, { rows, marks, refreshes }: PageState): string | number {
  const listed = rows.find((row) => row.id === id);
  return listed && listed.type === undefined && marks.get(id)?.kind !== 'gone' ? listed.revision : refreshes;
}

export function RowsPage(props: RowsPageProps): JSX.Element {
  const { view, status, changes, navigate, onChanged } = props;
  const [reloads, loadAgain] = useCounter();
  const reload = (): void => {
    loadAgain();
    props.onReload();
  };
  const [page, loader] = usePage(view, reloads, changes);
  const { info, rows, problem, undecodable } = page;
  const place = {
    ...view.query.place,
    keyEncoding: info?.keyEncoding,
    valueEncoding: info?.valueEncoding,
  };
  // The count begins after the first rows have arrived, so it never delays them.
  const hasBegun = useRef(false);
  hasBegun.current ||= !page.isStale;
  const counted = { ...view.query, place, where: [], text: '', isDescending: false };
  const countVersion = `${reloads} ${changes} ${Math.floor(page.refreshes / REFRESHES_PER_COUNT)}`;
  const count = useCall('count', hasBegun.current ? { query: counted } : null, countVersion).value;
  const download = useDownload({ ...view.query, place });
  const mayAdd = status !== undefined && status.refusal === undefined && place.redis === undefined;
  const onAdd = mayAdd && info ? (): void => navigate({ ...view, row: NEW_ROW }) : undefined;
  const edit = lastEditIn(status, place);
  return (
    <div class={`rows-page ${view.row === undefined ? '' : 'has-panel'}`}>
      <section class="listing" aria-label="Rows">
        <PageHead {...{ ...props, page, count, onAdd }} onReload={reload} onDownload={download.start} />
        <Toolbar {...{ view, info, navigate }} columns={columnsOf(rows).names} />
        <DownloadNotice download={download} />
        {problem && problem !== UNREACHABLE && rows.length > 0 && <ProblemNotice problem={problem} />}
        {undecodable > 0 && (
          <Notice tone="warning">
            {countText(undecodable)} of the searched rows cannot be decoded, so no condition saw their fields.
          </Notice>
        )}
        {rows.length > 0 ? (
          <RowTable {...{ view, page, navigate }} />
        ) : (
          <EmptyPage {...{ view, page, navigate, onAdd }} onRetry={reload} />
        )}
        {edit?.kind === 'deleted' && view.row === undefined && (
          <LastEditBar key={edit.number} {...{ edit, onChanged }} />
        )}
        <Footer
          {...{ view, page, count, navigate }}
          onStop={() => loader?.stop()}
          onContinue={() => void loader?.load()}
        />
      </section>
      {view.row !== undefined && info && (
        <RowPanel
          key={panelId(view)}
          {...{ view, place, info, status, navigate, onChanged }}
          version={`${reloads} ${changes} ${rowVersion(view, page)}`}
        />
      )}
    </div>
  );
}

interface PageHeadProps extends RowsPageProps {
  readonly page: PageState;
  readonly count: RowCount | null | undefined;
  readonly onAdd: (() => void) | undefined;
  readonly onDownload: (() => void) | undefined;
}

function PageHead({ view, page, count, menu, navigate, ...actions }: PageHeadProps): JSX.Element {
  const { place } = view.query;
  // An index on an array has several entries for one row.
  const [one, many] =
    place.redis !== undefined
      ? ['key', 'keys']
      : view.query.index === undefined
        ? ['row', 'rows']
        : ['entry', 'entries'];
  const follow = (isFollowing: boolean): void => navigate({ ...view, isFollowing }, { replace: true });
  return (
    <header class="page-head">
      <span class="only-narrow">{menu}</span>
      <h1 title={placeName(place)}>{placeName(place)}</h1>
      {count && (
        <span class="count">
          {count.isExact ? countText(count.rows) : `about ${countText(Number(count.rows.toPrecision(2)))}`}{' '}
          {count.rows === 1 ? one : many}
        </span>
      )}
      <div class="actions">
        <label class="switch" title="Keep the visible rows current, and mark what changes">
          <input
            type="checkbox"
            role="switch"
            checked={view.isFollowing}
            onChange={({ currentTarget }) => follow(currentTarget.checked)}
          />
          Follow
        </label>
        <Button label="Reload" icon="refresh" look="icon" onClick={actions.onReload} />
        <Button
          label="Download"
          icon="download"
          look="compact"
          title="Save all matches in the format of nokv export"
          isDisabled={actions.onDownload === undefined || page.info === undefined}
          onClick={() => actions.onDownload?.()}
        />
        {actions.onAdd && <Button label="Add row" icon="plus" look="compact" onClick={actions.onAdd} />}
      </div>
    </header>
  );
}
