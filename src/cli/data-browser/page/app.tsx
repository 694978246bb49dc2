/** The frame of the page: the sidebar, the notices about the server, and the selected view. */

import type { JSX } from 'preact';
import { useEffect, useLayoutEffect, useState } from 'preact/hooks';
import type { Catalog, Problem, Status } from '../shared/messages.js';
import { Blank, Button, Failed, ProblemNotice } from './controls.js';
import { type Loaded, useCall, useCounter, useInterval } from './hooks.js';
import { OverviewPage } from './overview/overview-page.js';
import { RowsPage } from './rows/rows-page.js';
import { Sidebar } from './sidebar.js';
import { TreePage } from './tree/tree-page.js';
import { NEW_ROW, placeId, placeName, TREE, useView, type View, viewOf } from './view.js';
import type { Navigate } from './view.js';

const STATUS_MS = 3000;

export function App(): JSX.Element {
  const [view, navigate] = useView();
  const [ticks, tick] = useCounter();
  const [changes, onChanged] = useCounter();
  const [visits, onVisit] = useCounter();
  const [isMenuOpen, setMenuOpen] = useState(false);
  const { value: status, problem } = useCall('status', {}, `${ticks} ${changes}`);
  const catalog = useCall('catalog', {}, `${changes} ${visits} ${problem === undefined}`);
  useInterval(STATUS_MS, tick);
  useEffect(() => {
    addEventListener('focus', onVisit);
    return () => removeEventListener('focus', onVisit);
  }, []);
  const rowsProblem = fileProblemOf(status, catalog);
  const first = view.page === 'start' ? (rowsProblem ? TREE : firstViewOf(catalog.value)) : undefined;
  useLayoutEffect(() => first && navigate(first, { replace: true }), [first === undefined]);
  useEffect(() => void (document.title = titleOf(view)), [view]);
  if (status === undefined && problem !== undefined) return <Failed problem={problem} onRetry={tick} />;
  const menu = <Button label="Show the sidebar" icon="menu" look="icon" onClick={() => setMenuOpen(true)} />;
  const shared = { status, changes, onChanged, menu };
  const close = (): void => setMenuOpen(false);
  return (
    <div class={`frame ${isMenuOpen ? 'has-menu' : ''}`}>
      <Sidebar {...{ view, navigate, status, catalog, isMenuOpen }} onRetry={onVisit} onLeave={close} />
      <div class="scrim" onClick={close} />
      <main>
        {problem && <ProblemNotice problem={problem} />}
        {!problem && status?.mayWrite && status.refusal && <ProblemNotice problem={status.refusal} tone="warning" />}
        {view.page === 'rows' && (
          <RowsPage key={placeId(view.query.place)} {...{ view, navigate }} {...shared} onReload={onVisit} />
        )}
        {view.page === 'overview' && <OverviewPage {...shared} />}
        {view.page === 'tree' && <TreePage {...{ view, navigate, menu, rowsProblem }} onReload={onVisit} />}
        {view.page === 'start' && <StartPage {...{ status, catalog, navigate, menu, onChanged }} />}
      </main>
    </div>
  );
}

function titleOf({ page, query }: View): string {
  if (page === 'start') return 'NoKV';
  return `${page === 'rows' ? placeName(query.place) : page === 'tree' ? 'Tree' : 'Overview'} · NoKV`;
}

/** Returns the problem of a workdir whose files keep its rows from being read. Its tree can still be shown. */
function fileProblemOf(status: Status | undefined, { problem }: Loaded<Catalog>): Problem | undefined {
  const isOfFile = problem?.code === 'NOKV_CORRUPTION' || problem?.code === 'NOKV_IO';
  return status?.kind === 'workdir' && isOfFile ? problem : undefined;
}

function firstViewOf(catalog: Catalog | undefined): View | undefined {
  if (catalog === undefined || catalog.denial !== undefined) return undefined;
  const [[collection], [redis]] = [catalog.collections, catalog.redisDatabases];
  if (collection !== undefined) return viewOf({ path: collection.path });
  if (redis !== undefined) return viewOf({ path: [], redis });
  return catalog.hasLooseRows ? viewOf({ path: [] }) : undefined;
}

/** Stands in for the first place while the catalog is loading, and if it has none. */
function StartPage(props: {
  readonly status: Status | undefined;
  readonly catalog: Loaded<Catalog>;
  readonly menu: JSX.Element;
  readonly navigate: Navigate;
  readonly onChanged: () => void;
}): JSX.Element {
  const { status, catalog, onChanged } = props;
  const add = (): void => props.navigate({ ...viewOf({ path: [] }), row: NEW_ROW });
  const content = (): JSX.Element => {
    if (catalog.problem) return <Failed problem={catalog.problem} onRetry={onChanged} />;
    if (catalog.value === undefined) return <Blank title="Looking for collections" />;
    if (catalog.value.denial !== undefined) {
      const text =
        'Your user may not list the collections. Type the name of one that you may read into the sidebar, or give a prefix of the rows ' +
        'outside collections.';
      return <Blank icon="lock" title="Open a collection by its name" text={text} />;
    }
    const text = 'Let your application write some, or load a file with "nokv import".';
    return (
      <Blank icon="table" title="There are no rows yet" text={text}>
        <Button label="Look again" icon="refresh" onClick={onChanged} />
        {status && !status.refusal && <Button label="Add a row" icon="plus" look="primary" onClick={add} />}
      </Blank>
    );
  };
  return (
    <>
      <header class="page-head only-narrow">{props.menu}</header>
      {content()}
    </>
  );
}
