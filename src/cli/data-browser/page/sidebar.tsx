/** Lists the collections with their indexes, the rows outside collections and the Redis databases. */

import type { ComponentChildren, JSX } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import { countText } from '../../../cluster/pd/ui/format.js';
import type { Catalog, CatalogCollection, Status } from '../shared/messages.js';
import { Button, Icon, type IconName } from './controls.js';
import type { Loaded } from './hooks.js';
import { hashOf, type Navigate, OVERVIEW, placeId, TREE, type View, viewOf } from './view.js';

/** A longer list shows only the indexes of the selected collection. */
const EXPANDED_COLLECTIONS_MAX = 8;
/** Separates the names of nested collections in the search field. */
const NESTING = / [>›] /;

interface SidebarProps {
  readonly view: View;
  readonly status: Status | undefined;
  readonly catalog: Loaded<Catalog>;
  readonly isMenuOpen: boolean;
  readonly navigate: Navigate;
  readonly onRetry: () => void;
  /** Closes the sidebar of a narrow window. */
  readonly onLeave: () => void;
}

export function Sidebar(props: SidebarProps): JSX.Element {
  const { view, status, catalog } = props;
  const nav = useRef<HTMLElement>(null);
  useEffect(() => {
    if (props.isMenuOpen) nav.current?.querySelector('a')?.focus();
  }, [props.isMenuOpen]);
  const { hasLooseRows = false, redisDatabases = [] } = catalog.value ?? {};
  return (
    <nav
      ref={nav}
      class="sidebar"
      aria-label="Places"
      onClick={({ target }) => (target as Element).closest('a') && props.onLeave()}
      onKeyDown={({ key }) => key === 'Escape' && props.onLeave()}
    >
      <div class="brand">
        <img src="/icon.svg" alt="" width={28} height={28} />
        <div>
          <strong>NoKV</strong>
          <span title={status?.name}>
            <bdi>{status?.name}</bdi>
          </span>
        </div>
      </div>
      <div class="places">
        <Entry current={view} target={OVERVIEW} icon="chart" name="Overview" />
        {status?.kind === 'workdir' && <Entry current={view} target={TREE} icon="tree" name="Tree" />}
        <Collections {...props} />
        {hasLooseRows && <h2>Other rows</h2>}
        {hasLooseRows && <Entry current={view} target={viewOf({ path: [] })} icon="rows" name="Outside collections" />}
        {redisDatabases.length > 0 && <h2>Redis</h2>}
        {redisDatabases.map((redis) => (
          <Entry current={view} target={viewOf({ path: [], redis })} icon="layers" name={`Database ${redis}`} />
        ))}
      </div>
      {status && (
        <div class={`mode ${status.refusal ? '' : 'is-on'}`} title={status.refusal?.hint}>
          <Icon name={status.refusal ? 'lock' : 'pencil'} />
          {status.mayWrite ? `Edits are ${status.refusal ? 'off' : 'on'}` : 'Read-only without --write'}
        </div>
      )}
    </nav>
  );
}

function Collections({ view, catalog, navigate, onRetry, onLeave }: SidebarProps): JSX.Element {
  const [search, setSearch] = useState('');
  const { collections = [], omitted = 0, denial } = catalog.value ?? {};
  const wanted = search.replaceAll(' > ', ' › ').toLowerCase();
  const found = collections.filter(({ path }) => path.join(' › ').toLowerCase().includes(wanted));
  const isIncomplete = omitted > 0 || denial !== undefined;
  const isLong = collections.length > EXPANDED_COLLECTIONS_MAX;
  const named = viewOf({ path: search.split(NESTING) });
  const open = (event: Event): void => {
    event.preventDefault();
    const path = found[0]?.path;
    if (search === '' || (path === undefined && !isIncomplete)) return;
    navigate(path === undefined ? named : viewOf({ path }));
    onLeave();
  };
  const isSelected = ({ path }: CatalogCollection): boolean => placeId({ path }) === placeId(view.query.place);
  return (
    <>
      <h2>Collections</h2>
      {(isLong || isIncomplete) && (
        <form onSubmit={open}>
          <input
            type="search"
            aria-label="Name of a collection"
            placeholder={denial ? 'Type its name' : 'Find a collection'}
            value={search}
            onInput={({ currentTarget }) => setSearch(currentTarget.value)}
          />
        </form>
      )}
      {found.map((one) => (
        <Collection collection={one} view={view} hasIndexes={!isLong || isSelected(one)} />
      ))}
      {isIncomplete && search !== '' && <Entry current={view} target={named} icon="right" name={`Open ${search}`} />}
      {omitted > 0 && <p>{countText(omitted)} more are not listed. Type a name to open one.</p>}
      {catalog.value && !isIncomplete && found.length === 0 && <p>None found.</p>}
      {!catalog.value && !catalog.problem && <p>Loading…</p>}
      {catalog.problem && (
        <p title={catalog.problem.message}>
          The list is not available. <Button label="Try again" look="link" onClick={onRetry} />
        </p>
      )}
    </>
  );
}

function Collection(props: {
  readonly collection: CatalogCollection;
  readonly view: View;
  readonly hasIndexes: boolean;
}): JSX.Element {
  const { path, indexes } = props.collection;
  return (
    <>
      <Entry current={props.view} target={viewOf({ path })} icon="table" name={path.join(' › ')} />
      {(props.hasIndexes ? indexes : []).map(({ name, unique, state }) => (
        <Entry current={props.view} target={viewOf({ path }, name)} icon="index" name={name}>
          {state !== 'ready' ? <span class="badge warning">{state}</span> : unique && <small>unique</small>}
        </Entry>
      ))}
    </>
  );
}

function Entry(props: {
  readonly current: View;
  readonly target: View;
  readonly icon: IconName;
  readonly name: string;
  readonly children?: ComponentChildren;
}): JSX.Element {
  const { current, target, icon, name } = props;
  const idOf = ({ page, query }: View): string => JSON.stringify([page, placeId(query.place), query.index]);
  return (
    <a
      class={`entry ${icon === 'index' ? 'is-index' : ''}`}
      href={hashOf(target)}
      title={name}
      aria-current={idOf(current) === idOf(target) ? 'page' : undefined}
    >
      <Icon name={icon} />
      <span>{name}</span>
      {props.children}
    </a>
  );
}
